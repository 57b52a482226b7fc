// A cluster for the tests of gangs.

import { type JobSpec } from "../../protocol/model.ts";
import type { WorkerInfo } from "../../protocol/model/workers.ts";
import { decodeOutcomes, encodeOutcomes, outcomeItem } from "../../protocol/outcome-block.ts";
import type { OutcomeItem } from "../../protocol/outcome-block.ts";
import { attemptOf, workerOf } from "../columns.ts";
import type { Effect } from "../effect.ts";
import { FlowCluster } from "../flows/flows.fixture.ts";
import type { AnswerOf, Request } from "../machine.ts";
import type { Job, State } from "../state.ts";
import { factsIn } from "../jobs/facts.ts";

export class GangCluster extends FlowCluster {
  readonly #check: ((state: State) => void) | undefined;

  /** `check` is called after every turn. */
  constructor(check?: (state: State) => void) {
    super();
    this.#check = check;
  }

  override ask<R extends Request>(request: R): AnswerOf<R> {
    const answer = super.ask(request);
    this.#check?.(this.state);
    return answer;
  }

  host(id: string, cpus = 1, more: Partial<WorkerInfo> = {}): number {
    return this.worker(id, { cpu: cpus * 1_000 }, { ...more });
  }

  /** Adds the workers w1, w2 and so on, which get the numbers 1, 2 and so on. */
  hosts(...cpus: readonly number[]): this {
    for (const [i, count] of cpus.entries()) this.host(`w${i + 1}`, count);
    return this;
  }

  gang(tasks: number, spec: Partial<JobSpec> = {}): Job {
    return this.submit({ tasks, spec: { ...spec, gang: true } });
  }

  /** The worker of each rank, or 0. */
  workersOf({ tasks }: Job): number[] {
    return Array.from({ length: tasks.count }, (_, task) => workerOf(tasks, task));
  }

  /** Reports the end of a member's current attempt, with a value of its own. */
  endWith(job: Job, task: number, end: Partial<OutcomeItem>, blobs: readonly string[] = []): void {
    const { number, info, reports } = this.workerOf(workerOf(job.tasks, task));
    const usual = { attempt: attemptOf(job.tasks, task), code: 0, micros: 1_000, logBytes: 0 };
    const items = [{ task, ...usual, value: json(task), ...end }];
    const bytes = encodeOutcomes(items);
    const blocks = [{ job: job.number, bytes, payloads: end.payloads, facts: factsIn(items) }];
    const from = { worker: number, incarnation: info.incarnation, n: reports + 1 };
    this.ask({ kind: "report", ...from, blocks, returned: [], blobs });
  }

  /** Ends every member that still runs. */
  endAll(job: Job, code = 0): void {
    const running = this.workersOf(job).flatMap((worker, task) => (worker === 0 ? [] : [task]));
    for (const task of running) this.end(job, code, task);
  }

  giveBack(job: Job, task: number): void {
    const { number, info, reports } = this.workerOf(workerOf(job.tasks, task));
    const returned = [
      { job: job.number, first: task, count: 1, attempt: attemptOf(job.tasks, task) },
    ];
    const from = { worker: number, incarnation: info.incarnation, n: reports + 1 };
    this.ask({ kind: "report", ...from, blocks: [], returned });
  }

  /** The last turn's effects of one kind. */
  seen<K extends Effect["kind"]>(kind: K): Extract<Effect, { kind: K }>[] {
    return this.effects.filter((one): one is Extract<Effect, { kind: K }> => one.kind === kind);
  }

  /** The outcomes of the last turn, in the order in which clients get them. */
  outcomes(): (Omit<OutcomeItem, "value"> & { readonly value: string })[] {
    return this.seen("outcomes").flatMap(({ block }) => {
      const columns = decodeOutcomes(block);
      const items = Array.from({ length: columns.count }, (_, i) => outcomeItem(columns, i));
      return items.map((item) => ({ ...item, value: new TextDecoder().decode(item.value) }));
    });
  }
}

export function json(value: unknown): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(value));
}

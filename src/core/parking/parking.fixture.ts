// A cluster for the tests of parking, whose workers run versions of one app.

import { endReasons, taskState } from "../../protocol/model.ts";
import type { GivenOptions } from "../../protocol/model/apps.ts";
import type { WorkerInfo } from "../../protocol/model/workers.ts";
import { encodeOutcomes } from "../../protocol/outcome-block.ts";
import { appWorker, enqueue, manifestOf } from "../apps/apps.fixture.ts";
import { asciiJson } from "../ascii-json.ts";
import { attemptOf, stateOf, workerOf } from "../columns.ts";
import { phaseOf } from "../jobs/phases.ts";
import type { AnswerOf, Request } from "../machine.ts";
import type { Job, State } from "../state.ts";
import { UndoCluster } from "../undos/undos.fixture.ts";

export const refusal = {
  name: "SkeinError",
  message: 'The replay did not reach the step "charge".',
  hint: "Declare the change.",
  fields: { code: "replay_diverged" },
};

export class ParkingCluster extends UndoCluster {
  readonly #check: (state: State) => void;

  /** `check` is called after every turn. */
  constructor(check: (state: State) => void = () => {}) {
    super();
    this.#check = check;
  }

  override ask<R extends Request>(request: R): AnswerOf<R> {
    const answer = super.ask(request);
    this.#check(this.state);
    return answer;
  }

  start(version: string, more: Partial<WorkerInfo> = {}): number {
    this.time += 10;
    const manifest = manifestOf([{ name: "order", undo: true }, "train"], version);
    return appWorker(this, `w${this.state.nextWorker}`, manifest, {
      amounts: { cpu: 8_000 },
      ...more,
    });
  }

  order(given?: GivenOptions, tasks = 1): Job {
    return enqueue(this, "order", given, { tasks });
  }

  /** Ends the current attempt as the engine does when it refuses a workflow. */
  refuse({ number }: Job, task = 0, error = refusal): void {
    const { tasks } = this.job(number);
    const end = { task, attempt: attemptOf(tasks, task), code: endReasons.parked.code };
    const bytes = encodeOutcomes([{ ...end, micros: 1e6, logBytes: 0, value: asciiJson(error) }]);
    const { number: worker, info, reports } = this.workerOf(workerOf(tasks, task));
    const from = { worker, incarnation: info.incarnation, n: reports + 1 };
    this.ask({ kind: "report", ...from, blocks: [{ job: number, bytes }], returned: [] });
  }

  release({ number: job }: Job) {
    return this.ask({ kind: "releaseParked", job, first: 0 });
  }

  /** The id of the worker that runs the task, or else the job's phase or end. */
  where({ number }: Job, task = 0): string {
    const job = this.job(number);
    if (stateOf(job.tasks, task) !== taskState.assigned) return phaseOf(job) ?? job.ended;
    return this.workerOf(workerOf(job.tasks, task)).info.id;
  }
}

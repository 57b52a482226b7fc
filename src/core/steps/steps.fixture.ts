// A cluster for the tests of steps, whose attempts record, wait and suspend.

import { endReasons, type JobSpec } from "../../protocol/model.ts";
import { stepLabel, type StepAsk } from "../../protocol/model/steps.ts";
import { encodeOutcomes } from "../../protocol/outcome-block.ts";
import { attemptOf, workerOf } from "../columns.ts";
import { FlowCluster } from "../flows/flows.fixture.ts";
import type { Job } from "../state.ts";
import type { RecordStepsRequest } from "./record.ts";
import { stepsOf } from "./steps.ts";

export class StepCluster extends FlowCluster {
  #requests = 0;

  /** By default, the current attempt of task 0 asks. */
  record(job: Job, ask: StepAsk, more: Partial<RecordStepsRequest> = {}) {
    const { task = 0 } = more;
    const attempt = { job: job.number, task, attempt: attemptOf(job.tasks, task) };
    const usual = { request: ++this.#requests, asks: [ask], payloads: [] };
    return this.ask({ kind: "recordSteps", ...attempt, ...usual, ...more });
  }

  /** By default, the attempt has read all records. */
  suspend(job: Job, task = 0, seen = stepsOf(job, task)?.count ?? 0, isProvisional = false): void {
    const [attempt, { code }] = [attemptOf(job.tasks, task), endReasons.suspended];
    const value = new Uint8Array(0);
    const bytes = encodeOutcomes([{ task, attempt, code, micros: 2_000, logBytes: 0, value }]);
    const { number: worker, info, reports } = this.workerOf(workerOf(job.tasks, task));
    const blocks = [
      { job: job.number, bytes, suspensions: [{ task, attempt, seen, isProvisional }] },
    ];
    const from = { worker, incarnation: info.incarnation, n: reports + 1 };
    this.ask({ kind: "report", ...from, blocks, returned: [] });
  }

  /** Returns the outcome, or the code of the refusal. */
  send(job: Job, name: string, task?: number, value = "1"): string {
    const answer = this.ask({ kind: "sendEvent", job: job.number, task, name, value });
    return answer.ok ? answer.outcome : answer.code;
  }

  /** Submits the child of a step, without beginning the wait for it. */
  invoked(job: Job, step: string, spec: Partial<JobSpec> = {}): Job {
    const body = `body ${this.#requests++}`;
    return this.child(job, {
      spec: { ...spec, labels: { [stepLabel]: step } },
      body,
      waits: false,
    });
  }

  /** The records of the last turn. */
  get recorded(): string[] {
    const records = this.effects.flatMap((effect) =>
      effect.kind === "steps" ? effect.records : [],
    );
    return records.map(({ type, name }) => `${type} ${name}`);
  }
}

// A cluster for the tests of flows, whose tasks submit children.

import { type JobSpec } from "../../protocol/model.ts";
import type { WorkerInfo } from "../../protocol/model/workers.ts";
import { Cluster, lines, plainSpec, type Submitted } from "../cluster.fixture.ts";
import { attemptOf, workerOf } from "../columns.ts";
import type { Job } from "../state.ts";
import type { Parent } from "./flow.ts";

export type ChildSubmit = Submitted & Partial<Parent>;

export class FlowCluster extends Cluster {
  #children = 0;

  join(id: string, amounts: WorkerInfo["amounts"] = { cpu: 1_000 }): number {
    return this.worker(id, amounts);
  }

  /** By default, the current attempt of task 0 submits one task and waits for it. */
  tryChild(job: Job, { spec, tasks = 1, key = null, open = false, ...given }: ChildSubmit = {}) {
    const { task = 0 } = given;
    const inherits = { queue: spec?.queue === undefined, priority: spec?.priority === undefined };
    const attempt = attemptOf(job.tasks, task);
    const usual = { job: job.number, task, attempt, body: "", outlive: false, waits: true };
    return this.ask({
      kind: "submit",
      id: `c${(++this.#children).toString(16).padStart(15, "0")}`,
      spec: { ...plainSpec, ...spec },
      open,
      key,
      parts: open ? [] : [lines(tasks)],
      archived: new Map(),
      strictQueues: false,
      parent: { ...usual, inherits, ...given },
    });
  }

  child(job: Job, what: ChildSubmit = {}): Job {
    const answer = this.tryChild(job, what);
    if (!answer.ok) throw new Error(answer.message);
    return this.job(answer.job);
  }

  /** Ends the current attempt of a task with an end reason's code. */
  end(job: Job, code = 0, task = 0): void {
    this.report(workerOf(job.tasks, task), job, [{ task, code }]);
  }

  cancel(job: Job): void {
    this.ask({ kind: "cancelJob", job: job.number, reason: "cancelled" });
  }

  used(worker: number, amount = "cpu"): number {
    return this.workerOf(worker).used.get(amount) ?? 0;
  }
}

export function needs(amounts: JobSpec["needs"]["amounts"]): Pick<JobSpec, "needs"> {
  return { needs: { amounts, required: {}, preferred: {} } };
}

export function attempts(count: number): Pick<JobSpec, "retry"> {
  return { retry: { attempts: count, backoffMs: 0, backoffMaxMs: 0, finalErrors: [] } };
}

export const command: Pick<JobSpec, "code"> = {
  code: { kind: "command", argv: ["true"], env: {}, stdin: "none" },
};

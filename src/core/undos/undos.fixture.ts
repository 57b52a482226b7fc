// A cluster for the tests of undos.

import type { JobSpec } from "../../protocol/model.ts";
import { attemptOf, workerOf } from "../columns.ts";
import { digestOf } from "../digest.ts";
import { present } from "../invariants.ts";
import { assert } from "../invariants.ts";
import { packPages } from "../packing/pack.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";
import { StepCluster } from "../steps/steps.fixture.ts";
import { wholeSpec } from "../jobs/kinds.ts";

export const undoable: Partial<JobSpec> = { task: "trip", undo: true };

export class UndoCluster extends StepCluster {
  /** The jobs in the state that undo a task of this one, oldest first. */
  undosOf({ id }: Job): Job[] {
    return [...this.state.jobs.values()].filter(({ spec }) => spec.undoOf?.job === id);
  }

  undoOf(job: Job): Job {
    return present(this.undosOf(job).at(-1), `the undo of job ${job.id}`);
  }

  tryRetry(job: Job) {
    const { childOf: _childOf, ...spec } = wholeSpec(job);
    return this.trySubmit({ spec: { ...spec, retryOf: job.id } });
  }

  /** The worker returns the current attempt unstarted. */
  giveBack(job: Job, task = 0): void {
    const { number: worker, info, reports } = this.workerOf(workerOf(job.tasks, task));
    const returned = [
      { job: job.number, first: task, count: 1, attempt: attemptOf(job.tasks, task) },
    ];
    const from = { worker, incarnation: info.incarnation, n: reports + 1 };
    this.ask({ kind: "report", ...from, blocks: [], returned });
  }

  delete(step: "cancel" | "remove", ...jobs: Job[]) {
    const among = new Set(jobs.map(({ number }) => number));
    return this.ask({ kind: "deleteJobs", step, jobs, among, asked: 0 });
  }

  has({ number }: Job): boolean {
    return this.state.jobs.has(number);
  }

  /** Continues from a snapshot with packed jobs, as a new leader may. */
  reload(): void {
    const digest = digestOf(this.state);
    packPages(this.state, Infinity, () => true);
    this.state = decodeState(structuredClone(encodeState(this.state)));
    assert(digestOf(this.state) === digest, "the snapshot has another digest");
    this.wait(0);
  }
}

// A cluster on the pure core with only the rule of progress, in virtual time. No diagnosis runs, and an attempt hangs
// until the test ends it.

import { sinceOf, workerOf } from "../../../core/columns.ts";
import { HostedCluster } from "../../../core/hosted/hosted.fixture.ts";
import type { AnswerOf, Request } from "../../../core/machine.ts";
import type { Job } from "../../../core/state.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { checkProgress } from "../alerts/check-progress.ts";
import { ProgressWatch } from "./progress-watch.ts";

export class ProgressCluster extends HostedCluster {
  /** The jobs whose attempts report more progress or use CPU all the time, and those that print. */
  readonly active = new Set<Job>();
  readonly printing = new Set<Job>();
  /** What the attempts of each job await through a producer. */
  readonly awaits = new Map<Job, Job[]>();
  readonly archived = new Map<string, number>();
  canCommit = true;
  watch = this.#newWatch();

  override ask<R extends Request>(request: R): AnswerOf<R> {
    const answer = super.ask(request);
    this.watch.performed(this.state, this.effects);
    return answer;
  }

  /** Lets seconds pass, and returns every level that a poll has reported meanwhile. `each` runs before each poll. */
  run(seconds: number, each?: (second: number) => void): string[] {
    const levels = new Set<string>();
    for (let second = 0; second < seconds; second++) {
      this.wait(1_000);
      each?.(second);
      this.watch.tick(this.state, this.time, { term: this.state.term, canCommit: this.canCommit });
      for (const { level } of this.alerts()) levels.add(level);
    }
    return [...levels];
  }

  alerts(): Alert[] {
    return checkProgress(this.state, this.time, this.watch);
  }

  succeed(job: Job, ms = 5, task = 0): void {
    this.report(workerOf(job.tasks, task), job, [{ task, micros: ms * 1_000 }]);
  }

  /** Gives a named task a history. It needs a free permit. */
  teach(task: string, ms = 5): void {
    for (const job of this.enqueue(task)) this.succeed(job, ms);
  }

  /** The master restarts with nothing in its memory. */
  restart(): void {
    this.watch = this.#newWatch();
  }

  #newWatch(): ProgressWatch {
    const jobOf = (number: number) => this.job(number);
    return new ProgressWatch({
      clock: { now: () => this.time },
      resetProgressRepeats: () => {},
      signsOf: (_worker, job) => ({
        advancedAt: this.active.has(jobOf(job)) ? this.time : undefined,
        printedAt: this.printing.has(jobOf(job)) ? this.time : undefined,
      }),
      // A worker reports its starts with a delay, so the leader never hears of a short attempt.
      isStarted: (worker, [job, task]) =>
        this.workerOf(worker).active.has(job) && this.time > sinceOf(jobOf(job), task),
      awaitedBy: (job) =>
        (this.awaits.get(jobOf(job)) ?? []).flatMap((one) => (one.ended ? [] : one.number)),
      unhealthy: () => new Map(),
      recallDuration: async (task) => this.archived.get(task) ?? null,
    });
  }
}

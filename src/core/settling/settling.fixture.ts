// A cluster for the tests of settling. It has one large worker, and recounts its state after each turn.

import { endReasons, type JobSpec } from "../../protocol/model.ts";
import { lines, plainSpec } from "../cluster.fixture.ts";
import { jobOfCaller } from "../ids/caller-ids.ts";
import type { SubmitRequest } from "../jobs/create.ts";
import { wholeSpec } from "../jobs/kinds.ts";
import { phaseOf } from "../jobs/phases.ts";
import type { AnswerOf, Request } from "../machine.ts";
import type { Job, State } from "../state.ts";
import { UndoCluster } from "../undos/undos.fixture.ts";

export function ordered(key = "k"): Pick<JobSpec, "concurrency"> {
  return { concurrency: { key, limit: 1, hold: true } };
}

export class SettlingCluster extends UndoCluster {
  readonly #recount: (state: State) => void;

  constructor(recount: (state: State) => void) {
    super();
    this.#recount = recount;
    this.join("w", { cpu: 64_000 });
  }

  override ask<R extends Request>(request: R): AnswerOf<R> {
    const answer = super.ask(request);
    this.#recount(this.state);
    return answer;
  }

  /** Unlike the job's object, its number survives a reload. */
  override end({ number }: Job, code = 0, task = 0): void {
    super.end(this.job(number), code, task);
  }

  fail(job: Job): void {
    this.end(job, endReasons.error.code);
  }

  phases(...jobs: Job[]): string {
    const current = jobs.map(({ number }) => this.job(number));
    return current.map((job) => phaseOf(job) ?? job.ended).join(" ");
  }

  /** Enqueues with `reuseId`. */
  reuse(given: Partial<JobSpec>): Job {
    const spec = { ...plainSpec, ...given };
    const reuses = jobOfCaller(this.state, spec.task, "7")?.number ?? 0;
    const answer = this.#submit({ spec, enqueued: { callerId: "7", term: 1, reuses } });
    return this.job(answer.ok ? answer.job : 0);
  }

  retryInBulk(job: Job) {
    return this.#submit({ spec: { ...wholeSpec(job), retryOf: job.id }, unlessSuperseded: true });
  }

  cleanUp(job: Job, ...kin: Job[]) {
    const jobs = [job, ...kin];
    const among = new Set(jobs.map(({ number }) => number));
    const cleanup = { above: [], cancels: job.ended === "" };
    return this.ask({
      kind: "deleteJobs",
      step: "remove",
      jobs,
      among,
      asked: job.number,
      cleanup,
    });
  }

  #submit(given: Pick<SubmitRequest, "spec" | "enqueued" | "unlessSuperseded">) {
    const id = (++this.ids).toString(16).padStart(16, "0");
    const rest = { open: false, key: null, archived: new Map(), strictQueues: false };
    return this.ask({ kind: "submit", id, parts: [lines(1)], ...rest, ...given });
  }
}

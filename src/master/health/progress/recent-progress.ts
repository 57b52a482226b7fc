// Collects the jobs and the groups (queues, keys, limits, workers) that have made progress since the previous poll. Most
// attempts start and finish between two polls, so only their effects show that a wait queue is moving.

import { isLendable } from "../../../core/accounting.ts";
import { bucketsHeldBy } from "../../../core/call-limits/ledger.ts";
import { uniqueKeyOf } from "../../../core/flows/unique.ts";
import { jobsAbove } from "../../../core/settling/settled.ts";
import type { JobSettings, ScannedJob, State, Worker } from "../../../core/state.ts";
import { permitsFor } from "../../../protocol/apps/permits.ts";
import type { StepRecord, StepType } from "../../../protocol/model/steps.ts";

export interface RecentProgress {
  readonly jobs: ReadonlySet<number>;
  readonly groups: ReadonlySet<string>;
}

export const noProgress: RecentProgress = { jobs: new Set(), groups: new Set() };

type Held = readonly [job: number, bucket: string];

export class ProgressCollector {
  #jobs = new Set<number>();
  /** Plain jobs share their settings, so their names are built once per poll. */
  #workers = new Map<JobSettings, Set<number>>();
  /**
   * The limits that each job has held since the previous poll, and in the interval before. A call has released them by
   * the time its outcome is durable.
   */
  #held: Held[] = [];
  #heldBefore: Held[] = [];

  has(job: number): boolean {
    return this.#jobs.has(job);
  }

  note({ number, spec }: ScannedJob, worker: number): void {
    this.#jobs.add(number);
    const workers = this.#workers.get(spec);
    if (workers) workers.add(worker);
    else this.#workers.set(spec, new Set([worker]));
  }

  noteHolds({ ledger }: State, job: number, task: number): void {
    for (const bucket of bucketsHeldBy(ledger, job, task)) this.#held.push([job, bucket]);
  }

  take(state: State): RecentProgress {
    const [jobs, groups] = [this.#jobs, new Set<string>()];
    for (const [spec, workers] of this.#workers) {
      groups.add(taskGroup(spec));
      for (const worker of workers)
        for (const name of groupsOf(spec, state.workers.get(worker))) groups.add(name);
      if (spec.unique !== undefined) groups.add(uniqueGroup(uniqueKeyOf(spec)));
      for (const above of jobsAbove(state, spec)) {
        jobs.add(above.number);
        if (above.spec.concurrency?.hold) groups.add(`key ${above.spec.concurrency.key}`);
        if (above.spec.unique !== undefined) groups.add(uniqueGroup(uniqueKeyOf(above.spec)));
      }
    }
    for (const [job, bucket] of [...this.#heldBefore, ...this.#held])
      if (jobs.has(job)) groups.add(limitGroup(bucket));
    [this.#heldBefore, this.#held] = [this.#held, []];
    [this.#jobs, this.#workers] = [new Set(), new Map()];
    return { jobs, groups };
  }
}

/** The limits that an attempt counts toward. One that is queued has no permit yet, and one that sleeps has lent it. */
export function groupsOf(
  spec: JobSettings,
  worker: Worker | undefined,
  { isQueued = false, isAsleep = false } = {},
): string[] {
  const names = isAsleep ? [] : [`queue ${spec.queue}`];
  if (spec.concurrency) names.push(`key ${spec.concurrency.key}`);
  if (!worker) return names;
  names.push(`worker ${worker.number}`);
  if (isQueued) return names;
  for (const [name, amount] of Object.entries(spec.needs.amounts))
    if (amount > 0 && !isLendable(name)) names.push(`amount ${worker.number} ${name}`);
  return isAsleep ? names : [...names, capacityKey(worker, spec)];
}

/** Equal for the attempts that compete for the same capacity of a worker. */
export function capacityKey({ number, hosted }: Worker, spec: JobSettings): string {
  return `permits ${number} ${hosted ? permitsFor(hosted.limits, spec).key : ""}`;
}

/** The group whose progress resets a queue's timer while no attempt blocks that queue. */
export function taskGroup({ queue, priority, task }: JobSettings): string {
  return `task ${queue} ${priority} ${task}`;
}

/** The attempts that have a call in this bucket of a limit. */
export function limitGroup(bucket: string): string {
  return `limit ${bucket}`;
}

/** Stands for all the jobs of a unique name, including those that have been replaced. */
export function uniqueGroup(key: string): string {
  return `unique ${key}`;
}

/** The function has got past a call, or has reached a new wait. The records of tries and backoffs are absent. */
const progressTypes = new Set<StepType>(["value", "error", "sleep", "wait", "child", "received"]);

export function isProgress({ type }: StepRecord): boolean {
  return progressTypes.has(type);
}

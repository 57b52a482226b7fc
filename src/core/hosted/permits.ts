// Counts the attempts of a hosted worker, which has permits instead of amounts (S15).
//
// - Each attempt that is awake takes one permit. One that sleeps lends it, and may exceed the limit when it wakes (F5).
// - An attempt that has long ignored its abort lends its permit too (overdue.ts).
// - An attempt that borrows the permit of one that waits for it is counted too, even beyond the limit (F15).
// - Very short attempts are sent ahead, and wait for the next of their permits that is free.
// - The counts are derived. A registration may change the limits, and with them the permit that an attempt takes.

import { permitsFor, type Permits } from "../../protocol/apps/permits.ts";
import { workerOf } from "../columns.ts";
import { isAsleep } from "../flows/families.ts";
import { isOnAny } from "../on-worker.ts";
import type { HostedUse, Job, State, Worker } from "../state.ts";
import { isDeclared } from "../apps/app.ts";
import { isSuspect, waitsAsSuspect } from "./suspects.ts";

/** Why no hosted worker can run the job, if that is so. Its cpu and memory are the application's concern. */
export function notHostedText({ spec, amounts }: Job): string | undefined {
  const { kind } = spec.code;
  if (spec.serves) return "cannot run replicas";
  if (kind === "webhook") return "cannot call webhooks";
  if (kind === "command") return "cannot run commands";
  if (kind === "function") return "cannot run submitted code";
  if (spec.gang) return "cannot run gangs";
  if (spec.environment ?? spec.cache) return "has no environments and no cache";
  const other = amounts.find(([name]) => name !== "cpu" && name !== "memory");
  return other && `has no ${other[0]}`;
}

/** The app whose own process would run the job. Undefined if the job needs an ordinary worker. */
export function hostingApp({ definitions }: State, job: Job): string | undefined {
  const definition = definitions.get(job.spec.task);
  if (!definition || notHostedText(job) !== undefined) return undefined;
  const { app, version } = definition;
  return version.isHosted || isDeclared(version) ? app.name : undefined;
}

export function permitsOf({ limits, permitsByTask }: HostedUse, { spec }: Job): Permits {
  const known = permitsByTask.get(spec.task);
  if (known?.queue === spec.queue) return known.permits;
  const permits = permitsFor(limits, spec);
  permitsByTask.set(spec.task, { queue: spec.queue, permits });
  return permits;
}

/** Changes the number of the job's attempts that are awake on the worker. */
export function usePermits(hosted: HostedUse, job: Job, change: number): void {
  const { key } = permitsOf(hosted, job);
  const count = (hosted.taken.get(key) ?? 0) + change;
  if (count === 0) hosted.taken.delete(key);
  else hosted.taken.set(key, count);
}

/** The permits that are free for the job's queue or task. */
export function freePermits(hosted: HostedUse, job: Job): number {
  const { key, limit } = permitsOf(hosted, job);
  return Math.max(0, limit - (hosted.taken.get(key) ?? 0));
}

/** How many of the job's ready tasks may start on the worker. A suspect needs a permit like any other task. */
export function roomOnHosted(worker: Worker, hosted: HostedUse, job: Job): number {
  const free = freePermits(hosted, job);
  if (free === 0 || !waitsAsSuspect(job)) return free;
  return runningSuspect(worker, hosted) ? 0 : 1;
}

/** The job of a suspect that is awake on the worker. One that sleeps may be waiting for another suspect. */
export function runningSuspect(
  { number, overdue }: Worker,
  { suspected }: HostedUse,
  isIgnored?: (job: Job, task: number) => boolean,
): Job | undefined {
  for (const job of suspected) {
    for (const task of job.suspects?.keys() ?? []) {
      const isHere = isOnAny(job.tasks, task) && workerOf(job.tasks, task) === number;
      const hasLent = isAsleep(job, task) || overdue?.get(job.number)?.includes(task) === true;
      if (isHere && isSuspect(job, task) && !hasLent && !isIgnored?.(job, task)) return job;
    }
  }
  return undefined;
}

export interface PermitsInUse extends Permits {
  readonly used: number;
}

/** The permits of the worker's tasks and of its running jobs, which an enqueue or a hook may put in another queue. */
export function permitsInUse(
  { apps, jobs }: State,
  { info, hosted, active }: Worker,
): PermitsInUse[] {
  if (!hosted) return [];
  const version = info.app && apps.get(info.app.name)?.versions.get(info.app.version);
  const defined = [...(version?.byName ?? [])].map(([task, { queue }]) => ({ task, queue }));
  const running = [...active.keys()].flatMap((number) => jobs.get(number)?.spec ?? []);
  const all = [...defined, ...running].map((one) => permitsFor(hosted.limits, one));
  return [...new Map(all.map((permits) => [permits.key, permits])).values()].map((permits) => ({
    ...permits,
    used: hosted.taken.get(permits.key) ?? 0,
  }));
}

/** Whether the two jobs wait for the same capacity of the worker. */
export function competeOn({ hosted }: Worker, a: Job, b: Job): boolean {
  if (!hosted) return true;
  return permitsOf(hosted, a).key === permitsOf(hosted, b).key;
}

// Decides which tasks may be sent ahead and which must give way (W8). Sending and recalling must use the same
// rules, or attempts would bounce back and forth forever.

import { limits } from "../../protocol/limits.ts";
import { fitCount } from "../accounting.ts";
import { keyOfClass } from "../classes.ts";
import { competeOn } from "../hosted/permits.ts";
import { present } from "../invariants.ts";
import { firstOf } from "../wait-queue.ts";
import { needsWhatSleepersKeep } from "../flows/sleep.ts";
import { partOf } from "../parts.ts";
import { keyPaceOf } from "../rates/rates.ts";
import { areSideBySide, isShared, perSlotOf } from "../sharing.ts";
import type { Job, State, TaskClass, Worker } from "../state.ts";
import { isEligible, queueRoom, waitsForOthers } from "./filters.ts";
import { goesByKind, measureOf } from "./small-jobs.ts";
import { usesOf } from "../call-limits/charges.ts";

/** Only this many stuck classes are checked before sending ahead, to keep turns short. */
export const stuckClassesMax = 8;

const triesAheadMax = 3;
/** The assumed run time of a job whose results have all come from the cache so far. */
const reuseMicros = 1_000;

/**
 * The number of attempts to send ahead per slot: at most 100 ms of measured run time. It never exceeds the
 * number of finished attempts, so it grows by doubling. It is 0 for jobs with a rate or a group, and for those
 * whose tasks sleep.
 */
export function aheadDepth(state: State, job: Job): number {
  const measure = measureOf(job);
  const finished = measure.runCount + (job.cached?.[0] ?? 0);
  if (finished === 0 || !mayWait(state, job)) return 0;
  // Only small jobs are recalled after a long wait, and attempts that wait on a worker must not hold a concurrency key.
  if (measure === job && job.spec.concurrency !== null) return 0;
  // Each assignment restarts the wait for a reservation (S4), so a job that is recalled repeatedly is no longer sent
  // ahead.
  if (measure !== job && job.attempts >= triesAheadMax * job.tasks.count) return 0;
  const micros = measure.runCount > 0 ? averageOf(measure) : reuseMicros;
  // The attempts of a shared slot may all begin together, and then no permit is freed for one entire run time.
  if (micros > limits.aheadAgeMs * 1_000) return 0;
  const byTime = Math.floor((limits.aheadMs * 1_000 * perSlotOf(job)) / micros);
  const depth = Math.min(byTime, limits.aheadPerWorker, finished);
  // Kinds of about the same speed get the same power of two, so that they share a heap of workers.
  return measure === job || depth === 0 ? depth : 1 << (31 - Math.clz32(depth));
}

/** Whether the job's attempts may wait on a worker. They count toward the limit of their key meanwhile. */
function mayWait(state: State, job: Job): boolean {
  // An attempt that waits on its worker would start later than the time at which its rate limit counted it.
  if (state.queues.get(job.spec.queue)?.pace || keyPaceOf(state, job)) return false;
  if (job.spec.batch ?? usesOf(state, job.spec)) return false;
  return job.spec.group === null && !job.spec.gang && !sleeps(job);
}

function sleeps({ flow }: Job): boolean {
  return flow !== null && (flow.hasSlept || flow.asleepOn.size > 0);
}

/** The same for attempts that may wait for long, which must not hold a key or miss an open permit. */
export function mayAssignAhead(state: State, job: Job): boolean {
  return job.spec.concurrency === null && !isShared(job) && mayWait(state, job);
}

/**
 * Whether the worker runs a short attempt whose end would make room for the job. Queuing behind long attempts is
 * pointless.
 */
export function hasShortBefore(state: State, job: Job, worker: Worker): boolean {
  if (worker.hosted) return hasShortOnPermits(state, job, worker);
  if (hasShortAmong(state, job, worker, worker.alone)) return true;
  return worker.sharing.size > 0 && hasShortAmong(state, job, worker, worker.active.keys());
}

function hasShortAmong(state: State, job: Job, worker: Worker, active: Iterable<number>): boolean {
  let checks: number = limits.headTasksMax;
  for (const number of active) {
    const other = present(state.jobs.get(number), "job of an active attempt");
    const isAlike = other.classKey === job.classKey;
    if (isShort(other) && (isAlike || wouldFit(other, job, worker))) return true;
    if (--checks === 0) break;
  }
  return false;
}

function hasShortOnPermits(state: State, job: Job, worker: Worker): boolean {
  for (const number of worker.active.keys()) {
    const other = present(state.jobs.get(number), "job of an active attempt");
    if (isShort(other) && competeOn(worker, job, other)) return true;
  }
  return false;
}

function isShort(job: Job): boolean {
  const measure = measureOf(job);
  return measure.runCount > 0 && averageOf(measure) <= limits.aheadAgeMs * 1_000;
}

/** Whether the job's tasks are long, but each slot gets one ahead so that it works while data moves (N2). */
export function getsOneAhead(state: State, job: Job): boolean {
  return job.data !== null && !isShared(job) && aheadDepth(state, job) === 0;
}

/** How many long attempts may still go ahead to the worker: one behind each attempt of the same class. */
export function roomForOneAhead(state: State, job: Job, worker: Worker): number {
  if (worker.hosted) return 0;
  if (worker.aheadCount >= worker.activeCount || needsWhatSleepersKeep(state, job, worker))
    return 0;
  if (worker.ahead.some((run) => state.jobs.get(run.job)?.classKey !== job.classKey)) return 0;
  let count = -worker.aheadCount;
  for (const [number, active] of worker.active) {
    if (state.jobs.get(number)?.classKey === job.classKey) count += active;
  }
  return count <= 0 || isWantedByOthers(state, job, worker) ? 0 : count;
}

/**
 * Whether another class may have a claim on the worker. A long attempt ahead would take the next slot for
 * hours, whatever the shares of the queues are by then, and it would block the worker's other amounts.
 */
function isWantedByOthers(state: State, job: Job, worker: Worker): boolean {
  const others = state.classes.size - (state.classes.has(keyOfClass(job)) ? 1 : 0);
  if (others >= stuckClassesMax) return true;
  for (const run of worker.ahead) {
    const { classKey, spec } = present(state.jobs.get(run.job), "job of attempts ahead");
    // Less urgent attempts give way to this job. If it gave way to them too, both would bounce.
    if (classKey !== job.classKey && !isLessUrgent(spec, job)) return true;
  }
  for (const other of state.classes.values()) {
    const first = other.key === keyOfClass(job) ? undefined : waitingFor(state, other, worker);
    if (!first) continue;
    if (!isLessUrgent(other, job) || fitCount(worker, first, 1) > 0) return true;
  }
  return false;
}

/** The class's first job, if only a lack of room keeps it off the worker. */
function waitingFor(state: State, own: TaskClass, worker: Worker): Job | undefined {
  const first = state.jobs.get(firstOf(own.open));
  // One free slot is of no use to a gang, which reserves its room instead (R2).
  if (!first || first.gang) return undefined;
  if (waitsForOthers(state, first, worker, state.time)) return undefined;
  const queue = present(state.queues.get(own.queue), `queue ${own.queue}`);
  return queueRoom(queue) > 0 && isEligible(state, first, own, worker) ? first : undefined;
}

export function averageMicros(job: Job): number {
  return averageOf(measureOf(job));
}

function averageOf({ runMicros, runCount }: ReturnType<typeof measureOf>): number {
  return Math.max(1, Math.floor(runMicros / Math.max(1, runCount)));
}

/** A message to a worker costs the leader about this much. */
const messageMicros = 50;
/** The minimum run time per slot that justifies the messaging cost of an order. */
const orderMicros = 4_000;

/**
 * Whether the job's tasks are measured to take less time than a message. Spreading them over many workers costs more
 * than it saves.
 */
export function isTiny(job: Job): boolean {
  const measure = measureOf(job);
  return measure.runCount > 0 && averageOf(measure) < messageMicros;
}

/** The number of tiny tasks per slot that go along with an order for a free worker. */
export function orderDepth(state: State, job: Job): number {
  return Math.min(aheadDepth(state, job), Math.floor(orderMicros / averageMicros(job)));
}

/** The number of parts from which the size of a job's next inputs is estimated. */
const partsSampled = 4;

/**
 * How many of the job's inputs, from `task` on, fit into `aheadBytesMax`. Sizes are rounded up to a power of
 * two, so that similar jobs share a heap of workers.
 */
export function inputsAheadMax(job: Job, task: number): number {
  let inputBytes = 64;
  for (let i = 0, part = partOf(job, task); part && i < partsSampled; i++) {
    while (inputBytes * part.count < (part.bytes?.length ?? 0)) inputBytes *= 2;
    part = partOf(job, part.first + part.count);
  }
  return Math.floor(limits.aheadBytesMax / inputBytes);
}

/**
 * Whether the job's tasks must not be sent ahead to this worker. That is the case if a stuck class could use
 * the next slot that the job frees, or has a higher priority in the same queue.
 */
export function givesWay(
  state: State,
  job: Job,
  worker: Worker,
  stuck: readonly TaskClass[],
): boolean {
  // Such an attempt would block the children that a sleeping task is waiting for.
  if (needsWhatSleepersKeep(state, job, worker)) return true;
  if (stuck.length === 0) return false;
  return stuck.slice(0, stuckClassesMax).some((other) => {
    const first = waitingFor(state, other, worker);
    if (first && worker.hosted) return competeOn(worker, job, first);
    if (!first || areSideBySide(worker, job, first)) return false;
    if (isMoreUrgent(other, job)) return true;
    return !hasAlternative(state, job, first, worker) && wouldFit(job, first, worker);
  });
}

/** Whether `first` can start on the worker even if `job` keeps being sent ahead. A stream of small jobs may never end. */
function hasAlternative(state: State, job: Job, first: Job, worker: Worker): boolean {
  if (isShared(job) && job.shareKey === first.shareKey) return perSlotOf(job) === perSlotOf(first);
  if (isShared(job) || aheadDepth(state, first) === 0) return false;
  const { queue } = first.spec;
  return !goesByKind(job) || (queue !== job.spec.queue && worker.aheadIn.has(queue));
}

/** Whether the job's attempts that were sent ahead to this worker should be recalled now. */
export function isRecalled(
  state: State,
  job: Job,
  worker: Worker,
  stuck: readonly TaskClass[],
): boolean {
  if (sleeps(job) || needsWhatSleepersKeep(state, job, worker)) return true;
  if (getsOneAhead(state, job) || hasLongMisses(state, job)) {
    return (
      state.queues.get(job.spec.queue)?.paused === true || isWantedByOthers(state, job, worker)
    );
  }
  const urgent = stuck.slice(0, stuckClassesMax).filter((other) => isMoreUrgent(other, job));
  return urgent.length > 0 && givesWay(state, job, worker, urgent);
}

/** Whether tasks that were sent ahead after cache hits have turned out long. No more of them are sent. */
function hasLongMisses(state: State, job: Job): boolean {
  return job.cached !== undefined && job.runCount > 0 && aheadDepth(state, job) === 0;
}

function isLessUrgent(other: Pick<TaskClass, "queue" | "priority">, job: Job): boolean {
  return other.queue === job.spec.queue && other.priority < job.spec.priority;
}

function isMoreUrgent(other: TaskClass, job: Job): boolean {
  return other.queue === job.spec.queue && other.priority > job.spec.priority;
}

/** Whether the end of one attempt of `job` would make room for one attempt of `first`. */
function wouldFit(job: Job, first: Job, worker: Worker): boolean {
  const freed = new Map(job.amounts);
  return first.amounts.every(([name, amount]) => {
    const free = (worker.total.get(name) ?? 0) - (worker.used.get(name) ?? 0);
    return amount <= free + (freed.get(name) ?? 0);
  });
}

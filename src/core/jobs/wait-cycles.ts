// Keeps waits for room free of deadlocks (P12). A task that is refused waits for a backlog to shrink, and meanwhile
// holds up other backlogs. No task is refused if its wait would close a cycle.
//
// The graph's nodes are backlogs and not attempts, so one refusal also lets all later tasks on the other side of a cycle
// through. Only the leader has the graph. A new one learns it again, because refused calls are repeated.

import type { JobPhase } from "../../protocol/model.ts";
import { isLendable } from "../accounting.ts";
import { firstLane } from "../call-limits/lanes.ts";
import { bucketsHeldBy, splitBucketId } from "../call-limits/ledger.ts";
import { firstOf, frontOf, peekFront } from "../wait-queue.ts";
import { mayWrite } from "../masters/level-table.ts";
import { laggingHook } from "../memory-limits.ts";
import { jobsAbove } from "../settling/settled.ts";
import type { Job, JobSettings, State } from "../state.ts";
import type { Turn } from "../turn.ts";
import { jobsInPhase } from "./phases.ts";

/** The unfinished jobs that have the same queue, or the same task. */
export type Grouping = (typeof groupings)[number];
const groupings = ["queue", "task"] as const;

/** A refused call is repeated about every 5 s. */
const waitExpiryMs = 30_000;

/**
 * Notes that the sender will wait for the backlog of jobs like `spec`, and returns true. Returns false instead if that
 * backlog may be unable to shrink while the sender waits.
 */
export function beginWait(turn: Turn, sender: Job, spec: JobSettings, by: Grouping): boolean {
  const { state, time } = turn;
  // A replica never waits, so it is simply refused.
  if (sender.spec.serves) return true;
  const heldUp = heldUpBy(turn, sender);
  if (!heldUp) return false;
  const awaited = nameOf(spec, by);
  forgetOldWaits(turn);
  const reached = new Set([awaited]);
  for (const name of reached) {
    if (heldUp.has(name)) return false;
    for (const next of state.awaitedBacklogs.get(name)?.keys() ?? []) reached.add(next);
  }
  for (const name of heldUp) {
    const waits = state.awaitedBacklogs.get(name) ?? new Map<string, number>();
    state.awaitedBacklogs.set(name, waits.set(awaited, time));
  }
  return true;
}

/** The first ready jobs of the backlogs that the job, or a similar one, has waited for. Undefined if none is known. */
export function frontsAwaitedBy(state: State, { spec }: Job): Job[] | undefined {
  const awaited = state.awaitedBacklogs.get(nameOf(spec, "task"));
  if (!awaited) return undefined;
  const isAwaited = (job: Job) => groupings.some((by) => awaited.has(nameOf(job.spec, by)));
  return [...state.classes.values()].flatMap((own) => frontOf(own) ?? []).filter(isAwaited);
}

/** No other job has its first attempt until a lagging hook's jobs have run (C6). */
export function isOfLaggingHook(turn: Turn, sender: Job): boolean {
  return sender.spec.hook !== undefined && laggingHook(turn) !== undefined;
}

/**
 * The backlogs with jobs that may be unable to start while the sender and its parents sleep, or undefined if any
 * backlog may be affected. The result includes the backlogs of the sender and its parents, because a worker accepts
 * only a limited number of similar sleeping tasks (F8).
 */
function heldUpBy(turn: Turn, sender: Job): Set<string> | undefined {
  const { state } = turn;
  const keepsPermit = sender.spec.gang !== undefined || !mayWrite(state, "roomAwaited");
  if (keepsPermit || isOfLaggingHook(turn, sender)) return undefined;
  const names = new Set<string>();
  for (const job of [sender, ...jobsAbove(state, sender.spec)]) {
    for (const spec of [job.spec, ...followersOf(state, job)])
      names.add(nameOf(spec, "queue")).add(nameOf(spec, "task"));
  }
  return names;
}

/** The kinds of jobs that may come after this one, or need its key (F6), its limits or an amount that it does not lend. */
function* followersOf(state: State, job: Job): Generator<JobSettings> {
  const key = job.spec.concurrency?.key ?? "";
  // Wait queues of blocked jobs may be very long, so they are not searched. A stalled wait queue may depend on this job
  // indirectly: it may be behind a similar job, or behind a job whose child needs this job's key.
  const hasWaitQueue = job.dependents.size > 0 || (state.orderedKeys.get(key)?.size ?? 0) > 1;
  for (const kind of state.kinds.byNumber.values()) {
    const count = (phase: JobPhase) => jobsInPhase(kind, phase, false);
    if (count("blocked") > 0 && (hasWaitQueue || count("ready") + count("running") === 0))
      yield kind.spec;
  }
  for (const waitQueue of state.keyWaitQueues.get(key)?.values() ?? []) {
    const front = frontOf(waitQueue);
    if (front) yield front.spec;
  }
  yield* waitersForLimitsOf(state, job);
  const kept = job.amounts.filter(([name]) => !isLendable(name));
  if (kept.length === 0) return;
  for (const own of state.classes.values()) {
    const spec = frontOf(own)?.spec;
    if (spec && kept.some(([name]) => spec.needs.amounts[name])) yield spec;
  }
}

/**
 * A call counts toward a concurrency until it ends, whereas a rate recovers meanwhile. There is a lane for each tenant, so
 * only the first in line are examined. Any other job gets there, unless the holder of its limit is let through before.
 */
function* waitersForLimitsOf(state: State, job: Job): Generator<JobSettings> {
  const { ledger, waiters } = state;
  if (waiters.waitQueues.size === 0) return;
  // A task has a family once it sleeps, which is before it repeats its call.
  const tasks = [0, ...(job.flow?.families.keys() ?? [])];
  for (const id of new Set(tasks.flatMap((task) => bucketsHeldBy(ledger, job.number, task)))) {
    const waitQueue = waiters.waitQueues.get(id);
    const limit = ledger.limits.get(splitBucketId(id).limit)?.limit;
    const lane = waitQueue && limit?.concurrency !== undefined && firstLane(waitQueue);
    if (!lane) continue;
    const fronts = [...state.classes.values()].filter(
      (own) => own.size > 0 && waiters.jobs.get(firstOf(own))?.position?.waitQueue === waitQueue,
    );
    for (const jobs of [lane.members, ...fronts]) {
      const front = peekFront(jobs);
      if (front) yield front.spec;
    }
  }
}

function nameOf(spec: JobSettings, by: Grouping): string {
  return `${by} ${spec[by]}`;
}

function forgetOldWaits({ state: { awaitedBacklogs }, time }: Turn): void {
  for (const [name, waits] of awaitedBacklogs) {
    for (const [awaited, since] of waits) if (since + waitExpiryMs <= time) waits.delete(awaited);
    if (waits.size === 0) awaitedBacklogs.delete(name);
  }
}

// Measures how long each wait queue has made no progress, and decides when that is a warning or critical (X29).
//
// - Only progress resets a timer. The timer pauses while its wait queue is empty or not due, so it survives a restart of
//   the workers, or a period in which every job is in a backoff.
// - A new timer starts at the shortest inactivity among its blockers, because nothing can have moved since then.
// - The thresholds are the highest of all blockers since the last progress. Otherwise, the time of a slow job that is
//   cancelled would count against the quick one that follows it.
// - A level, once reached, lasts until there is progress or the queue's `stallAfter` is raised.

import { policyOf } from "../../../core/apps/policy.ts";
import { sinceOf } from "../../../core/columns.ts";
import { permitsOf } from "../../../core/hosted/permits.ts";
import { stallAfterMs } from "../../../core/jobs/queue.ts";
import type { Job, Kind } from "../../../core/state.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { taskGroup, type RecentProgress } from "./recent-progress.ts";
import type { Head, WaitQueue } from "./wait-queues.ts";
import { hasSettled, inactiveMsOf, type Attempt } from "./inactivity.ts";
import type { UsualDurations } from "./usual-durations.ts";
import { WaitGraph, type Verdict } from "./wait-graph.ts";
import type { Node, WaitsFor, WorkNode } from "./waits-for.ts";

export type StallLevel = "warn" | "bad";

/** What has happened since a wait queue last made progress. */
interface Stall {
  ms: number;
  level?: StallLevel;
  /** The kind with the longest usual duration, and the longest declared timeout. */
  slowest?: Kind;
  timeoutMs: number;
  /** The value of `ms` at the last output of a task without a history. */
  printedMs: number;
  printer?: Kind;
  /** It includes a sleep or a wait of a schedule's run, or a task without a history. */
  lacksBaseline?: true;
}

export interface StallTimer {
  waitQueue: WaitQueue;
  /** As of the latest poll at which anything waited. */
  head: Head;
  /** Undefined unless the timer ran at the latest poll. */
  verdict: Verdict<Node> | undefined;
  stall: Stall;
  /** For how long the timer has been paused. */
  pausedMs: number;
  /** How long only higher priorities have been served. Once that is a warning, `overtaker` is one of their attempts. */
  overtakenMs: number;
  overtaker: Attempt | undefined;
  /** It dates from the election, and has made no progress since. */
  isInherited: boolean;
  /** The bound of the head's queue at the latest poll. */
  bound?: { readonly queue: string; readonly ms: number };
}

export interface Poll {
  readonly waits: WaitsFor;
  readonly recent: RecentProgress;
  readonly passedMs: number;
  /** The time that has counted since the election. */
  readonly leaderMs: number;
}

/** The thresholds are computed only after this time, which gives the archive time to supply a history. */
export const earlyMs = (): number => pastLimits.stallMs / 2;
/** A new leader has found the existing wait queues by then. */
export const discoveryMs = 15_000;

export class StallTimers {
  readonly #usual: UsualDurations;
  readonly byName = new Map<string, StallTimer>();

  constructor(usual: UsualDurations) {
    this.#usual = usual;
  }

  poll(waitQueues: Iterable<WaitQueue>, poll: Poll): void {
    const found = new Map<string, WaitQueue>();
    for (const waitQueue of waitQueues) found.set(waitQueue.name, waitQueue);
    const known = [...this.byName.values()].flatMap(({ waitQueue }) =>
      found.has(waitQueue.name) ? [] : waitQueue,
    );
    const all = [...found.values(), ...known].map((waitQueue) => ({
      waitQueue,
      head: waitQueue.head(poll.waits),
    }));
    const blockers = new Blockers(
      poll.waits,
      all.flatMap(({ head }) => head?.node ?? []),
      this.#usual,
    );
    for (const { waitQueue, head } of all) {
      const timer =
        this.byName.get(waitQueue.name) ?? (head && newTimer(waitQueue, head, blockers, poll));
      if (!timer) continue;
      this.#run(Object.assign(timer, { waitQueue }), head, blockers, poll);
      // A schedule keeps its timer between a run that has timed out and the next run, because its due times are still
      // waiting.
      const isNeeded =
        head || (waitQueue.kind === "schedule" && found.has(waitQueue.name))
          ? found.has(waitQueue.name) || timer.stall.ms > 0
          : waitQueue.kind !== "attempt" &&
            timer.stall.ms > 0 &&
            timer.pausedMs < pastLimits.stallMs;
      if (isNeeded) this.byName.set(waitQueue.name, timer);
      else this.byName.delete(waitQueue.name);
    }
  }

  #run(timer: StallTimer, head: Head | undefined, blockers: Blockers, poll: Poll): void {
    const verdict = head && blockers.graph.verdictOf(head.node);
    const isRunning = isDue(timer.waitQueue, verdict);
    const isProgress = verdict?.is === "moving" || hasOwnProgress(timer, isRunning, poll);
    timer.head = head ?? timer.head;
    applyStallAfter(timer, poll);
    timer.verdict = isRunning && !isProgress ? verdict : undefined;
    timer.pausedMs = isRunning ? 0 : timer.pausedMs + poll.passedMs;
    if (isProgress || timer.pausedMs >= pastLimits.stallMs) timer.isInherited = false;
    if (isProgress) timer.stall = newStall(0);
    else if (isRunning) {
      timer.stall.ms += poll.passedMs;
      if (verdict?.is === "notDue") timer.stall.lacksBaseline = true;
      const { node } = timer.head;
      // An attempt's timer never exceeds its own inactivity.
      if (isStarted(node))
        timer.stall.ms = Math.min(timer.stall.ms, inactiveMsOf(node.attempt.inactivity));
      if (timer.stall.ms === 0) timer.stall = newStall(0);
      if (timer.stall.ms >= earlyMs()) this.#rate(timer, blockers, poll);
    }
    this.#countOvertaking(
      timer,
      head?.node.kind === "ready" ? blockers.holders(head.node) : [],
      poll,
    );
  }

  #rate(
    { waitQueue, head: { node }, stall }: StallTimer,
    blockers: Blockers,
    { waits }: Poll,
  ): void {
    const allowedMs = () =>
      stall.slowest ? this.#usual.allowedMs(stall.slowest) : pastLimits.stallMs;
    const slowest = blockers.slowest(node);
    if (slowest && slowest.node.kind !== "group" && slowest.value > allowedMs())
      stall.slowest = slowest.node.job.kind;
    stall.timeoutMs = Math.max(stall.timeoutMs, blockers.timeout(node)?.value ?? 0);
    const printing = blockers.printing(node)?.node;
    if (printing && printing.kind !== "group") {
      stall.printer = printing.job.kind;
      stall.printedMs = Math.min(stall.ms, pastLimits.stallOutputMs);
    }
    // After a restart, the history may arrive later than the output.
    if (stall.printer && this.#usual.of(stall.printer) !== null) stall.printedMs = 0;
    const warnMs = allowedMs();
    if (stall.ms < warnMs) return;
    if (stall.slowest && this.#usual.of(stall.slowest) === null) stall.lacksBaseline = true;
    const boundMs = Math.max(warnMs, stallAfterMs(waits.state, node.job.spec.queue));
    const isWholeQueue = waitQueue.kind === "queue" && holdSeveralSlots(blockers.holders(node));
    const pageMs = Math.max(boundMs + stall.printedMs, isWholeQueue ? 0 : stall.timeoutMs);
    stall.level = stall.ms >= pageMs ? "bad" : (stall.level ?? "warn");
  }

  #countOvertaking(timer: StallTimer, holders: readonly Attempt[], poll: Poll): void {
    const { job } = timer.head.node;
    const { queue, priority } = job.spec;
    const rivals = holders.filter((one) => one.job.spec.queue === queue);
    const isHigher = (one: Attempt) => one.job.spec.priority > priority;
    const isBehind =
      rivals.some(isHigher) &&
      !poll.recent.groups.has(taskGroup(job.spec)) &&
      rivals.every(isHigher);
    timer.overtakenMs = isBehind ? timer.overtakenMs + poll.passedMs : 0;
    const hasOvertaken = (one: Attempt) =>
      sinceOf(one.job, one.task) > job.createdTime &&
      timer.overtakenMs >= this.#usual.allowedMs(one.job.kind);
    timer.overtaker = timer.overtakenMs >= earlyMs() ? rivals.find(hasOvertaken) : undefined;
  }
}

type Lookup = ReturnType<WaitGraph<Node>["greatest"]>;

/** What one poll knows about the work that the heads wait for, directly or not. */
class Blockers {
  readonly graph: WaitGraph<Node>;
  /** Its value is the negated inactivity. */
  readonly latest: Lookup;
  readonly slowest: Lookup;
  readonly timeout: Lookup;
  readonly printing: Lookup;
  readonly #waits: WaitsFor;

  constructor(waits: WaitsFor, heads: readonly Node[], usual: UsualDurations) {
    this.#waits = waits;
    const graph = (this.graph = new WaitGraph(waits, heads));
    const ofAttempts = (valueOf: (attempt: Attempt) => number | undefined) =>
      graph.greatest((node) => (isStarted(node) ? valueOf(node.attempt) : undefined));
    const ofCauses = (valueOf: (job: Job, attempt?: Attempt) => number) =>
      graph.greatest((node) => {
        if (isStarted(node)) return valueOf(node.job, node.attempt);
        const { is } = graph.statusOf(node);
        const isCause = node.kind !== "group" && (is === "stuck" || is === "retrying");
        return isCause ? valueOf(node.job) : undefined;
      });
    this.latest = ofCauses((_, attempt) => -inactiveMsOf(attempt?.inactivity));
    this.slowest = ofCauses(({ kind }) => usual.allowedMs(kind));
    // A poll sees a try that fails at once only by chance, which must not decide when the stall becomes critical.
    this.timeout = ofAttempts(({ job, inactivity }) =>
      hasSettled(inactivity)
        ? Math.max(
            policyOf(waits.state, job.spec).timeouts.runMs,
            inactivity?.signs.stepTimeoutMs ?? 0,
          )
        : undefined,
    );
    this.printing = ofAttempts(({ job, inactivity }) =>
      inactivity?.hasPrinted && usual.of(job.kind) === null ? 1 : undefined,
    );
  }

  /** The attempts that use up the limit for which this work waits. */
  holders(node: WorkNode): Attempt[] {
    const { waitsFor = [] } = this.graph.statusOf(node);
    return waitsFor.flatMap((one) =>
      one.kind === "group" ? this.#waits.attemptsIn(one.name) : [],
    );
  }
}

function isStarted(node: Node): node is Node & { kind: "attempt"; attempt: { isQueued: false } } {
  return node.kind === "attempt" && !node.attempt.isQueued;
}

/** Raising `stallAfter` turns a critical stall back into a warning. The age of an inherited stall is unknown, so this leader's timer decides from then on. */
function applyStallAfter(timer: StallTimer, { waits }: Poll): void {
  const { bound, stall } = timer;
  const { queue } = timer.head.node.job.spec;
  const ms = stallAfterMs(waits.state, queue);
  timer.bound = { queue, ms };
  if (bound?.queue !== queue || ms <= Math.max(bound.ms, stall.ms)) return;
  timer.isInherited = false;
  if (stall.level) stall.level = "warn";
}

function newStall(ms: number): Stall {
  return { ms, timeoutMs: 0, printedMs: 0 };
}

function newTimer(
  waitQueue: WaitQueue,
  head: Head,
  blockers: Blockers,
  { passedMs, leaderMs }: Poll,
): StallTimer {
  const verdict = blockers.graph.verdictOf(head.node);
  const isRunning = isDue(waitQueue, verdict) && verdict?.is !== "moving";
  // The poll that finds the wait queue adds its interval.
  const stall = newStall(isRunning ? -(blockers.latest(head.node)?.value ?? 0) - passedMs : 0);
  const rest = { verdict: undefined, pausedMs: 0, overtakenMs: 0, overtaker: undefined };
  return { waitQueue, head, stall, isInherited: leaderMs <= discoveryMs, ...rest };
}

/** A schedule keeps coming due, whatever its run is waiting for. */
function isDue({ kind }: WaitQueue, verdict: Verdict<Node> | undefined): boolean {
  if (verdict?.is === "notDue") return kind === "schedule";
  if (verdict?.is === "retrying") return kind !== "parent" && kind !== "attempt";
  return verdict !== undefined;
}

/** The graph no longer shows work that has finished, nor anything about a wait queue that is empty or not due. */
function hasOwnProgress(timer: StallTimer, isRunning: boolean, { waits, recent }: Poll): boolean {
  const { jobs, groups } = recent;
  const cause = timer.verdict?.node;
  // Look the job up again. The verdict is from an earlier poll, and its job object is no longer updated once the job has
  // been packed.
  const blamed = cause && cause.kind !== "group" ? cause.job.number : 0;
  if (jobs.has(blamed) && waits.state.jobs.peek(blamed)?.ended !== "") return true;
  const { number, spec } = timer.head.node.job;
  const { kind } = timer.waitQueue;
  if (kind === "key") return groups.has(`key ${spec.concurrency?.key}`);
  if (kind === "unique" || kind === "limit") return groups.has(timer.waitQueue.name);
  if (kind === "queue") return !isRunning && groups.has(taskGroup(spec));
  return kind !== "attempt" && jobs.has(number);
}

/**
 * One attempt may well need its entire timeout. But if all attempts that hold a queue's permits seem to need it, that is
 * an outage.
 */
function holdSeveralSlots(holders: readonly Attempt[]): boolean {
  const ofQueue = holders.filter(
    ({ job, worker: { hosted }, isQueued, inactivity }) =>
      !isQueued && hasSettled(inactivity) && (!hosted || permitsOf(hosted, job).of === "queue"),
  );
  // An awaited job may run with the permit of its waiter.
  const jobs = new Set(ofQueue.map(({ job }) => job.number));
  const own = ofQueue.filter(({ inactivity }) => !inactivity?.awaited.some((job) => jobs.has(job)));
  return new Set(own).size > 1;
}

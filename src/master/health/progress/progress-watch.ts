// Detects stalled work. A wait queue is stalled if neither its head nor anything that the head waits for makes
// progress (X29). This needs no cause, so it also finds the stalls that no other check can diagnose. It only reports.
//
// Owns: the stalls of the latest poll. Only the leader polls.
// Does not own: the wait queues (wait-queues.ts), what counts as progress (recent-progress.ts), or the thresholds
// (stall-timers.ts).

import { splitBucketId } from "../../../core/call-limits/ledger.ts";
import { isEnded, stateOf, workerOf } from "../../../core/columns.ts";
import type { Effect } from "../../../core/effect.ts";
import { howEnded } from "../../../core/jobs/own-ends.ts";
import { pauseOf } from "../../../core/rates/key-pauses.ts";
import type { Job, State } from "../../../core/state.ts";
import { isSuspended } from "../../../core/steps/steps.ts";
import type { Clock } from "../../../lib/clock.ts";
import { restTickMs } from "../../../lib/deadline.ts";
import { endReasons, taskState } from "../../../protocol/model.ts";
import {
  ProgressCollector,
  isProgress,
  noProgress,
  type RecentProgress,
} from "./recent-progress.ts";
import { Interruptions, type Interruption } from "./interruptions.ts";
import { Deferrals, type Deferring } from "./deferrals.ts";
import {
  discoveryMs,
  earlyMs,
  StallTimers,
  type StallTimer,
  type StallLevel,
} from "./stall-timers.ts";
import {
  attemptWaitQueue,
  WaitQueueFinder,
  waitQueuesOf,
  scheduleWaitQueue,
  type WaitQueue,
} from "./wait-queues.ts";
import {
  InactivityTracker,
  inactiveMsOf,
  startReportedMs,
  type Attempt,
  type AttemptSignals,
} from "./inactivity.ts";
import { UsualDurations, type RecallDuration } from "./usual-durations.ts";
import { WaitGraph, type NodeStatus } from "./wait-graph.ts";
import { WaitsFor, type Node } from "./waits-for.ts";

export interface ProgressPorts extends AttemptSignals {
  readonly clock: Pick<Clock, "now">;
  readonly recallDuration: RecallDuration;
  /** Workers that cannot start anything: worker number → reason. */
  readonly unhealthy: (state: State) => ReadonlyMap<number, string>;
}

export interface WorkStall {
  readonly level: StallLevel;
  readonly waitQueue: WaitQueue["kind"];
  /** For how long the wait queue has made no progress. */
  readonly stalledMs: number;
  /** The head of the wait queue, and the number of its tasks. Undefined for an attempt with nothing behind it. */
  readonly blocked: Job | undefined;
  readonly waiting: number;
  readonly cause: "attempt" | "deadlock" | "backoff" | "pause" | "unstarted" | "overtaken";
  /** The blocking job, with its oldest blocking attempt if it has one. */
  readonly job: Job;
  readonly attempt: Attempt | undefined;
  /** The first job that the attempt is waiting for. */
  readonly awaited: Job | undefined;
  readonly usualMs: number | null;
  /** The name of the limit whose pause is the cause. */
  readonly pausedLimit?: string | undefined;
  /** The blocking work has declared a timeout that is longer than the stall. */
  readonly isWithinTimeout?: boolean;
}

/** A poll that is later than this follows a sleep or a freeze of this master, which is no attempt's fault. */
const gapMs = 5_000;
/** The pause after a poll grows with the attempts and jobs that it has visited, so a huge cluster is checked less often. */
const restMsPerVisit = 0.1;
const visitsPerTimer = 5;
const restMaxMs = 10_000;
/** Most attempts end or make progress sooner, and so cost no search for the wait queues behind them. */
const suspectAfterMs = 2_000;
const suspectsMax = 1_000;
const interruptionCodes = new Set<number>([
  endReasons.replaced.code,
  endReasons.cancelled.code,
  endReasons.parentEnded.code,
]);

export class ProgressWatch {
  readonly #ports: ProgressPorts;
  readonly #inactivity: InactivityTracker;
  readonly #usual: UsualDurations;
  readonly #timers: StallTimers;
  readonly #suspects = new Set<number>();
  readonly #deferrals = new Deferrals();
  readonly #interruptions = new Interruptions();
  #finder = new WaitQueueFinder();
  #collector = new ProgressCollector();
  #found: readonly WorkStall[] = [];
  #term = 0;
  #tickedAt = 0;
  #passedMs = 0;
  #leaderMs = 0;
  #restMs = 0;

  constructor(ports: ProgressPorts) {
    this.#ports = ports;
    this.#inactivity = new InactivityTracker(ports);
    this.#usual = new UsualDurations(ports.recallDuration);
    this.#timers = new StallTimers(this.#usual);
  }

  /** Critical stalls come first, then the other stalls that block work, and among equals the longest. */
  get found(): readonly WorkStall[] {
    return this.#found;
  }

  get deferring(): readonly Deferring[] {
    return this.#deferrals.found;
  }

  get interruptions(): readonly Interruption[] {
    return this.#interruptions.found;
  }

  /** Whether nothing is being timed, so that no stall can begin until the state changes. */
  get isIdle(): boolean {
    if (this.#term === 0) return true;
    const parts = [this.#inactivity, this.#finder, this.#deferrals, this.#interruptions];
    const isCurrent = this.#passedMs === 0 && this.#leaderMs > discoveryMs;
    return isCurrent && this.#timers.byName.size === 0 && parts.every(({ isIdle }) => isIdle);
  }

  performed(state: State, effects: readonly Effect[]): void {
    for (const effect of effects) {
      this.#usual.performed(state, effect);
      if (this.#term !== 0) this.#note(state, effect);
    }
  }

  /** Notes progress that no effect shows. */
  noteProgress(job: number, task: number): void {
    this.#inactivity.noteProgress(job, task);
  }

  /** Call this after each change of the state, and once per second unless `isIdle`. `term` is 0 on a standby. No time counts while the leader cannot commit. */
  tick(
    state: State,
    time: number,
    { term, canCommit }: { term: number; canCommit: boolean },
  ): void {
    const now = this.#ports.clock.now();
    // Whatever is timed from now on began after the last tick that was skipped.
    const passedMs = Math.min(now - this.#tickedAt, this.isIdle ? restTickMs : Infinity);
    this.#tickedAt = now;
    if (term !== this.#term) {
      for (const one of [this.#inactivity, this.#timers.byName, this.#suspects, this.#deferrals])
        one.clear();
      this.#interruptions.clear();
      [this.#term, this.#found] = [term, []];
      [this.#finder, this.#collector] = [new WaitQueueFinder(), new ProgressCollector()];
      this.#passedMs = this.#restMs = this.#leaderMs = 0;
    } else if (canCommit && passedMs <= gapMs) this.#passedMs += passedMs;
    if (term === 0 || this.#passedMs < this.#restMs) return;
    state.jobs.read(() => this.#poll(state, time, this.#passedMs));
    this.#passedMs = 0;
  }

  /** Whether a wait queue that an earlier leader may have reported, blaming this job, has still made no progress. */
  isUndecided(queue: string, blamed: string): boolean {
    if (this.#term === 0) return true;
    // At first, attempts that were sent ahead are indistinguishable from running ones.
    const isEarly = this.#leaderMs <= startReportedMs;
    const waitingIn = (timer: StallTimer) => (isEarly ? timer.head.node.job : blockedIn(timer));
    const waitQueues = [...this.#timers.byName.values()].filter(
      (timer) => timer.isInherited && waitingIn(timer)?.spec.queue === queue,
    );
    const isBehind = ({ verdict }: StallTimer) =>
      verdict?.node.kind !== "group" && verdict?.node.job.id === blamed;
    // The queue's other wait queues must not keep the alert open once this one has made progress.
    if (!isEarly && waitQueues.some(isBehind))
      for (const timer of waitQueues) timer.isInherited = isBehind(timer);
    return waitQueues.length > 0;
  }

  /** The timer of a schedule that is due again while its run is unfinished. Undefined if this master has none. */
  ofSchedule(name: string): Pick<StallTimer, "stall" | "isInherited"> | undefined {
    return this.#timers.byName.get(scheduleWaitQueue(name).name);
  }

  /** Returns the stall that one task is part of or waits for, for `skein why`. */
  judge(state: State, time: number, job: Job, task: number): WorkStall | undefined {
    const isRetrying = stateOf(job.tasks, task) === taskState.backoff && !isSuspended(job, task);
    if (this.#found.length === 0 || isEnded(job.tasks, task) || isRetrying) return undefined;
    const stallAt = (node: Node) =>
      (node.kind === "group" ? [] : waitQueuesOf(state, node))
        .flatMap(({ name }) => this.#timers.byName.get(name) ?? [])
        .flatMap((timer) => this.#stall(state, timer) ?? [])[0];
    return state.jobs.read(() => {
      const waits = this.#waits(state, time, this.#inactivity.attempts(state), noProgress);
      const [own] = waits.attemptsIn(`attempt ${job.number}/${task}`);
      const isReady = stateOf(job.tasks, task) === taskState.ready;
      const start = own ? waits.attempt(own) : isReady ? waits.ready(job) : waits.job(job);
      const statusOf = (node: Node): NodeStatus<Node> => {
        const status = waits.statusOf(node);
        if (status.is !== "notDue" && stallAt(node)) return { is: "stuck" };
        return status.is === "stuck" ? { is: "moving" } : status;
      };
      const verdict = new WaitGraph({ statusOf, compare: waits.compare }, [start]).verdictOf(start);
      return verdict?.is === "stuck" ? stallAt(verdict.node) : undefined;
    });
  }

  #note(state: State, effect: Effect): void {
    if (state.ledger.holds.size > 0) this.#noteHolds(state, effect);
    if (effect.kind === "cancel") return this.#noteAborted(state.jobs.get(effect.job));
    if (effect.kind !== "outcomes" && effect.kind !== "steps" && effect.kind !== "attempt") return;
    const job = state.jobs.peek(effect.job);
    if (!job) return;
    if (effect.kind === "attempt" && effect.reason === endReasons.retryLater.code)
      this.#deferrals.deferred(job, effect.task);
    if ("stopping" in job && job.stopping?.reason === endReasons.replaced.code)
      this.#finder.noteReplaced(state, job);
    if (effect.kind === "steps") {
      if (!effect.records.some(isProgress)) return;
      this.#collector.note(job, workerOf(job.tasks, effect.task));
      this.#inactivity.noteProgress(job.number, effect.task);
    } else if (effect.kind === "outcomes" && howEnded(effect.block) === "own") {
      this.#collector.note(job, effect.worker);
      this.#deferrals.finished(job);
      this.#interruptions.finished(job);
      const parent = job.spec.childOf;
      if (parent) this.#inactivity.noteProgress(state.jobNumbers.get(parent.job) ?? 0, parent.task);
    } else if (effect.kind === "attempt" && effect.reason === endReasons.suspended.code) {
      // The task may have left its worker by the time its records were durable.
      if (this.#collector.has(job.number)) this.#collector.note(job, effect.worker);
    } else if (this.#suspects.size < suspectsMax) this.#suspects.add(job.number);
  }

  /** Most calls begin and end between two polls. */
  #noteHolds(state: State, effect: Effect): void {
    if (effect.kind === "steps") this.#collector.noteHolds(state, effect.job, effect.task);
    if (effect.kind !== "start") return;
    for (let task = effect.first; task < effect.first + effect.count; task++)
      this.#collector.noteHolds(state, effect.job, task);
  }

  /** Only a running attempt counts, because a job that is asleep or awaits an event is often cancelled on purpose. */
  #noteAborted(job: Job | undefined): void {
    if (job?.stopping && interruptionCodes.has(job.stopping.reason))
      this.#interruptions.stopped(job);
  }

  #poll(state: State, time: number, passedMs: number): void {
    const leaderMs = (this.#leaderMs += passedMs);
    const attempts = this.#inactivity.poll(state, passedMs, this.#collector);
    const recent = this.#collector.take(state);
    const waits = this.#waits(state, time, attempts, recent);
    const inactive = attempts.filter(
      ({ isQueued, inactivity }) =>
        isQueued ||
        Boolean(inactivity?.awaited.length) ||
        inactiveMsOf(inactivity) >= Math.min(leaderMs, suspectAfterMs),
    );
    const own = inactive.filter((one) => this.#needsTimer(one)).map(attemptWaitQueue);
    this.#finder.forgetProgressed(state, recent);
    const waitQueues = [...this.#finder.find(state, inactive, this.#suspects), ...own];
    const poll = { waits, recent, passedMs, leaderMs };
    this.#timers.poll(waitQueues, poll);
    this.#deferrals.poll(poll, this.#usual);
    this.#interruptions.poll(passedMs, this.#usual);
    this.#suspects.clear();
    const found = [...this.#timers.byName.values()].flatMap((one) => this.#stall(state, one) ?? []);
    this.#found = found.toSorted((a, b) => rankOf(a) - rankOf(b) || b.stalledMs - a.stalledMs);
    const visits = attempts.length + waits.visits + visitsPerTimer * this.#timers.byName.size;
    this.#restMs = Math.min(restMaxMs, visits * restMsPerVisit);
  }

  /** The inactivity of an attempt that waits for nothing serves as its timer until there is something to report. */
  #needsTimer({ job, isQueued, inactivity }: Attempt): boolean {
    const mayWait = isQueued || Boolean(job.flow ?? job.gang ?? inactivity?.awaited.length);
    if (mayWait || this.#leaderMs <= startReportedMs) return true;
    const inactiveMs = inactiveMsOf(inactivity);
    return inactiveMs >= earlyMs() && inactiveMs >= this.#usual.allowedMs(job.kind);
  }

  #waits(
    state: State,
    time: number,
    attempts: readonly Attempt[],
    recent: RecentProgress,
  ): WaitsFor {
    return new WaitsFor({ state, time, attempts, recent, unhealthy: this.#ports.unhealthy(state) });
  }

  /** Schedules have a report of their own. */
  #stall(state: State, timer: StallTimer): WorkStall | undefined {
    const { waitQueue, head, verdict, stall, overtaker } = timer;
    if (waitQueue.kind === "schedule" || !(stall.level ?? overtaker)) return undefined;
    const blocked = blockedIn(timer);
    const about = (job: Job, attempt?: Attempt) => {
      const awaited = state.jobs.get(attempt?.inactivity?.awaited[0] ?? 0);
      const usualMs = this.#usual.of(job.kind);
      return {
        waitQueue: waitQueue.kind,
        blocked,
        waiting: head.size,
        job,
        attempt,
        awaited,
        usualMs,
      };
    };
    if (!stall.level || !verdict || verdict.node.kind === "group") {
      const stalledMs = timer.overtakenMs;
      return overtaker && { ...about(overtaker.job), level: "warn", cause: "overtaken", stalledMs };
    }
    const { node, is } = verdict;
    const attempt = node.kind === "attempt" ? node.attempt : undefined;
    const pausedLimit = node.kind === "limit" ? splitBucketId(node.bucket).limit : undefined;
    const unstarted = (pausedLimit ?? pauseOf(state, node.job)) ? "pause" : "unstarted";
    const own = attempt ? "attempt" : is === "retrying" ? "backoff" : unstarted;
    return {
      ...about(node.job, attempt),
      level: blocked ? stall.level : "warn",
      cause: is === "cycle" ? "deadlock" : own,
      pausedLimit,
      stalledMs: stall.ms,
      isWithinTimeout: stall.ms < stall.timeoutMs,
    };
  }
}

function blockedIn({ waitQueue, head: { node } }: StallTimer): Job | undefined {
  const isAwaiting = node.kind === "attempt" && Boolean(node.attempt.inactivity?.awaited.length);
  const isAlone = waitQueue.kind === "schedule" || (waitQueue.kind === "attempt" && !isAwaiting);
  return isAlone ? undefined : node.job;
}

function rankOf({ level, blocked, cause }: WorkStall): number {
  if (level === "bad") return 0;
  return !blocked ? 3 : cause === "overtaken" ? 2 : 1;
}

// Applies the rule of progress: a line of waiting work is stalled if neither it nor anything that it waits for advances
// (X29). The rule asks for no cause, so it also finds the stalls that no diagnosis knows. It only reports.
//
// Owns: the stalls of the latest look. Only the leader looks.
// Does not own: what a line is (lines.ts), what an advance is (advances.ts), or the limits (line-clocks.ts).

import { isEnded, stateOf, workerOf } from "../../../core/columns.ts";
import type { Effect } from "../../../core/effect.ts";
import { howEnded } from "../../../core/jobs/own-ends.ts";
import { pauseOf } from "../../../core/rates/key-pauses.ts";
import type { Job, State } from "../../../core/state.ts";
import { isSuspended } from "../../../core/steps/steps.ts";
import type { Clock } from "../../../lib/clock.ts";
import { restTickMs } from "../../../lib/deadline.ts";
import { endReasons, taskState } from "../../../protocol/model.ts";
import { Advances, isAdvance, nothingAdvanced, type Advanced } from "./advances.ts";
import { CutOffs, type CutOff } from "./cut-offs.ts";
import { Deferrals, type Deferring } from "./deferrals.ts";
import {
  discoveryMs,
  earlyMs,
  LineClocks,
  type LineClock,
  type StallLevel,
} from "./line-clocks.ts";
import { attemptLine, LineFinder, linesOf, scheduleLine, type Line } from "./lines.ts";
import {
  Silences,
  silentMsOf,
  startReportedMs,
  type Attempt,
  type AttemptSignals,
} from "./silences.ts";
import { UsualDurations, type RecallDuration } from "./usual-durations.ts";
import { WaitGraph, type NodeStatus } from "./wait-graph.ts";
import { WaitsFor, type Node } from "./waits-for.ts";

export interface ProgressPorts extends AttemptSignals {
  readonly clock: Pick<Clock, "now">;
  readonly recallDuration: RecallDuration;
  /** Workers that cannot start anything: worker number → reason. */
  readonly ailing: (state: State) => ReadonlyMap<number, string>;
}

export interface WorkStall {
  readonly level: StallLevel;
  readonly line: Line["kind"];
  /** For how long the line has not advanced. */
  readonly stalledMs: number;
  /** The front of the line, and the number of its tasks. Undefined for an attempt with nothing behind it. */
  readonly blocked: Job | undefined;
  readonly waiting: number;
  readonly cause: "attempt" | "deadlock" | "backoff" | "pause" | "unstarted" | "overtaken";
  /** The job in the way, with its oldest attempt in the way if it has one. */
  readonly job: Job;
  readonly attempt: Attempt | undefined;
  /** The first job that the attempt is waiting for. */
  readonly awaited: Job | undefined;
  readonly usualMs: number | null;
  /** The work in the way has declared a timeout that is longer than the stall. */
  readonly isWithinTimeout?: boolean;
}

/** A look that is later than this follows a sleep or a standstill of this master, which is no attempt's fault. */
const gapMs = 5_000;
/** The pause after a look grows with the attempts and jobs that it has visited, so a huge cluster is checked less often. */
const restMsPerVisit = 0.1;
const visitsPerClock = 5;
const restMaxMs = 10_000;
/** Most attempts end or advance sooner, and so cost no search for the lines behind them. */
const suspectAfterMs = 2_000;
const suspectsMax = 1_000;
const cutOffCodes = new Set<number>([
  endReasons.replaced.code,
  endReasons.cancelled.code,
  endReasons.parentEnded.code,
]);

export class ProgressWatch {
  readonly #ports: ProgressPorts;
  readonly #silences: Silences;
  readonly #usual: UsualDurations;
  readonly #clocks: LineClocks;
  readonly #suspects = new Set<number>();
  readonly #deferrals = new Deferrals();
  readonly #cutOffs = new CutOffs();
  #finder = new LineFinder();
  #advances = new Advances();
  #found: readonly WorkStall[] = [];
  #term = 0;
  #tickedAt = 0;
  #passedMs = 0;
  #ledMs = 0;
  #restMs = 0;

  constructor(ports: ProgressPorts) {
    this.#ports = ports;
    this.#silences = new Silences(ports);
    this.#usual = new UsualDurations(ports.recallDuration);
    this.#clocks = new LineClocks(this.#usual);
  }

  /** Pages come first, then the other stalls that block work, and among equals the longest. */
  get found(): readonly WorkStall[] {
    return this.#found;
  }

  get deferring(): readonly Deferring[] {
    return this.#deferrals.found;
  }

  get cutOffs(): readonly CutOff[] {
    return this.#cutOffs.found;
  }

  /** Whether nothing is being timed, so that no stall can begin until the state changes. */
  get isIdle(): boolean {
    if (this.#term === 0) return true;
    const parts = [this.#silences, this.#finder, this.#deferrals, this.#cutOffs];
    const isCurrent = this.#passedMs === 0 && this.#ledMs > discoveryMs;
    return isCurrent && this.#clocks.byName.size === 0 && parts.every(({ isIdle }) => isIdle);
  }

  performed(state: State, effects: readonly Effect[]): void {
    for (const effect of effects) {
      this.#usual.performed(state, effect);
      if (this.#term !== 0) this.#note(state, effect);
    }
  }

  /** Notes an advance that no effect shows. */
  advanced(job: number, task: number): void {
    this.#silences.advanced(job, task);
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
      for (const one of [this.#silences, this.#clocks.byName, this.#suspects, this.#deferrals])
        one.clear();
      this.#cutOffs.clear();
      [this.#term, this.#found] = [term, []];
      [this.#finder, this.#advances] = [new LineFinder(), new Advances()];
      this.#passedMs = this.#restMs = this.#ledMs = 0;
    } else if (canCommit && passedMs <= gapMs) this.#passedMs += passedMs;
    if (term === 0 || this.#passedMs < this.#restMs) return;
    state.jobs.read(() => this.#look(state, time, this.#passedMs));
    this.#passedMs = 0;
  }

  /** Whether a line that an earlier leader may have reported, blaming this job, has still not advanced. */
  isUndecided(queue: string, blamed: string): boolean {
    if (this.#term === 0) return true;
    // At first, attempts that were sent ahead cannot be told from those that run.
    const isEarly = this.#ledMs <= startReportedMs;
    const waitingIn = (clock: LineClock) => (isEarly ? clock.front.node.job : blockedIn(clock));
    const lines = [...this.#clocks.byName.values()].filter(
      (clock) => clock.isInherited && waitingIn(clock)?.spec.queue === queue,
    );
    const isBehind = ({ verdict }: LineClock) =>
      verdict?.node.kind !== "group" && verdict?.node.job.id === blamed;
    // The other lines of the queue must not keep the alert open once this one has advanced.
    if (!isEarly && lines.some(isBehind))
      for (const clock of lines) clock.isInherited = isBehind(clock);
    return lines.length > 0;
  }

  /** The clock of the times that wait for a schedule's run. Undefined if this master has none. */
  ofSchedule(name: string): Pick<LineClock, "still" | "isInherited"> | undefined {
    return this.#clocks.byName.get(scheduleLine(name).name);
  }

  /** Returns the stall that one task is part of or waits for, for `skein why`. */
  judge(state: State, time: number, job: Job, task: number): WorkStall | undefined {
    const isRetrying = stateOf(job.tasks, task) === taskState.backoff && !isSuspended(job, task);
    if (this.#found.length === 0 || isEnded(job.tasks, task) || isRetrying) return undefined;
    const stallAt = (node: Node) =>
      (node.kind === "group" ? [] : linesOf(state, node))
        .flatMap(({ name }) => this.#clocks.byName.get(name) ?? [])
        .flatMap((clock) => this.#stall(state, clock) ?? [])[0];
    return state.jobs.read(() => {
      const waits = this.#waits(state, time, this.#silences.attempts(state), nothingAdvanced);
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
    if (effect.kind === "cancel") return this.#noteAborted(state.jobs.get(effect.job));
    if (effect.kind !== "outcomes" && effect.kind !== "steps" && effect.kind !== "attempt") return;
    const job = state.jobs.peek(effect.job);
    if (!job) return;
    if (effect.kind === "attempt" && effect.reason === endReasons.retryLater.code)
      this.#deferrals.deferred(job, effect.task);
    if ("stopping" in job && job.stopping?.reason === endReasons.replaced.code)
      this.#finder.noteReplaced(state, job);
    if (effect.kind === "steps") {
      if (!effect.records.some(isAdvance)) return;
      this.#advances.note(job, workerOf(job.tasks, effect.task));
      this.#silences.advanced(job.number, effect.task);
    } else if (effect.kind === "outcomes" && howEnded(effect.block) === "own") {
      this.#advances.note(job, effect.worker);
      this.#deferrals.finished(job);
      this.#cutOffs.finished(job);
      const parent = job.spec.childOf;
      if (parent) this.#silences.advanced(state.jobNumbers.get(parent.job) ?? 0, parent.task);
    } else if (effect.kind === "attempt" && effect.reason === endReasons.suspended.code) {
      // The task may have left its worker by the time its records were durable.
      if (this.#advances.has(job.number)) this.#advances.note(job, effect.worker);
    } else if (this.#suspects.size < suspectsMax) this.#suspects.add(job.number);
  }

  /** Only a running attempt counts, because a job that is asleep or awaits an event is often cancelled on purpose. */
  #noteAborted(job: Job | undefined): void {
    if (job?.stopping && cutOffCodes.has(job.stopping.reason)) this.#cutOffs.stopped(job);
  }

  #look(state: State, time: number, passedMs: number): void {
    const ledMs = (this.#ledMs += passedMs);
    const attempts = this.#silences.look(state, passedMs, this.#advances);
    const advanced = this.#advances.take(state);
    const waits = this.#waits(state, time, attempts, advanced);
    const silent = attempts.filter(
      ({ isQueued, silence }) =>
        isQueued ||
        Boolean(silence?.awaited.length) ||
        silentMsOf(silence) >= Math.min(ledMs, suspectAfterMs),
    );
    const own = silent.filter((one) => this.#needsClock(one)).map(attemptLine);
    this.#finder.forgetAdvanced(state, advanced);
    const lines = [...this.#finder.find(state, silent, this.#suspects), ...own];
    const look = { waits, advanced, passedMs, ledMs };
    this.#clocks.look(lines, look);
    this.#deferrals.look(look, this.#usual);
    this.#cutOffs.look(passedMs, this.#usual);
    this.#suspects.clear();
    const found = [...this.#clocks.byName.values()].flatMap((one) => this.#stall(state, one) ?? []);
    this.#found = found.toSorted((a, b) => rankOf(a) - rankOf(b) || b.stalledMs - a.stalledMs);
    const visits = attempts.length + waits.visits + visitsPerClock * this.#clocks.byName.size;
    this.#restMs = Math.min(restMaxMs, visits * restMsPerVisit);
  }

  /** The silence of an attempt that waits for nothing serves as its clock until there is something to report. */
  #needsClock({ job, isQueued, silence }: Attempt): boolean {
    const mayWait = isQueued || Boolean(job.flow ?? job.gang ?? silence?.awaited.length);
    if (mayWait || this.#ledMs <= startReportedMs) return true;
    const silentMs = silentMsOf(silence);
    return silentMs >= earlyMs() && silentMs >= this.#usual.allowedMs(job.kind);
  }

  #waits(state: State, time: number, attempts: readonly Attempt[], advanced: Advanced): WaitsFor {
    return new WaitsFor({ state, time, attempts, advanced, ailing: this.#ports.ailing(state) });
  }

  /** Schedules have a report of their own. */
  #stall(state: State, clock: LineClock): WorkStall | undefined {
    const { line, front, verdict, still, overtaker } = clock;
    if (line.kind === "schedule" || !(still.level ?? overtaker)) return undefined;
    const blocked = blockedIn(clock);
    const about = (job: Job, attempt?: Attempt) => {
      const awaited = state.jobs.get(attempt?.silence?.awaited[0] ?? 0);
      const usualMs = this.#usual.of(job.kind);
      return { line: line.kind, blocked, waiting: front.size, job, attempt, awaited, usualMs };
    };
    if (!still.level || !verdict || verdict.node.kind === "group") {
      const stalledMs = clock.overtakenMs;
      return overtaker && { ...about(overtaker.job), level: "warn", cause: "overtaken", stalledMs };
    }
    const { node, is } = verdict;
    const attempt = node.kind === "attempt" ? node.attempt : undefined;
    const unstarted = pauseOf(state, node.job) ? "pause" : "unstarted";
    const own = attempt ? "attempt" : is === "retrying" ? "backoff" : unstarted;
    return {
      ...about(node.job, attempt),
      level: blocked ? still.level : "warn",
      cause: is === "cycle" ? "deadlock" : own,
      stalledMs: still.ms,
      isWithinTimeout: still.ms < still.timeoutMs,
    };
  }
}

function blockedIn({ line, front: { node } }: LineClock): Job | undefined {
  const isAwaiting = node.kind === "attempt" && Boolean(node.attempt.silence?.awaited.length);
  const isAlone = line.kind === "schedule" || (line.kind === "attempt" && !isAwaiting);
  return isAlone ? undefined : node.job;
}

function rankOf({ level, blocked, cause }: WorkStall): number {
  if (level === "bad") return 0;
  return !blocked ? 3 : cause === "overtaken" ? 2 : 1;
}

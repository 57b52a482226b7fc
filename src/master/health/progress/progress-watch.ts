// Applies the rule of progress: work is stalled if it is due, and neither it nor anything that it waits for has made
// progress for a minute and for several times its usual duration (X29). The rule asks for no cause, so it also finds
// the stalls that no diagnosis knows. It only reports.
//
// Owns: the stalls of the latest look. Only the leader looks.
//
// - A look starts from the attempts, and from the first job of each line. It never walks along a line, so waiting jobs
//   cost nothing. That reaches every cycle, because the core refuses those that need neither of the two (F14).
// - A stall with no attempt to blame has no silence to go by. It counts once every look has found it for long enough.

import { policyOf } from "../../../core/apps/policy.ts";
import type { Effect } from "../../../core/effect.ts";
import { frontOf, jobsIn } from "../../../core/job-line.ts";
import { lineOf } from "../../../core/settling/held-keys.ts";
import { jobsAbove } from "../../../core/settling/settled.ts";
import { stateOf } from "../../../core/columns.ts";
import type { Job, State } from "../../../core/state.ts";
import type { Clock } from "../../../lib/clock.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { taskState } from "../../../protocol/model.ts";
import { drillQueue } from "../../../protocol/model/drills.ts";
import { Silences, type Attempt, type AttemptNews } from "./silences.ts";
import { UsualDurations, type RecallDuration } from "./usual-durations.ts";
import { stalledIn, type Cause } from "./wait-graph.ts";
import { WaitsFor, type Node } from "./waits-for.ts";

export interface ProgressPorts extends AttemptNews {
  readonly clock: Pick<Clock, "now">;
  readonly recallDuration: RecallDuration;
  /** Workers that cannot start anything: worker number → reason. */
  readonly ailing: (state: State) => ReadonlyMap<number, string>;
}

export interface Stall {
  /** The job to blame, with its oldest attempt in the way if it has one. */
  readonly job: Job;
  readonly attempt: Attempt | undefined;
  readonly isDeadlock: boolean;
  readonly silentMs: number;
  readonly usualMs: number | null;
  /** Work that waits for it. Undefined for an attempt with nothing behind it. */
  readonly blocked: Job | undefined;
}

/** A look that is later than this follows a sleep or a standstill of this master, which is no attempt's fault. */
const gapMs = 5_000;
/** A look that has visited this many nodes skips the next one, so that a huge cluster spends little time on looks. */
const visitsPerSecond = 10_000;
const restMaxMs = 10_000;
/** A class that has had an assignment this recently needs no look. */
const servedMs = 3_000;
/** The first job behind a key may be delayed, so a few are tried. */
const followersMax = 100;
/** A replaced attempt starts over, so this many attempts in a row each get the full time. */
const attemptsMax = 3;

export class ProgressWatch {
  readonly #ports: ProgressPorts;
  readonly #silences: Silences;
  readonly #usual: UsualDurations;
  #stalls: readonly Stall[] = [];
  /** By job: for how long it has been stalled with no attempt to blame. */
  #idle = new Map<number, { readonly ms: number; readonly attempts: number }>();
  #term = 0;
  #tickedAt = 0;
  #passedMs = 0;
  #restMs = 0;

  constructor(ports: ProgressPorts) {
    this.#ports = ports;
    this.#silences = new Silences(ports);
    this.#usual = new UsualDurations(ports.recallDuration);
  }

  /** Those that block other work come first. */
  get stalls(): readonly Stall[] {
    return this.#stalls;
  }

  performed(state: State, effects: readonly Effect[]): void {
    for (const effect of effects) {
      this.#usual.performed(state, effect);
      if (effect.kind !== "outcomes" || this.#silences.isEmpty) continue;
      const parent = state.jobs.peek(effect.job)?.spec.childOf;
      if (parent) this.#silences.progressed(state.jobNumbers.get(parent.job) ?? 0, parent.task);
    }
  }

  /** Call this once per second. `term` is 0 on a standby. No time counts while the leader cannot commit. */
  tick(
    state: State,
    time: number,
    { term, canCommit }: { term: number; canCommit: boolean },
  ): void {
    const now = this.#ports.clock.now();
    const passedMs = now - this.#tickedAt;
    this.#tickedAt = now;
    if (term !== this.#term) {
      this.#silences.clear();
      [this.#term, this.#stalls, this.#idle] = [term, [], new Map()];
      this.#passedMs = this.#restMs = 0;
    } else if (canCommit && passedMs <= gapMs) this.#passedMs += passedMs;
    if (term === 0 || this.#passedMs < this.#restMs) return;
    state.jobs.read(() => this.#look(state, time, this.#passedMs));
    this.#passedMs = 0;
  }

  /** Whether this leader is still giving the attempt its time, and has seen no progress from it. */
  isUndecided(state: State, job: Job, task: number): boolean {
    const silence = this.#silences.of(job.number, task);
    if (stateOf(job.tasks, task) !== taskState.assigned || silence?.hasProgressed) return false;
    return !silence || !this.#isOverdue(state, { job, silence });
  }

  /** Judges one task now, for `skein why`. */
  stallOf(state: State, time: number, job: Job, task: number): Stall | undefined {
    if (this.#term === 0 || stateOf(job.tasks, task) >= taskState.succeeded) return undefined;
    return state.jobs.read(() => {
      const attempts = this.#silences.attempts(state);
      const graph = this.#graph(state, time, attempts);
      const own = attempts.find((one) => one.job.number === job.number && one.task === task);
      const isReady = stateOf(job.tasks, task) === taskState.ready;
      const start = own ? graph.attempt(own) : isReady ? graph.ready(job) : graph.job(job);
      const cause = stalledIn(graph, [start]).get(start);
      return cause && this.#stall(start, cause);
    });
  }

  #look(state: State, time: number, passedMs: number): void {
    const attempts = this.#silences.look(state, passedMs);
    const graph = this.#graph(state, time, attempts);
    const overdue = attempts.filter((one) => !one.isQueued && this.#isOverdue(state, one));
    const queued = overdue.length > 0 ? attempts.filter(({ isQueued }) => isQueued) : [];
    const suspected = [...this.#idle.keys()].flatMap((number) => state.jobs.get(number) ?? []);
    const starts = new Set([
      ...frontsOf(state, time).map((job) => graph.ready(job)),
      ...[...overdue, ...queued].map((one) => graph.attempt(one)),
      ...[...new Set(overdue.map(({ job }) => job))].flatMap((job) => behind(state, graph, job)),
      ...suspected.map((job) => graph.job(job)),
    ]);
    const causes = stalledIn(graph, starts);
    this.#countIdle(causes.values(), passedMs);
    const stalls = [...starts].flatMap((start) => {
      const cause = causes.get(start);
      return cause ? [{ start, cause }] : [];
    });
    this.#stalls = stalls
      .toSorted((a, b) => graph.compare(a.cause.node, b.cause.node))
      .flatMap(({ start, cause }) => this.#stall(start, cause) ?? [])
      .toSorted((a, b) => Number(!a.blocked) - Number(!b.blocked));
    const seconds = Math.floor((attempts.length + graph.visits) / visitsPerSecond);
    this.#restMs = Math.min(restMaxMs, seconds * 1_500);
  }

  #graph(state: State, time: number, attempts: readonly Attempt[]): WaitsFor {
    const isOverdue = (attempt: Attempt) => this.#isOverdue(state, attempt);
    return new WaitsFor({ state, time, attempts, isOverdue, ailing: this.#ports.ailing(state) });
  }

  #isOverdue(state: State, { job, silence }: Pick<Attempt, "job" | "silence">): boolean {
    // Asking a little early gives the archive time to supply a history.
    if (!silence || silence.ms < pastLimits.stallMs / 2) return false;
    if (silence.ms < this.#allowedMs(job) * Math.min(silence.attempts, attemptsMax)) return false;
    // The worker starts the timeout a little later, and needs time to enforce it.
    const { runMs } = policyOf(state, job.spec).timeouts;
    return runMs === 0 || silence.attemptMs >= runMs + pastLimits.stallMs;
  }

  #allowedMs(job: Job): number {
    const usualMs = this.#usual.of(job);
    if (usualMs === null) return pastLimits.stallUnknownMs;
    return Math.max(pastLimits.stallMs, pastLimits.stallFactor * usualMs);
  }

  #countIdle(causes: Iterable<Cause<Node>>, passedMs: number): void {
    const before = this.#idle;
    this.#idle = new Map();
    for (const { node } of causes) {
      if (node.kind !== "job" && node.kind !== "ready") continue;
      const { number, attempts } = node.job;
      const known = before.get(number);
      const ms = known?.attempts === attempts ? known.ms + passedMs : 0;
      this.#idle.set(number, { ms, attempts });
    }
  }

  #stall(start: Node, { node, isCycle }: Cause<Node>): Stall | undefined {
    if (node.kind === "group" || start.kind === "group") return undefined;
    const { job } = node;
    const attempt = node.kind === "attempt" ? node.attempt : undefined;
    const silentMs = (attempt ? attempt.silence : this.#idle.get(job.number))?.ms ?? 0;
    if (!attempt && (silentMs < pastLimits.stallMs / 2 || silentMs < this.#allowedMs(job)))
      return undefined;
    const isAlone = start.kind === "attempt" && !isWaiting(start.attempt);
    const blocked = isAlone ? undefined : start.job;
    return { job, attempt, isDeadlock: isCycle, silentMs, usualMs: this.#usual.of(job), blocked };
  }
}

function isWaiting({ isQueued, silence }: Attempt): boolean {
  return isQueued || (silence?.awaited.length ?? 0) > 0;
}

/** The next job of each class that has had to wait. */
function frontsOf({ classes }: State, time: number): Job[] {
  return [...classes.values()].flatMap((own) => {
    const job = time - own.headSince >= servedMs && (frontOf(own.open) ?? frontOf(own));
    return job && !job.spec.serves && own.queue !== drillQueue ? [job] : [];
  });
}

/** The first of the work that waits for this job or one above it: its parent, dependents, and jobs with its key. */
function behind(state: State, graph: WaitsFor, job: Job): Node[] {
  const above = jobsAbove(state, job.spec);
  const parent = job.spec.childOf && above[0]?.ended === "" ? [graph.job(above[0])] : [];
  const followers = [job, ...above].flatMap((one) => {
    const { concurrency } = one.spec;
    const lines = concurrency ? (state.keyLines.get(concurrency.key)?.values() ?? []) : [];
    const ready = [...lines].flatMap((line) => frontOf(line) ?? []);
    const held = lineOf(state, one);
    const blocked = held ? [...jobsIn(held, followersMax)] : [];
    for (const number of one.dependents) {
      const dependent = state.jobs.get(number);
      if (dependent && blocked.push(dependent) >= 2 * followersMax) break;
    }
    return [
      ...ready.map((other) => graph.ready(other)),
      ...blocked
        .filter((other) => other !== one && isBlocked(other))
        .map((other) => graph.job(other)),
    ];
  });
  return [...parent, ...followers];
}

function isBlocked({ tasks }: Job): boolean {
  return (tasks.counts[taskState.waiting] ?? 0) > 0;
}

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
import { lineOf } from "../../../core/settling/ordered-keys.ts";
import { jobAbove, jobsAbove } from "../../../core/settling/settled.ts";
import { isEnded, stateOf } from "../../../core/columns.ts";
import type { Job, State } from "../../../core/state.ts";
import { isSuspended } from "../../../core/steps/steps.ts";
import type { Clock } from "../../../lib/clock.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { taskState } from "../../../protocol/model.ts";
import { drillQueue } from "../../../protocol/model/drills.ts";
import { firstFew, Silences, silentMsOf, type Attempt, type AttemptSignals } from "./silences.ts";
import { UsualDurations, type RecallDuration } from "./usual-durations.ts";
import { stalledIn, type Cause } from "./wait-graph.ts";
import { servedMs, WaitsFor, type Node } from "./waits-for.ts";

export interface ProgressPorts extends AttemptSignals {
  readonly clock: Pick<Clock, "now">;
  readonly recallDuration: RecallDuration;
  /** Workers that cannot start anything: worker number → reason. */
  readonly ailing: (state: State) => ReadonlyMap<number, string>;
}

export interface WorkStall {
  /** The job to blame, with its oldest attempt in the way if it has one. */
  readonly job: Job;
  readonly attempt: Attempt | undefined;
  readonly isDeadlock: boolean;
  /** The first job that the attempt is waiting for. */
  readonly awaited: Job | undefined;
  readonly silentMs: number;
  readonly usualMs: number | null;
  /** Work that waits for it. Undefined for an attempt with nothing behind it. */
  readonly blocked: Job | undefined;
}

/** A look that is later than this follows a sleep or a standstill of this master, which is no attempt's fault. */
const gapMs = 5_000;
/** The pause after a look grows with the attempts and jobs that it has visited, so a huge cluster is checked less often. */
const restMsPerVisit = 0.1;
const restMaxMs = 10_000;

export class ProgressWatch {
  readonly #ports: ProgressPorts;
  readonly #silences: Silences;
  readonly #usual: UsualDurations;
  #found: readonly WorkStall[] = [];
  /** By job: for how long it has been stalled with no attempt to blame. */
  #stuckFor = new Map<number, { readonly ms: number; readonly attempts: number }>();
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
  get found(): readonly WorkStall[] {
    return this.#found;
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
      [this.#term, this.#found, this.#stuckFor] = [term, [], new Map()];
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
  judge(state: State, time: number, job: Job, task: number): WorkStall | undefined {
    const isRetrying = stateOf(job.tasks, task) === taskState.backoff && !isSuspended(job, task);
    if (this.#term === 0 || isEnded(job.tasks, task) || isRetrying) return undefined;
    return state.jobs.read(() => {
      const attempts = this.#silences.attempts(state);
      const graph = this.#graph(state, time, attempts);
      const own = attempts.find((one) => one.job.number === job.number && one.task === task);
      const isReady = stateOf(job.tasks, task) === taskState.ready;
      const start = own ? graph.attempt(own) : isReady ? graph.ready(job) : graph.job(job);
      const cause = stalledIn(graph, [start]).get(start);
      return cause && this.#stall(state, start, cause);
    });
  }

  #look(state: State, time: number, passedMs: number): void {
    const attempts = this.#silences.look(state, passedMs);
    const graph = this.#graph(state, time, attempts);
    const overdue = attempts.filter((one) => !one.isQueued && this.#isOverdue(state, one));
    const queued = overdue.length > 0 ? attempts.filter(({ isQueued }) => isQueued) : [];
    const suspected = [...this.#stuckFor.keys()].flatMap((number) => state.jobs.get(number) ?? []);
    const starts = new Set([
      ...[...overdue, ...queued].map((one) => graph.attempt(one)),
      ...waitersOf(state, graph, new Set(overdue.map(({ job }) => job))),
      // A cancellation also counts as serving a class, so all classes are checked while an attempt is overdue.
      ...frontsOf(state, overdue.length > 0 ? Infinity : time).map((job) => graph.ready(job)),
      ...suspected.map((job) => graph.job(job)),
    ]);
    const causes = stalledIn(graph, starts);
    this.#countStuck(causes.values(), passedMs);
    const stalls = [...starts].flatMap((start) => {
      const cause = causes.get(start);
      return cause ? [{ start, cause }] : [];
    });
    this.#found = stalls
      .toSorted((a, b) => graph.compare(a.cause.node, b.cause.node))
      .flatMap(({ start, cause }) => this.#stall(state, start, cause) ?? [])
      .toSorted((a, b) => Number(!a.blocked) - Number(!b.blocked));
    this.#restMs = Math.min(restMaxMs, (attempts.length + graph.visits) * restMsPerVisit);
  }

  #graph(state: State, time: number, attempts: readonly Attempt[]): WaitsFor {
    const isOverdue = (attempt: Attempt) => this.#isOverdue(state, attempt);
    return new WaitsFor({ state, time, attempts, isOverdue, ailing: this.#ports.ailing(state) });
  }

  #isOverdue(state: State, { job, silence }: Pick<Attempt, "job" | "silence">): boolean {
    const silentMs = silentMsOf(silence);
    // Asking a little early gives the archive time to supply a history.
    if (!silence || silentMs < pastLimits.stallMs / 2) return false;
    if (silentMs < this.#allowedMs(job)) return false;
    // The worker starts the timeout a little later, and needs time to enforce it.
    const { runMs } = policyOf(state, job.spec).timeouts;
    return runMs === 0 || silence.attemptMs >= runMs + pastLimits.stallMs;
  }

  #allowedMs(job: Job): number {
    const usualMs = this.#usual.of(job);
    if (usualMs === null) return pastLimits.stallUnknownMs;
    return Math.max(pastLimits.stallMs, pastLimits.stallFactor * usualMs);
  }

  #countStuck(causes: Iterable<Cause<Node>>, passedMs: number): void {
    const before = this.#stuckFor;
    this.#stuckFor = new Map();
    for (const { node } of causes) {
      if (node.kind !== "job" && node.kind !== "ready") continue;
      const { number, attempts } = node.job;
      const known = before.get(number);
      const ms = known?.attempts === attempts ? known.ms + passedMs : 0;
      this.#stuckFor.set(number, { ms, attempts });
    }
  }

  #stall(state: State, start: Node, { node, isCycle }: Cause<Node>): WorkStall | undefined {
    if (node.kind === "group" || start.kind === "group") return undefined;
    const { job } = node;
    const attempt = node.kind === "attempt" ? node.attempt : undefined;
    const silentMs = attempt
      ? silentMsOf(attempt.silence)
      : (this.#stuckFor.get(job.number)?.ms ?? 0);
    if (!attempt && (silentMs < pastLimits.stallMs / 2 || silentMs < this.#allowedMs(job)))
      return undefined;
    const isAlone = start.kind === "attempt" && !isWaiting(start.attempt);
    const blocked = isAlone ? undefined : start.job;
    const awaited = state.jobs.get(attempt?.silence?.awaited[0] ?? 0);
    const usualMs = this.#usual.of(job);
    return { job, attempt, isDeadlock: isCycle, awaited, silentMs, usualMs, blocked };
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

/** The first of the work that waits for these jobs or those above them: parents, dependents, and jobs with their keys. */
function waitersOf(state: State, graph: WaitsFor, jobs: ReadonlySet<Job>): Node[] {
  const parents = [...jobs].flatMap(({ spec }) => (spec.childOf && jobAbove(state, spec)) ?? []);
  const withAbove = new Set([...jobs].flatMap((job) => [job, ...jobsAbove(state, job.spec)]));
  const followers = [...withAbove].flatMap((job) => {
    const { concurrency } = job.spec;
    const lines = concurrency ? (state.keyLines.get(concurrency.key)?.values() ?? []) : [];
    const ready = [...lines].flatMap((line) => frontOf(line) ?? []);
    // The first job behind it may be delayed, so several are tried.
    const keyLine = lineOf(state, job);
    const dependents = firstFew(job.dependents).flatMap((number) => state.jobs.get(number) ?? []);
    const blocked = [...firstFew(keyLine ? jobsIn(keyLine) : []), ...dependents].filter(
      (other) => other !== job && (other.tasks.counts[taskState.waiting] ?? 0) > 0,
    );
    return [...ready.map((one) => graph.ready(one)), ...blocked.map((one) => graph.job(one))];
  });
  return [
    ...parents.filter(({ ended }) => ended === "").map((one) => graph.job(one)),
    ...followers,
  ];
}

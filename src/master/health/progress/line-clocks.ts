// Measures for how long each line has not advanced, and decides when that is a warning and when it is a page (X29).
//
// - Only an advance resets a clock. It is paused while its line is empty or not due, so that it survives a restart of
//   the workers, or a moment in which every job is in a backoff.
// - A new clock starts at the shortest silence in its way, because the line cannot have advanced since.
// - The limits are the most generous of all the work that has been in the way since the last advance. Otherwise, a slow
//   job that is cancelled would leave its time to a quick one. A level that has been reached lasts until an advance,
//   or until the queue's bound is raised.

import { policyOf } from "../../../core/apps/policy.ts";
import { sinceOf } from "../../../core/columns.ts";
import { placesOf } from "../../../core/hosted/places.ts";
import { stallAfterMs } from "../../../core/jobs/queue.ts";
import type { Job, Kind } from "../../../core/state.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { taskGroup, type Advanced } from "./advances.ts";
import type { Front, Line } from "./lines.ts";
import { hasSettled, silentMsOf, type Attempt } from "./silences.ts";
import type { UsualDurations } from "./usual-durations.ts";
import { WaitGraph, type Verdict } from "./wait-graph.ts";
import type { Node, WaitsFor, WorkNode } from "./waits-for.ts";

export type StallLevel = "warn" | "bad";

/** What has happened since a line last advanced. */
interface Standstill {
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

export interface LineClock {
  line: Line;
  /** As of the latest look at which anything waited. */
  front: Front;
  /** Undefined unless the clock ran at the latest look. */
  verdict: Verdict<Node> | undefined;
  still: Standstill;
  /** For how long the clock has been paused. */
  pausedMs: number;
  /** For how long only higher priorities have been served, and one of their attempts once that is a warning. */
  overtakenMs: number;
  overtaker: Attempt | undefined;
  /** It dates from the election, and has not advanced since. */
  isInherited: boolean;
  /** The bound of the front's queue at the latest look. */
  bound?: { readonly queue: string; readonly ms: number };
}

export interface Look {
  readonly waits: WaitsFor;
  readonly advanced: Advanced;
  readonly passedMs: number;
  /** The time that has counted since the election. */
  readonly ledMs: number;
}

/** The limits are worked out from this time on, which gives the archive time to supply a history. */
export const earlyMs = (): number => pastLimits.stallMs / 2;
/** A new leader has found the existing lines by then. */
export const discoveryMs = 15_000;

export class LineClocks {
  readonly #usual: UsualDurations;
  readonly byName = new Map<string, LineClock>();

  constructor(usual: UsualDurations) {
    this.#usual = usual;
  }

  look(lines: Iterable<Line>, look: Look): void {
    const found = new Map<string, Line>();
    for (const line of lines) found.set(line.name, line);
    const known = [...this.byName.values()].flatMap(({ line }) =>
      found.has(line.name) ? [] : line,
    );
    const all = [...found.values(), ...known].map((line) => ({
      line,
      front: line.front(look.waits),
    }));
    const way = new InTheWay(
      look.waits,
      all.flatMap(({ front }) => front?.node ?? []),
      this.#usual,
    );
    for (const { line, front } of all) {
      const clock = this.byName.get(line.name) ?? (front && newClock(line, front, way, look));
      if (!clock) continue;
      this.#run(Object.assign(clock, { line }), front, way, look);
      // A schedule's times still wait between a run that has timed out and the next.
      const isNeeded =
        front || (line.kind === "schedule" && found.has(line.name))
          ? found.has(line.name) || clock.still.ms > 0
          : line.kind !== "attempt" && clock.still.ms > 0 && clock.pausedMs < pastLimits.stallMs;
      if (isNeeded) this.byName.set(line.name, clock);
      else this.byName.delete(line.name);
    }
  }

  #run(clock: LineClock, front: Front | undefined, way: InTheWay, look: Look): void {
    const verdict = front && way.graph.verdictOf(front.node);
    const isRunning = isDue(clock.line, verdict);
    const isAdvance = verdict?.is === "moving" || hasOwnAdvance(clock, isRunning, look);
    clock.front = front ?? clock.front;
    heedBound(clock, look);
    clock.verdict = isRunning && !isAdvance ? verdict : undefined;
    clock.pausedMs = isRunning ? 0 : clock.pausedMs + look.passedMs;
    if (isAdvance || clock.pausedMs >= pastLimits.stallMs) clock.isInherited = false;
    if (isAdvance) clock.still = standstill(0);
    else if (isRunning) {
      clock.still.ms += look.passedMs;
      if (verdict?.is === "notDue") clock.still.lacksBaseline = true;
      const { node } = clock.front;
      // The line of an attempt is never older than its own silence.
      if (isStarted(node))
        clock.still.ms = Math.min(clock.still.ms, silentMsOf(node.attempt.silence));
      if (clock.still.ms === 0) clock.still = standstill(0);
      if (clock.still.ms >= earlyMs()) this.#rate(clock, way, look);
    }
    this.#countOvertaking(clock, front?.node.kind === "ready" ? way.holders(front.node) : [], look);
  }

  #rate({ line, front: { node }, still }: LineClock, way: InTheWay, { waits }: Look): void {
    const allowedMs = () =>
      still.slowest ? this.#usual.allowedMs(still.slowest) : pastLimits.stallMs;
    const slowest = way.slowest(node);
    if (slowest && slowest.node.kind !== "group" && slowest.value > allowedMs())
      still.slowest = slowest.node.job.kind;
    still.timeoutMs = Math.max(still.timeoutMs, way.timeout(node)?.value ?? 0);
    const printing = way.printing(node)?.node;
    if (printing && printing.kind !== "group") {
      still.printer = printing.job.kind;
      still.printedMs = Math.min(still.ms, pastLimits.stallOutputMs);
    }
    // After a restart, the history may arrive later than the output.
    if (still.printer && this.#usual.of(still.printer) !== null) still.printedMs = 0;
    const warnMs = allowedMs();
    if (still.ms < warnMs) return;
    if (still.slowest && this.#usual.of(still.slowest) === null) still.lacksBaseline = true;
    const boundMs = Math.max(warnMs, stallAfterMs(waits.state, node.job.spec.queue));
    const isWholeQueue = line.kind === "queue" && areSeveralPlaces(way.holders(node));
    const pageMs = Math.max(boundMs + still.printedMs, isWholeQueue ? 0 : still.timeoutMs);
    still.level = still.ms >= pageMs ? "bad" : (still.level ?? "warn");
  }

  #countOvertaking(clock: LineClock, holders: readonly Attempt[], look: Look): void {
    const { job } = clock.front.node;
    const { queue, priority } = job.spec;
    const rivals = holders.filter((one) => one.job.spec.queue === queue);
    const isHigher = (one: Attempt) => one.job.spec.priority > priority;
    const isBehind =
      rivals.some(isHigher) &&
      !look.advanced.groups.has(taskGroup(job.spec)) &&
      rivals.every(isHigher);
    clock.overtakenMs = isBehind ? clock.overtakenMs + look.passedMs : 0;
    const hasOvertaken = (one: Attempt) =>
      sinceOf(one.job, one.task) > job.createdTime &&
      clock.overtakenMs >= this.#usual.allowedMs(one.job.kind);
    clock.overtaker = clock.overtakenMs >= earlyMs() ? rivals.find(hasOvertaken) : undefined;
  }
}

type Lookup = ReturnType<WaitGraph<Node>["greatest"]>;

/** What one look knows about the work that the fronts wait for, directly or not. */
class InTheWay {
  readonly graph: WaitGraph<Node>;
  /** Its value is the negated silence. */
  readonly latest: Lookup;
  readonly slowest: Lookup;
  readonly timeout: Lookup;
  readonly printing: Lookup;

  constructor(waits: WaitsFor, fronts: readonly Node[], usual: UsualDurations) {
    const graph = (this.graph = new WaitGraph(waits, fronts));
    const ofAttempts = (valueOf: (attempt: Attempt) => number | undefined) =>
      graph.greatest((node) => (isStarted(node) ? valueOf(node.attempt) : undefined));
    const ofCauses = (valueOf: (job: Job, attempt?: Attempt) => number) =>
      graph.greatest((node) => {
        if (isStarted(node)) return valueOf(node.job, node.attempt);
        const { is } = graph.statusOf(node);
        const isCause = node.kind !== "group" && (is === "stuck" || is === "retrying");
        return isCause ? valueOf(node.job) : undefined;
      });
    this.latest = ofCauses((_, attempt) => -silentMsOf(attempt?.silence));
    this.slowest = ofCauses(({ kind }) => usual.allowedMs(kind));
    // A look sees a try that fails at once only by chance, which must not decide when the page comes.
    this.timeout = ofAttempts(({ job, silence }) =>
      hasSettled(silence)
        ? Math.max(
            policyOf(waits.state, job.spec).timeouts.runMs,
            silence?.signs.stepTimeoutMs ?? 0,
          )
        : undefined,
    );
    this.printing = ofAttempts(({ job, silence }) =>
      silence?.hasPrinted && usual.of(job.kind) === null ? 1 : undefined,
    );
  }

  /** The attempts that use up the limit for which this work waits. */
  holders(node: WorkNode): Attempt[] {
    const { waitsFor = [] } = this.graph.statusOf(node);
    return waitsFor.flatMap((one) => (one.kind === "group" ? one.attempts : []));
  }
}

function isStarted(node: Node): node is Node & { kind: "attempt"; attempt: { isQueued: false } } {
  return node.kind === "attempt" && !node.attempt.isQueued;
}

/** A raised bound withdraws a page. The age of an inherited stall is unknown, so this leader's clock decides from then on. */
function heedBound(clock: LineClock, { waits }: Look): void {
  const { bound, still } = clock;
  const { queue } = clock.front.node.job.spec;
  const ms = stallAfterMs(waits.state, queue);
  clock.bound = { queue, ms };
  if (bound?.queue !== queue || ms <= Math.max(bound.ms, still.ms)) return;
  clock.isInherited = false;
  if (still.level) still.level = "warn";
}

function standstill(ms: number): Standstill {
  return { ms, timeoutMs: 0, printedMs: 0 };
}

function newClock(line: Line, front: Front, way: InTheWay, { passedMs, ledMs }: Look): LineClock {
  const verdict = way.graph.verdictOf(front.node);
  const isRunning = isDue(line, verdict) && verdict?.is !== "moving";
  // The look that finds the line adds its interval.
  const still = standstill(isRunning ? -(way.latest(front.node)?.value ?? 0) - passedMs : 0);
  const rest = { verdict: undefined, pausedMs: 0, overtakenMs: 0, overtaker: undefined };
  return { line, front, still, isInherited: ledMs <= discoveryMs, ...rest };
}

/** The times of a schedule keep coming due, whatever its run waits for. */
function isDue({ kind }: Line, verdict: Verdict<Node> | undefined): boolean {
  if (verdict?.is === "notDue") return kind === "schedule";
  if (verdict?.is === "retrying") return kind !== "parent" && kind !== "attempt";
  return verdict !== undefined;
}

/** The graph no longer shows work that has finished, nor anything about a line that is empty or not due. */
function hasOwnAdvance(clock: LineClock, isRunning: boolean, { waits, advanced }: Look): boolean {
  const { jobs, groups } = advanced;
  const cause = clock.verdict?.node;
  // The verdict is from an earlier look, and its object of a job that has been packed never ends.
  const blamed = cause && cause.kind !== "group" ? cause.job.number : 0;
  if (jobs.has(blamed) && waits.state.jobs.peek(blamed)?.ended !== "") return true;
  const { number, spec } = clock.front.node.job;
  const { kind } = clock.line;
  if (kind === "key") return groups.has(`key ${spec.concurrency?.key}`);
  if (kind === "unique") return groups.has(clock.line.name);
  if (kind === "queue") return !isRunning && groups.has(taskGroup(spec));
  return kind !== "attempt" && jobs.has(number);
}

/** One attempt may well need its whole timeout. If all the places of a queue seem to, that is an outage. */
function areSeveralPlaces(holders: readonly Attempt[]): boolean {
  const ofQueue = holders.filter(
    ({ job, worker: { hosted }, isQueued, silence }) =>
      !isQueued && hasSettled(silence) && (!hosted || placesOf(hosted, job).of === "queue"),
  );
  // An awaited job may run in the place of its waiter.
  const jobs = new Set(ofQueue.map(({ job }) => job.number));
  const own = ofQueue.filter(({ silence }) => !silence?.awaited.some((job) => jobs.has(job)));
  return new Set(own).size > 1;
}

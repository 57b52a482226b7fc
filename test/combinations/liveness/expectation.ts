// A model of the rules in docs/reference/stalled-work.md, and of those for overdue attempts in apps.md. It derives what the
// status must say from the plan and from what the handlers have done, and shares neither code nor constants with the rules.

import { exempt } from "../../exemptions.ts";
import { levels, type Expected } from "./oracle.ts";
import type { Outside } from "./outside.ts";
import { hasTurnover, type Cause, type Plan } from "./plan.ts";

const clockStoppers: readonly Cause[] = ["sleep", "event", "delay", "rate", "paused queue"];
const defaultBoundMs = 600_000;
/** An attempt that has ignored its abort for this long is overdue. */
const overdueMs = 30_000;
/** A worker repeats its overdue attempts and their ages at this interval, which is how a leader learns of either. */
const loadMs = 5_000;

function warningMsOf({ usualMs }: Plan): number {
  return usualMs === undefined ? 900_000 : Math.max(60_000, 5 * usualMs);
}

/** Without the postponement by a timeout. */
export function pageMsOf(plan: Plan): number {
  return Math.max(warningMsOf(plan), plan.boundMs ?? defaultBoundMs);
}

/** Work that has made no progress since some time. */
interface Wait {
  readonly since: number;
  /** When other work began to wait for it, if that was later. The rule may count from either time. */
  readonly joinedAt?: number;
  readonly pageMs: number;
}

export class Expectation {
  electedAt = 0;
  readonly #plan: Plan;
  readonly #outside: Outside;
  readonly #beganAt = Date.now();
  #backlogSince: number | undefined;

  constructor(plan: Plan, outside: Outside) {
    this.#plan = plan;
    this.#outside = outside;
    // Overtaken jobs are enqueued after all urgent ones, which can take several seconds.
    this.#backlogSince = plan.cause === "overtaken" ? undefined : this.#beganAt;
  }

  /** The levels that are right at `time`, if nothing advances until then. */
  at(time: number): Expected {
    const { usualMs, signOfLife } = this.#plan;
    const levelAfter = (ms: number, pageMs: number) =>
      ms >= pageMs ? levels.page : ms >= warningMsOf(this.#plan) ? levels.warning : levels.nothing;
    const isNewAndLogs = usualMs === undefined && signOfLife === "logs";
    const graceMs = exempt("output of a new task", isNewAndLogs) ? 3_600_000 : 0;
    let [least, most] = [0, 0];
    for (const { since, joinedAt = since, pageMs } of this.#waits(time)) {
      const start = exempt("new leader", this.electedAt > since) ? this.electedAt : since;
      least = Math.max(least, levelAfter(time - Math.max(start, joinedAt), pageMs + graceMs));
      most = Math.max(most, levelAfter(time - since, pageMs));
    }
    return { least, most };
  }

  /** The levels of `AbortIgnored` that are right at `time`. */
  overdueAt(time: number): Expected {
    const ms = time - Math.min(...this.#outside.abortedAt.values());
    if (ms < overdueMs) return { least: levels.nothing, most: levels.nothing };
    const { boundMs = defaultBoundMs } = this.#plan;
    const levelAfter = (ageMs: number) => (ageMs >= boundMs ? levels.page : levels.warning);
    const isKnown = time - this.electedAt >= loadMs;
    return { least: isKnown ? levelAfter(ms - loadMs) : levels.nothing, most: levelAfter(ms) };
  }

  #waits(time: number): Wait[] {
    if (exempt("stopped clock", clockStoppers.includes(this.#plan.cause))) return [];
    return [...this.#attempts(time), ...this.#backlog()];
  }

  /** A job in a backoff is not busy, so neither it nor its parent is among these. */
  #attempts(time: number): Wait[] {
    const { cause, nesting, first, timeoutMs = 0 } = this.#plan;
    const { abortedAt, busy, unfinished, started } = this.#outside;
    const hasWaiter = (id: string) =>
      cause === "cycle of waits" ||
      id.endsWith(".inner") ||
      (started.has(id) && id.startsWith("first") && ["child", "awaited job"].includes(nesting));
    // These never get as far as their work.
    const stuck =
      cause === "idle worker"
        ? [...unfinished]
        : first
            .map(({ id }) => id)
            .filter((id) => cause === "cycle of waits" && unfinished.has(id));
    return [...busy, ...stuck.map((id) => [id, this.#beganAt] as const)].flatMap(([id, since]) => {
      const isAlone = exempt("nothing behind a stall", !hasWaiter(id));
      // `overdueAt` requires the report that replaces this warning.
      if (isAlone && time - (abortedAt.get(id) ?? Infinity) >= overdueMs) return [];
      return { since, pageMs: isAlone ? Infinity : this.#postponedBy(timeoutMs) };
    });
  }

  #backlog(): Wait[] {
    const { cause, bottleneck, first, timeoutMs = 0 } = this.#plan;
    this.#backlogSince = this.#hasBacklog() ? (this.#backlogSince ?? Date.now()) : undefined;
    if (this.#backlogSince === undefined) return [];
    const isWholeQueue = bottleneck === "places" && first.length > 1;
    const pageMs = exempt("overtaken", cause === "overtaken")
      ? Infinity
      : this.#postponedBy(isWholeQueue ? 0 : timeoutMs);
    const { advancedAt, holderAdvancedAt } = this.#outside;
    const excludesChildren = bottleneck === "key" || bottleneck === "task limit";
    const since = Math.max(this.#beganAt, excludesChildren ? holderAdvancedAt : advancedAt);
    return [{ since, joinedAt: this.#backlogSince, pageMs }];
  }

  #hasBacklog(): boolean {
    const { cause, signOfLife, first } = this.#plan;
    const { hasBacklog, unfinished } = this.#outside;
    // Here a job may wait although it has started before, or have its place although it has not.
    if (hasTurnover(signOfLife) || cause === "idle worker") return unfinished.size > first.length;
    return hasBacklog;
  }

  #postponedBy(timeoutMs: number): number {
    const pageMs = pageMsOf(this.#plan);
    return exempt("declared timeout", timeoutMs > pageMs) ? timeoutMs : pageMs;
  }
}

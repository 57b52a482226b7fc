// Decides whether an attempt may suspend immediately, or must delay its suspension (Q11).
//
// A suspension can interrupt a read: a foreign await, which Skein cannot observe. If the abandoned function later shows
// activity, the task is woken. Suspending again at the same point would interrupt the same read, so the next attempt
// first waits for it to finish. An old bundle then continues, and any other code is refused at its next call.

import type { NumberedRecord, StepLog } from "./step-log.ts";
import type { Call } from "./step-call.ts";

/**
 * After this many wakes without a named call, the attempt suspends only after a quiet minute. This bounds how often a
 * task is woken.
 */
const blindWakesMax = 3;
/** The same holds after this many unconfirmed suspensions in a row. */
const unconfirmedMax = 2;

export class SuspensionDelay {
  readonly #log: StepLog;
  readonly #allowsReads: boolean;
  readonly #hasReached: (name: string) => boolean;
  /** What the attempt waits for before it suspends: a quiet minute, a call after a read, or nothing. */
  #until: "quiet" | "call" | "none" | undefined;
  #lateCalls: readonly NumberedRecord[] = [];
  #hasWaited = false;

  constructor(log: StepLog, allowsReads: boolean, hasReached: (name: string) => boolean) {
    this.#allowsReads = allowsReads;
    this.#log = log;
    this.#hasReached = hasReached;
  }

  /** The late calls that the function has not made again. */
  get lateNames(): string[] {
    this.#load();
    const isAwaited = ({ name, n }: NumberedRecord) =>
      !this.#hasReached(name) && (this.#log.note("missed", name)?.n ?? 0) < n;
    return this.#lateCalls.filter(isAwaited).map(({ name }) => name);
  }

  /** Call this when the attempt would otherwise suspend. */
  mustWait(): boolean {
    this.#hasWaited = true;
    return this.lateNames.length > 0 || this.#until !== "none";
  }

  /**
   * A call after a read shows that the interrupted read has ended, unless it only repeats an old call. Only an old
   * bundle may make calls after a read. For any other code, a new call shows that the code has been corrected.
   */
  noteCall({ isNew, isAfterRead }: Record<"isNew" | "isAfterRead", boolean>): void {
    this.#load();
    const hasEnded = isAfterRead ? isNew || this.#hasWaited : isNew && !this.#allowsReads;
    if (this.#until === "call" && hasEnded) this.#until = "none";
  }

  #load(): void {
    if (this.#until !== undefined) return;
    const records = this.#log.records.slice(0, this.#log.inherited);
    const wakes = records.filter(({ type }) => type === "woken");
    this.#lateCalls = wakes.filter(({ name }) => name !== "");
    const latest = records.slice(records.findLastIndex(({ type }) => type !== "woken") + 1);
    const isBlind = ({ name, value }: NumberedRecord) => name === "" && value === "late";
    const unconfirmed = latest.filter(({ value }) => value === "unconfirmed").length;
    if (unconfirmed >= unconfirmedMax) this.#until = "quiet";
    else if (!latest.some(isBlind)) this.#until = "none";
    else this.#until = wakes.filter(isBlind).length >= blindWakesMax ? "quiet" : "call";
  }
}

/**
 * Whether the function seems to do nothing but wait for these calls, of which none will end soon. After a race it
 * may be busy with other work, which a suspension would repeat. `settled` counts the calls that have had their outcome.
 */
export function isBlocked(calls: readonly Call[], settled: number): boolean {
  const awaited = calls.filter(({ settledBefore }) => settledBefore === settled);
  if (awaited.some(({ child }) => child === "heldUp")) return true;
  return awaited.length > 0 && !calls.some(({ child }) => child === "quick");
}

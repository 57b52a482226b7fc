// Decides whether an attempt may suspend at once, or must first wait for the read that an earlier suspension has
// cut off (Q11). Only a task that was woken for such a read ever waits.

import type { Known, StepLog } from "./step-log.ts";

/** After this many wakes without a named call, only a quiet minute ends the attempt. So no task is woken forever. */
const blindWakesMax = 3;
const unconfirmedMax = 2;

export class Patience {
  readonly #log: StepLog;
  readonly #hasReached: (name: string) => boolean;
  #until: "quiet" | "call" | "none" | undefined;
  #lateCalls: readonly Known[] = [];
  #hasWaited = false;

  constructor(log: StepLog, hasReached: (name: string) => boolean) {
    this.#log = log;
    this.#hasReached = hasReached;
  }

  /** The late calls that the function has not made again. */
  get lateNames(): string[] {
    this.#load();
    const isAwaited = ({ name, n }: Known) =>
      !this.#hasReached(name) && (this.#log.find("skipped missed", name)?.n ?? 0) < n;
    return this.#lateCalls.filter(isAwaited).map(({ name }) => name);
  }

  /** Call this when the attempt would otherwise suspend. */
  mustWait(): boolean {
    this.#hasWaited = true;
    return this.lateNames.length > 0 || this.#until !== "none";
  }

  /** Call this when a call follows a read. Unless it only repeats an old call, that read is the one that was cut off. */
  readEnded(isNewCall: boolean): void {
    this.#load();
    if (this.#until === "call" && (isNewCall || this.#hasWaited)) this.#until = "none";
  }

  #load(): void {
    if (this.#until !== undefined) return;
    const records = this.#log.records.slice(0, this.#log.inherited);
    const wakes = records.filter(({ type }) => type === "woken");
    this.#lateCalls = wakes.filter(({ name }) => name !== "");
    const latest = records.slice(records.findLastIndex(({ type }) => type !== "woken") + 1);
    const isBlind = ({ name, value }: Known) => name === "" && value === "late";
    const unconfirmed = latest.filter(({ value }) => value === "unconfirmed").length;
    if (unconfirmed >= unconfirmedMax) this.#until = "quiet";
    else if (!latest.some(isBlind)) this.#until = "none";
    else this.#until = wakes.filter(isBlind).length >= blindWakesMax ? "quiet" : "call";
  }
}

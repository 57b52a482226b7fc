// Decides when a replica is ready, and when it is sick (V9). If its checks only time out, the leader may know that it
// is merely busy.
//
// Before it is ready, checks follow each other closely, so that a start costs little more than the program
// needs. A replica that hangs is sick after one interval and three timeouts at most.

import type { CancelTimer, Clock } from "../../lib/clock.ts";
import { limits } from "../../protocol/limits.ts";
import type { Check, Fault } from "./checks.ts";

/** The pause between two checks of a starting replica is a share of the time that it has taken so far. */
const starting = { share: 0.05, minMs: 3, maxMs: 250 };

export interface HealthWatchOptions {
  readonly clock: Clock;
  /** All must pass. */
  readonly checks: readonly Check[];
  /** Also called when the checks of a sick replica start or stop timing out. */
  readonly onChange: (state: "ready" | "sick", fault: Fault | undefined) => void;
}

export class HealthWatch {
  /** What the last check found. */
  fault: Fault | undefined;
  readonly #o: HealthWatchOptions;
  readonly #since: number;
  #state: "starting" | "ready" | "sick" | "stopped" = "starting";
  #failures = 0;
  #timer: CancelTimer | undefined;

  constructor(options: HealthWatchOptions) {
    this.#o = options;
    this.#since = options.clock.now();
    void this.#poll();
  }

  stop(): void {
    this.#state = "stopped";
    this.#timer?.();
  }

  async #poll(): Promise<void> {
    const { clock, checks } = this.#o;
    const began = clock.now();
    const timeout = new AbortController();
    // The timer keeps running after a successful check, and closes any connection that the check has left open.
    clock.after(limits.healthTimeoutMs, () => timeout.abort());
    const faults = await Promise.all(checks.map((check) => check(timeout.signal)));
    if (this.#state === "stopped") return;
    const wasLate = this.fault?.kind === "late";
    this.fault = faults.find((fault) => fault !== undefined);
    this.#failures = this.fault === undefined ? 0 : this.#failures + 1;
    const before = this.#state;
    if (this.#failures === 0) this.#state = "ready";
    else if (before === "ready" && this.#failures >= limits.healthFailuresMax) this.#state = "sick";
    this.#timer = clock.after(this.#pauseMs(began), () => void this.#poll());
    const isOtherFault = this.#state === "sick" && wasLate !== (this.fault?.kind === "late");
    if (this.#state !== "starting" && (this.#state !== before || isOtherFault))
      this.#o.onChange(this.#state, this.fault);
  }

  #pauseMs(began: number): number {
    const now = this.#o.clock.now();
    if (this.#state === "starting") {
      const { share, minMs, maxMs } = starting;
      return Math.min(maxMs, Math.max(minMs, (now - this.#since) * share));
    }
    const intervalMs = this.#failures === 0 ? limits.healthCheckMs : limits.healthTimeoutMs;
    return Math.max(0, began + intervalMs - now);
  }
}

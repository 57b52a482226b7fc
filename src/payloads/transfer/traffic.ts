// Counts the bytes of blobs that a worker sends and receives, and limits their rate (`--data-rate`).

import { systemClock, type Clock } from "../../lib/clock.ts";

export class Traffic {
  readonly sent: Meter;
  readonly received: Meter;
  /** The number of downloads that are running. */
  downloads = 0;

  constructor(bytesPerSecond: number = Infinity, clock: Clock = systemClock) {
    this.sent = new Meter(bytesPerSecond, clock);
    this.received = new Meter(bytesPerSecond, clock);
  }
}

/** Unused time counts for this long, so that timers that fire late do not lower the rate. */
const burstMs = 100;
const stepMs = 25;

/** Meters one direction of traffic. All transfers share it, first come, first served. */
export class Meter {
  bytes = 0;
  /** The most that a transfer should send or receive at a time, so that the others never stall for long. */
  readonly stepBytes: number;
  readonly #bytesPerMs: number;
  readonly #clock: Clock;
  #busyUntil = -Infinity;

  constructor(bytesPerSecond: number, clock: Clock) {
    this.#bytesPerMs = bytesPerSecond / 1_000;
    this.#clock = clock;
    this.stepBytes = 2 ** Math.max(0, Math.ceil(Math.log2(this.#bytesPerMs * stepMs)));
  }

  /** Resolves when the bytes may pass. Returns nothing if they may pass now. */
  pass(bytes: number): Promise<void> | undefined {
    this.bytes += bytes;
    const now = this.#clock.now();
    this.#busyUntil = Math.max(this.#busyUntil, now - burstMs) + bytes / this.#bytesPerMs;
    const waitMs = this.#busyUntil - now;
    return waitMs > 0 ? new Promise((resolve) => this.#clock.after(waitMs, resolve)) : undefined;
  }
}

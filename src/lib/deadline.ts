// Timers for a process that should sleep while it has nothing to do.
//
// At rest, a wake-up costs far more than the check that it runs, because the processor's caches are cold. So periodic
// checks run on ticks: multiples of their period on the monotonic clock, which all checks of a thread share.

import type { CancelTimer, Clock } from "./clock.ts";

/** The period of the checks that continue at rest. */
export const restTickMs = 1_000;
/** Node may fire a timer slightly early, and that tick must not come twice. */
const earlyMs = 5;

/** The time of the next tick. */
export function nextTick(clock: Pick<Clock, "now">, periodMs: number): number {
  return (Math.floor((clock.now() + earlyMs) / periodMs) + 1) * periodMs;
}

/** Calls `fire` once, on the next tick. */
export function onNextTick(clock: Clock, periodMs: number, fire: () => void): CancelTimer {
  return clock.after(Math.ceil(nextTick(clock, periodMs) - clock.now()), fire);
}

/** Calls `fire` on every tick. */
export function onEveryTick(clock: Clock, periodMs: number, fire: () => void): CancelTimer {
  let cancel = onNextTick(clock, periodMs, function tick() {
    cancel = onNextTick(clock, periodMs, tick);
    fire();
  });
  return () => cancel();
}

/** Calls `fire` every `periodMs`, counted from now. */
export function onInterval(clock: Clock, periodMs: number, fire: () => void): CancelTimer {
  let cancel = clock.after(periodMs, function again() {
    cancel = clock.after(periodMs, again);
    fire();
  });
  return () => cancel();
}

/** Like `AbortSignal.timeout`, but on the given clock. */
export function timeoutSignal(clock: Clock, ms: number): AbortSignal {
  const controller = new AbortController();
  const message = "The operation was aborted due to timeout";
  clock.after(ms, () => controller.abort(new DOMException(message, "TimeoutError")));
  return controller.signal;
}

/** Fires once, after `idleMs` without a refresh. A refresh sets no timer, so it is cheap enough for every message. */
export class IdleTimer {
  readonly #clock: Clock;
  #activeAt: number;
  #cancel: CancelTimer;

  constructor(clock: Clock, idleMs: number, fire: () => void) {
    this.#clock = clock;
    this.#activeAt = clock.now();
    const check = (): void => {
      const leftMs = this.#activeAt + idleMs - clock.now();
      if (leftMs > 0) this.#cancel = clock.after(Math.ceil(leftMs), check);
      else fire();
    };
    this.#cancel = clock.after(idleMs, check);
  }

  refresh(): void {
    this.#activeAt = this.#clock.now();
  }

  stop(): void {
    this.#cancel();
  }
}

/**
 * A timer that fires at the earliest requested time, and reports how late it is. Lateness means that this process has
 * stalled, so the owner must not blame it on other processes. `within` never postpones a pending deadline, because that
 * would hide a stall.
 */
export class Deadline {
  readonly #clock: Clock;
  readonly #fire: (lateMs: number) => void;
  #dueAt = Infinity;
  #cancel: CancelTimer | undefined;

  constructor(clock: Clock, fire: (lateMs: number) => void) {
    this.#clock = clock;
    this.#fire = fire;
  }

  /** Fires once, `ms` from now at the latest. */
  within(ms: number): void {
    const dueAt = this.#clock.now() + ms;
    if (dueAt >= this.#dueAt) return;
    this.#cancel?.();
    this.#dueAt = dueAt;
    this.#cancel = this.#clock.after(Math.ceil(ms), () => {
      this.#dueAt = Infinity;
      this.#fire(Math.max(0, this.#clock.now() - dueAt));
    });
  }

  /** Replaces a pending time. Call this only after an event that makes an earlier stall irrelevant. */
  restart(ms: number): void {
    if (this.#dueAt > -Infinity) this.#dueAt = Infinity;
    this.within(ms);
  }

  /** Fires once, on the next tick at the latest. */
  byTick(periodMs: number): void {
    this.within(nextTick(this.#clock, periodMs) - this.#clock.now());
  }

  /** It never fires again. */
  stop(): void {
    this.#cancel?.();
    this.#dueAt = -Infinity;
  }
}

/** Slows a poll down while nothing happens. Each pause is as long as the idle time before it, up to a limit. */
export class IdleBackoff {
  readonly #clock: Pick<Clock, "now">;
  readonly #pauseMsMax: number;
  #activeAt: number;
  #dueAt = -Infinity;

  constructor(clock: Pick<Clock, "now">, pauseMsMax: number) {
    this.#clock = clock;
    this.#pauseMsMax = pauseMsMax;
    this.#activeAt = clock.now();
  }

  get isDue(): boolean {
    return this.#clock.now() >= this.#dueAt;
  }

  /** Something has happened, so the next poll is due. */
  reset(): void {
    this.#dueAt = this.#activeAt = this.#clock.now();
  }

  polled(): void {
    const now = this.#clock.now();
    this.#dueAt = now + Math.min(now - this.#activeAt, this.#pauseMsMax);
  }
}

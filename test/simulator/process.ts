// A simulated operating-system process: a clock of its own, and everything that reaches it goes through
// `enter`, so that it can be stopped (SIGSTOP), continued and killed at any moment.

import type { CancelTimer, Clock } from "../../src/lib/clock.ts";
import { limits } from "../../src/protocol/limits.ts";
import type { Timeline } from "./timeline.ts";

interface Held {
  readonly kind: "timer" | "io";
  readonly label: string;
  readonly fire: () => void;
  cancelled: boolean;
}

export interface ClockTraits {
  /** The reading of its monotonic clock when the simulation starts. */
  readonly startedAt: number;
  /** The clock's speed relative to true time. The default is 1. */
  readonly rate?: number;
}

export class Process {
  readonly name: string;
  readonly clock: Clock;
  /** The sum of all steps of the wall clock. */
  wallOffset = 0;
  /** The wall clock's reading right after its last large step. */
  #steppedTo = -Infinity;
  #alive = true;
  #stopped = false;
  #stops = 0;
  #held: Held[] = [];
  readonly #timeline: Timeline;
  readonly #rate: number;

  constructor(name: string, timeline: Timeline, { startedAt, rate = 1 }: ClockTraits) {
    this.name = name;
    this.#timeline = timeline;
    this.#rate = rate;
    this.clock = {
      now: () => startedAt + timeline.now * rate,
      wall: () => 1_700_000_000_000 + timeline.now + this.wallOffset,
      after: (delayMs, fire) => this.#timer(delayMs, fire),
    };
  }

  get alive(): boolean {
    return this.#alive;
  }

  get stopped(): boolean {
    return this.#stopped;
  }

  stepWall(ms: number): void {
    this.wallOffset += ms;
    this.#steppedTo = Math.abs(ms) > 60_000 ? this.clock.wall() : -Infinity;
  }

  /** Whether this reading of the wall clock was taken too soon after a step to be believed. */
  wasJustSetAt(wall: number): boolean {
    const since = wall - this.#steppedTo;
    return since >= 0 && since < 0.95 * limits.clockSteadyMs && wall <= this.clock.wall();
  }

  /** Delivers an external event after `delayMs`. */
  later(delayMs: number, label: string, fire: () => void): void {
    this.#timeline.after(delayMs, `${this.name} ${label}`, () => this.enter(label, fire));
  }

  /** Delivers an external event now, or holds it while the process is stopped. */
  enter(label: string, fire: () => void): void {
    if (!this.#alive) return;
    if (this.#stopped) this.#held.push({ kind: "io", label, fire, cancelled: false });
    else fire();
  }

  #timer(delayMs: number, fire: () => void): CancelTimer {
    let held: Held | undefined;
    const cancel = this.#timeline.after(delayMs / this.#rate, `${this.name} timer`, () => {
      if (!this.#alive) return;
      if (!this.#stopped) return fire();
      held = { kind: "timer", label: "timer", fire, cancelled: false };
      this.#held.push(held);
    });
    return () => {
      cancel();
      if (held) held.cancelled = true;
    };
  }

  /** Sends SIGSTOP, and SIGCONT after `ms`. Due timers then fire before any external event. */
  stall(ms: number): void {
    if (!this.#alive || this.#stopped) return;
    this.#stopped = true;
    const stop = ++this.#stops;
    this.#timeline.trace(`${this.name} is stopped for ${ms} ms`);
    this.#timeline.after(ms, `${this.name} goes on`, () => {
      if (stop === this.#stops) this.wake();
    });
  }

  /** SIGCONT. */
  wake(): void {
    if (!this.#alive || !this.#stopped) return;
    this.#timeline.trace(`${this.name} goes on`);
    this.#stopped = false;
    const held = this.#held;
    this.#held = [];
    for (const kind of ["timer", "io"] as const) {
      for (const one of held) {
        if (one.kind === kind && !one.cancelled && this.#alive) one.fire();
      }
    }
  }

  kill(): void {
    this.#alive = false;
    this.#held = [];
  }
}

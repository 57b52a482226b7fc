// Watches the functions that provisional suspensions have abandoned, and reports the fate of each to the worker (Q11).
// A function that makes a late call is reported at that call. Any other counts as idle once it has been quiet for a
// minute. A process that is about to exit cannot wait that long, so it runs the garbage collector: an unreachable
// function can never run again.
//
// Nothing here keeps a function in memory. One that only awaited its wait is collected like any other garbage.

import { setImmediate } from "node:timers";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import { limits } from "../../../protocol/limits.ts";
import type { SlotFollowUps } from "../common/wire.ts";
import { lateError } from "../../steps/step-texts.ts";
import { collectGarbage } from "../../../lib/forced-gc.ts";

const tickMs = 1_000;

/** A function that can still return or throw keeps its witness alive, even if it no longer uses its context. */
const witnesses = new WeakMap<object, object>();

/** The functions whose signals were aborted in this turn of the event loop. */
const justAborted = new Set<AbandonedFunction>();

/**
 * Attributes an unhandled rejection to a read that a suspension has just aborted, if there is such a suspension. Timing
 * is the only evidence, because libraries such as axios reject with an error that does not refer to the signal's
 * reason.
 */
export function takeForAbortedRead(error: unknown): boolean {
  if (justAborted.size === 0) return false;
  console.error(`[skein] ${lateError(error)}`);
  for (const abandoned of justAborted) abandoned.acted();
  return true;
}

export class AbandonedFunction {
  readonly seq: number;
  readonly #witness: WeakRef<object>;
  #isAborting = false;
  /** The name of its first late call. */
  late: string | undefined;
  onLate: (() => void) | undefined;

  /** Only the function's context refers to `witness`. */
  constructor(seq: number, witness: object, promise: object | undefined) {
    this.seq = seq;
    this.#witness = new WeakRef(witness);
    if (promise) witnesses.set(promise, witness);
  }

  get isCollected(): boolean {
    return this.#witness.deref() === undefined;
  }

  /** Aborts the function's signal by calling `abort`. */
  abort(abort: () => void): void {
    this.#isAborting = true;
    abort();
    this.#isAborting = false;
    justAborted.add(this);
    setImmediate(() => justAborted.delete(this));
  }

  acted(name = ""): void {
    // A call from an abort listener is only clean-up, and does not count as late.
    if (this.late !== undefined || this.#isAborting) return;
    // A call from the `catch` of an aborted read is reported without a name, because no replay should wait for it.
    this.late = justAborted.has(this) ? "" : name;
    this.onLate?.();
  }
}

export class AbandonedFunctions {
  readonly #send: (message: SlotFollowUps) => void;
  readonly #clock: Clock;
  /** Maps each function to the tick at which it counts as idle, oldest first. */
  readonly #watched = new Map<AbandonedFunction, number>();
  /** The time is counted in ticks, because another task may block the event loop, and with it the function's read. */
  #ticks = 0;
  #isTicking = false;

  constructor(send: (message: SlotFollowUps) => void, clock: Clock = systemClock) {
    this.#send = send;
    this.#clock = clock;
  }

  /** Call this once the attempt's outcome is on its way. */
  watch(abandoned: AbandonedFunction): void {
    const sayLate = () => {
      if (!this.#watched.delete(abandoned)) return;
      this.#send({ kind: "followUps", idle: [], late: [[abandoned.seq, abandoned.late ?? ""]] });
    };
    this.#watched.set(abandoned, this.#ticks + 1 + limits.stepQuietMs / tickMs);
    if (abandoned.late !== undefined) return sayLate();
    abandoned.onLate = sayLate;
    this.#tickSoon();
  }

  /** Confirms the functions that are provably idle now. The worker treats all others as unconfirmed. */
  settle(): void {
    if (this.#watched.size > 0) collectGarbage();
    this.confirmCollected();
  }

  /** Like `settle`, but it forces no collection, which would change an application's V8 flags. */
  confirmCollected(): void {
    const idle = [...this.#watched.keys()].filter(({ isCollected }) => isCollected);
    this.#watched.clear();
    this.#send({ kind: "followUps", idle: idle.map(({ seq }) => seq), late: [], isLast: true });
  }

  get size(): number {
    return this.#watched.size;
  }

  #tickSoon(): void {
    if (this.#isTicking || this.#watched.size === 0) return;
    this.#isTicking = true;
    this.#clock.after(tickMs, () => this.#tick());
  }

  #tick(): void {
    this.#ticks++;
    const idle: number[] = [];
    for (const [abandoned, idleAt] of this.#watched) {
      if (idleAt > this.#ticks) break;
      this.#watched.delete(abandoned);
      idle.push(abandoned.seq);
    }
    if (idle.length > 0) this.#send({ kind: "followUps", idle, late: [] });
    this.#isTicking = false;
    this.#tickSoon();
  }
}

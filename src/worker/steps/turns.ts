// Schedules the turns of a `StepRun`. In each turn, the run examines its calls and takes the next action.

import { performance } from "node:perf_hooks";
import { nodeTimers, type StepTimers } from "./step-port.ts";

interface TurnHandlers {
  readonly turn: () => void;
  readonly onError: (error: unknown) => void;
  /** About how many turns will follow each other without waiting for I/O. */
  readonly expected: () => number;
}

/**
 * An iteration of the event loop costs more than a replayed call, so the immediates of several turns are queued together.
 * Node empties the microtask and `nextTick` queues between them, as it does between iterations.
 */
const batchTurnsMax = 64;
/** The function may be slow between its calls, and the process has other work. */
const batchMsMax = 5;

export class Turns {
  readonly #timers: StepTimers;
  readonly #handlers: TurnHandlers;
  #cancel: (() => void) | undefined;
  #isDue = false;
  /** The immediates of the current batch that have not fired, and the time after which they take no turn. */
  #queued = 0;
  #batchEnd: number | undefined;
  #busy = 0;

  constructor(timers: StepTimers | undefined, handlers: TurnHandlers) {
    this.#timers = timers ?? nodeTimers;
    this.#handlers = handlers;
  }

  /** The number of running steps and pending requests for records. */
  get busy(): number {
    return this.#busy;
  }

  /** Each turn is a separate macrotask, so the function reacts to one outcome before it receives the next. */
  soon(): void {
    this.cancelTimeout();
    this.#isDue = true;
    if (this.#queued === 0) this.#queueBatch();
  }

  #queueBatch(): void {
    // Virtual timers have no event loop, and must not depend on the real time.
    const expected = this.#timers === nodeTimers ? this.#handlers.expected() : 1;
    this.#queued = Math.max(1, Math.min(expected, batchTurnsMax));
    this.#batchEnd = undefined;
    for (let i = 0; i < this.#queued; i++) this.#timers.soon(this.#fire);
  }

  readonly #fire = (): void => {
    this.#queued--;
    if (!this.#isDue) return;
    const now = performance.now();
    if (now <= (this.#batchEnd ??= now + batchMsMax)) {
      this.#isDue = false;
      this.#handlers.turn();
    } else if (this.#queued === 0) this.#queueBatch();
  };

  /** Takes a turn without cancelling the timeout. */
  now(): void {
    if (!this.#isDue) this.#handlers.turn();
  }

  /** Keeps the attempt from ending during `act`, whose error fails the attempt. Never rejects. */
  async during(act: () => Promise<unknown>): Promise<void> {
    this.#busy++;
    this.soon();
    try {
      await act();
    } catch (error) {
      this.#handlers.onError(error);
    } finally {
      this.#busy--;
      this.soon();
    }
  }

  /** Calls `fire` unless a new turn is scheduled first. `pause` pauses the attempt's timeouts meanwhile. */
  setTimeout(ms: number, fire: () => void, pause?: () => (() => void) | undefined): void {
    if (this.#cancel) return;
    const resume = pause?.();
    const cancel = this.#timers.after(ms, () => {
      this.cancelTimeout();
      fire();
    });
    this.#cancel = () => {
      this.#cancel = undefined;
      cancel();
      resume?.();
    };
  }

  cancelTimeout(): void {
    this.#cancel?.();
  }
}

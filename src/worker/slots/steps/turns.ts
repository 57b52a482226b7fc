// Schedules the turns of a `StepRun`. In a turn, it looks at its calls and takes the next action.

import { nodeTimers, type StepTimers } from "./step-port.ts";

interface TurnHandlers {
  readonly turn: () => void;
  readonly onError: (error: unknown) => void;
}

export class Turns {
  readonly #timers: StepTimers;
  readonly #handlers: TurnHandlers;
  #cancel: (() => void) | undefined;
  #isDue = false;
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
    if (this.#isDue) return;
    this.#isDue = true;
    this.#timers.soon(() => {
      this.#isDue = false;
      this.#handlers.turn();
    });
  }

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

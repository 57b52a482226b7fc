// Schedules the turns of a `StepRun`, and the timeout that applies while no turn is due.

import { nodeTimers, type StepHost, type StepTimers } from "./step-port.ts";

type TimerHost = Pick<StepHost, "timers">;

export class TurnTimer {
  readonly #timers: StepTimers;
  readonly #turn: () => void;
  #cancel: (() => void) | undefined;
  isDue = false;

  constructor(host: TimerHost, turn: () => void) {
    this.#timers = host.timers ?? nodeTimers;
    this.#turn = turn;
  }

  /** Each turn is a separate macrotask, so the function reacts to one outcome before it receives the next. */
  soon(): void {
    this.cancelTimeout();
    if (this.isDue) return;
    this.isDue = true;
    this.#timers.soon(() => {
      this.isDue = false;
      this.#turn();
    });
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

// Decides when each incarnation of a worker is sent a warning about a condition that the leader finds at every poll.

import type { Worker } from "../../core/state.ts";
import type { MasterWarning } from "../../protocol/messages.ts";

/** Returns false if the worker has no session with this master as its leader. */
export type SendWarning = (worker: number, warning: MasterWarning) => boolean;

export interface WarningTimes {
  readonly now: number;
  /** How long the condition must last before the first warning. */
  readonly firstMs: number;
  readonly repeatMs: number;
}

export class WarningSchedule {
  readonly #send: SendWarning;
  /** When each warning is due next, as of the last poll and of this one. */
  #before = new Map<string, number>();
  #due = new Map<string, number>();

  constructor(send: SendWarning) {
    this.#send = send;
  }

  /** Whether no warning is still to be sent. */
  get isIdle(): boolean {
    return this.#due.values().every((dueAt) => dueAt === Infinity);
  }

  /** Forgets the warnings that the last poll did not offer. */
  beginPoll(): void {
    this.#before = this.#due;
    this.#due = new Map();
  }

  offer(worker: Worker, subject: string, warning: MasterWarning, times: WarningTimes): void {
    const { now, firstMs, repeatMs } = times;
    const key = `${worker.number} ${worker.info.incarnation} ${subject}`;
    const dueAt = this.#before.get(key) ?? now + firstMs;
    const isSent = now >= dueAt && this.#send(worker.number, warning);
    this.#due.set(key, isSent ? now + repeatMs : dueAt);
  }
}

// Brings this master's state to the journal's end, before it concludes that something does not exist (D9).
//
// - One read runs at a time, so unknown tokens cannot flood the journal's engine.
// - A read that began before a request arrived proves nothing for it. Such requests share the next read.
// - A leader asks the journal too, because it may have been deposed without knowing it.

import type { Journal } from "../../journal/journal.ts";
import type { Clock } from "../../lib/clock.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { Loop } from "../deciding/loop/loop.ts";
import type { JournalTail } from "../deciding/loop/tail.ts";

export interface JournalEndPorts {
  readonly journal: Pick<Journal, "head">;
  readonly loop: Pick<Loop, "appliedIndex">;
  readonly tail: Pick<JournalTail, "poll">;
}

export class JournalEnd {
  readonly #ports: JournalEndPorts;
  readonly #clock: Clock;
  #previous: Promise<void> = Promise.resolve();
  #next: Promise<void> | undefined;

  constructor(ports: JournalEndPorts, clock: Clock) {
    this.#ports = ports;
    this.#clock = clock;
  }

  /** Resolves when the state has every batch that is in the journal now. @throws SkeinError `stalled` */
  reach(): Promise<void> {
    if (this.#next) return this.#next;
    const next = this.#previous.then(() => {
      this.#next = undefined;
      return inTime(this.#read(), this.#clock);
    });
    this.#next = next;
    // The callers of this read get its failure, and the next read starts either way.
    this.#previous = next.catch(() => {});
    return next;
  }

  async #read(): Promise<void> {
    const { journal, loop, tail } = this.#ports;
    const { index } = await journal.head().catch((cause: unknown) => {
      throw silent(cause);
    });
    if (loop.appliedIndex < index) await new Promise<void>((resolve) => tail.poll(resolve));
    if (loop.appliedIndex < index) throw silent();
  }
}

/** Bounds a wait for the journal. @throws SkeinError `stalled` */
export function inTime<T>(wait: Promise<T>, clock: Clock): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancel = clock.after(limits.tokenCheckMs, () => reject(silent()));
    wait.then(resolve, reject).finally(cancel);
  });
}

function silent(cause?: unknown): SkeinError {
  const message =
    "This master cannot verify the token, because it cannot read the latest journal entries.";
  return new SkeinError("stalled", message, { cause, retryAfter: 1 });
}

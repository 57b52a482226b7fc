// Tracks the results that no master can store, so the cluster can explain why their tasks are waiting.

import type { UnstoredResult } from "../../protocol/messages.ts";

/** A few examples are enough to show the problem. */
const namedMax = 20;

export class Unstored {
  readonly #all = new Map<string, UnstoredResult>();

  /** An undefined `why` means that the result is no longer waiting. */
  set(at: Omit<UnstoredResult, "why">, why: string | undefined): void {
    const key = `${at.job}/${at.task}/${at.attempt}`;
    if (why === undefined) this.#all.delete(key);
    else this.#all.set(key, { ...at, why });
  }

  first(): readonly UnstoredResult[] {
    return [...this.#all.values()].slice(0, namedMax);
  }
}

// Which results wait here because no master can store them, for people who ask why.

import type { UnstoredResult } from "../protocol/messages.ts";

/** More are not named: one is enough to know what is wrong. */
const namedMax = 20;

export class Unstored {
  readonly #all = new Map<string, UnstoredResult>();

  /** Undefined: it waits no more. */
  set(at: Omit<UnstoredResult, "why">, why: string | undefined): void {
    const key = `${at.job}/${at.task}/${at.attempt}`;
    if (why === undefined) this.#all.delete(key);
    else this.#all.set(key, { ...at, why });
  }

  first(): readonly UnstoredResult[] {
    return [...this.#all.values()].slice(0, namedMax);
  }
}

// Sends the submits of one held key one after another. A job gets its place in the key's line when it reaches the
// leader, so a small input would otherwise overtake one that must be uploaded first.

import { unlessAborted } from "../../lib/abort.ts";
import type { TaskPolicy } from "../../protocol/policy/policy.ts";

type Keyed = Pick<TaskPolicy, "concurrency">;

export function heldKeyFor(definition: Keyed, options: Keyed): string | undefined {
  const concurrency = options.concurrency ?? definition.concurrency;
  return (concurrency?.hold ?? definition.concurrency?.hold) ? concurrency?.key : undefined;
}

export class KeyOrder {
  /** For each key, a promise that resolves when all of its submits so far have settled. */
  readonly #tails = new Map<string, Promise<void>>();

  /** Without a key, it submits immediately. */
  send<T>(
    key: string | undefined,
    signal: AbortSignal | undefined,
    submit: () => Promise<T>,
  ): Promise<T> {
    if (key === undefined) return submit();
    const earlier = this.#tails.get(key);
    const sent = earlier ? unlessAborted(earlier, signal).then(submit) : submit();
    const tail: Promise<void> = Promise.allSettled([earlier, sent]).then(() => {
      if (this.#tails.get(key) === tail) this.#tails.delete(key);
    });
    this.#tails.set(key, tail);
    return sent;
  }
}

// Sends the submits of one ordered key sequentially. A job gets its position in the key's wait queue when it reaches the
// leader, so a small input would otherwise overtake one that must be uploaded first.

import { unlessAborted } from "../../lib/abort.ts";
import { keysFromOf } from "../../options/policy-spec.ts";
import type { TaskPolicy } from "../../options/policy.ts";

type Keyed = Pick<TaskPolicy, "concurrency">;

/**
 * The leader determines a key that comes from the input. This function only identifies the submits that must stay in
 * order.
 */
export function orderedKeyFor(
  definition: Keyed,
  options: Keyed,
  input: unknown,
): string | undefined {
  if (!(options.concurrency?.hold ?? definition.concurrency?.hold)) return undefined;
  if (options.concurrency?.key !== undefined) return options.concurrency.key;
  const source = keysFromOf(definition)?.key;
  const value: unknown = source && Reflect.get(Object(input), source.from);
  const isKey = typeof value === "string" || typeof value === "number" || typeof value === "bigint";
  return isKey ? `${source?.prefix ?? ""}${value}` : definition.concurrency?.key;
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

// Reads the backoff of a retry policy as users write it: one delay that doubles, or a list of delays.

import { SkeinError } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import type { Backoff, Some } from "../protocol/model.ts";
import type { RetryPolicy } from "./policy.ts";
import { parseDuration } from "../protocol/units/sizes.ts";

/**
 * Returns only what is given, and `backoffWith` fills in the rest. `name` is the policy's name in messages, such as
 * "retry". @throws SkeinError `invalid`
 */
export function parseBackoff(
  { backoff, backoffMax }: Pick<RetryPolicy, "backoff" | "backoffMax">,
  name: string,
): Some<Backoff> {
  const max = backoffMax !== undefined && {
    backoffMaxMs: parseDuration(backoffMax, `${name}.backoffMax`),
  };
  if (backoff === undefined) return { ...max };
  if (!isList(backoff)) return { backoffMs: parseDuration(backoff, `${name}.backoff`), ...max };
  if (backoff.length === 0 || backoff.length > limits.backoffListMax) {
    const message = `${name}.backoff has ${backoff.length} delays, but a list must have 1 to ${limits.backoffListMax}.`;
    throw new SkeinError("invalid", message, {
      hint: 'For example: ["10s", "1m", "1h"]. The last delay repeats.',
    });
  }
  // Unlike `map`, this also visits the holes of a sparse array.
  const list = Array.from(backoff, (delay, at) => parseDuration(delay, `${name}.backoff[${at}]`));
  return { ...max, backoffListMs: list };
}

/** `Array.isArray` does not narrow a union with a read-only array. */
function isList(value: unknown): value is readonly unknown[] {
  return Array.isArray(value);
}

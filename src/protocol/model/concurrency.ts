// The rules for concurrency options that clients and masters share (U3, F14).

import type { Concurrency, KeysFrom } from "../model.ts";

/** The highest limit that masters accept. It stands for a limit that was not given. */
export const anyNumber = 1_000_000;

/**
 * A task that is defined with an ordered key relies on it, so an override keeps `hold` and the rate unless it has
 * `hold: false`. Any other concurrency is replaced entirely, which released programs expect.
 */
export function overrideConcurrency(
  definition: Concurrency | null,
  { hold, ...given }: Concurrency,
): Concurrency | { readonly message: string; readonly hint: string } {
  if (hold === false || !definition?.hold) return hold ? { ...given, hold } : given;
  const { key, limit, rate = definition.rate } = given;
  if (limit === 1 || limit === anyNumber)
    return { key, limit: 1, ...(rate && { rate }), hold: true };
  const message = `The task is defined with an ordered key, so its jobs run one at a time, but this job has a limit of ${limit}.`;
  return {
    message,
    hint: "Replace the limit with hold: true, or add hold: false if these jobs may run concurrently.",
  };
}

/** An explicit key wins. The result is empty rather than absent, which shows that the task had a declaration. */
export function unlessGiven(
  keysFrom: KeysFrom,
  given: { readonly tenant?: unknown; readonly concurrency?: unknown },
): KeysFrom {
  if (given.tenant === undefined && !given.concurrency) return keysFrom;
  const { tenant, key } = keysFrom;
  return {
    ...(tenant && given.tenant === undefined && { tenant }),
    ...(key && !given.concurrency && { key }),
  };
}

/** The refusal of a job that has an ordered key and several inputs. */
export function tooManyInputs(key: string): { readonly message: string; readonly hint: string } {
  return {
    message: `A job with the ordered key ${JSON.stringify(key)} can have only one input, because the tasks of one job run concurrently.`,
    hint: "Create one job per input, as with ctx.invoke or enqueueMany. To hold the key for an entire map, give it only to the map's parent.",
  };
}

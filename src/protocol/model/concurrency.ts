// Combines the concurrency option of a job with that of its task (U3).

import type { Concurrency } from "../model.ts";

/** The highest limit that masters accept. It stands for a limit that was not given. */
export const anyNumber = 1_000_000;

/**
 * A task that is defined with a held key relies on it, so an override keeps `hold` and the rate unless it has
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
  const message = `The task is defined with a held key, so its jobs run one at a time, but this job has a limit of ${limit}.`;
  return {
    message,
    hint: "Replace the limit with hold: true, or add hold: false if these jobs may run concurrently.",
  };
}

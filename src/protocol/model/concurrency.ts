// The rules for concurrency options that clients and masters share (U3, F14).

import type { Concurrency, GivenConcurrency, KeysFrom, Rate } from "../model.ts";

/** The highest limit that masters accept. It stands for a limit that was not given. */
export const anyNumber = 1_000_000;

interface Fault {
  readonly message: string;
  readonly hint: string;
}

/** A job's option overrides its task's definition field by field, but cannot lift its limit or rate (S17). */
export function overrideConcurrency(
  definition: Concurrency | null,
  given: GivenConcurrency,
): Concurrency | Fault {
  const { key = definition?.key, rate = definition?.rate, hold = definition?.hold } = given;
  const hasNoLimit = given.limit === undefined || (given.limit === anyNumber && given.rate);
  const limit = (hasNoLimit ? definition?.limit : undefined) ?? given.limit ?? (rate && anyNumber);
  if (key === undefined) {
    const hint =
      'Add one, as in { key: "api", limit: 5 }. Only a task that defines a key lets its jobs omit it.';
    return { message: "The option concurrency has no key.", hint };
  }
  if (limit === undefined) {
    return {
      message: `The concurrency key ${JSON.stringify(key)} has neither a limit nor a rate.`,
      hint: 'Add one, as in limit: 20 or rate: "500/1m", or add hold: true to run its jobs in order.',
    };
  }
  const fault = definition && liftFault(definition, limit, rate);
  if (fault) return fault;
  if (hold && limit !== 1) return orderedLimitFault(key, limit);
  return { key, limit, ...(rate && { rate }), ...(hold && { hold }) };
}

function liftFault(definition: Concurrency, limit: number, rate?: Rate): Fault | undefined {
  const hint = "A job can only lower it. Omit it from the job, or change the task's definition.";
  if (limit > definition.limit) {
    const defined = definition.hold
      ? "an ordered key, so its jobs run one at a time"
      : `a concurrency limit of ${definition.limit}`;
    const message = `The task is defined with ${defined}, but this job has a limit of ${limit}.`;
    return { message, hint };
  }
  if (!isSlower(definition.rate, rate)) return undefined;
  return { message: "This job has a higher rate than its task is defined with.", hint };
}

export function orderedLimitFault(key: string | undefined, limit: unknown): Fault {
  const name = key === undefined ? "" : ` ${JSON.stringify(key)}`;
  const message = `The ordered key${name} has a limit of ${String(limit)}, but its jobs run one at a time.`;
  return { message, hint: "Remove either limit or hold." };
}

/** Whether `rate` is slower than `other`. An absent rate is unlimited, and so is faster than every other rate. */
export function isSlower(rate: Rate | undefined, other: Rate | undefined): boolean {
  if (!rate) return false;
  return !other || rate.count * other.perMs < other.count * rate.perMs;
}

/**
 * Removes the key sources that an explicit tenant or key overrides. The result may be empty but is never absent, which
 * shows that the task declared a source.
 */
export function unlessGiven(
  keysFrom: KeysFrom,
  given: {
    readonly tenant?: unknown;
    readonly concurrency?: { readonly key?: unknown } | null | undefined;
  },
): KeysFrom {
  const hasKey = given.concurrency?.key !== undefined;
  if (given.tenant === undefined && !hasKey) return keysFrom;
  const { tenant, key, batch } = keysFrom;
  return {
    ...(batch && { batch }),
    ...(tenant && given.tenant === undefined && { tenant }),
    ...(key && !hasKey && { key }),
  };
}

/** The refusal of a job that has an ordered key and several inputs. */
export function tooManyInputs(key: string): Fault {
  return {
    message: `A job with the ordered key ${JSON.stringify(key)} can have only one input, because the tasks of one job run concurrently.`,
    hint: "Create one job per input, as with ctx.invoke or enqueueMany. To hold the key for an entire map, give it only to the map's parent.",
  };
}

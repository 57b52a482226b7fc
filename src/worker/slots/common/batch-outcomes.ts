// What the function of a batch task must return, and what it may not call. Slots and `runTask` share both.

import { types } from "node:util";
import { fieldOf, isInstance } from "../../../lib/untrusted.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { plural } from "../../../text/format.ts";

/** An error or a rejected promise fails its own input. @throws SkeinError `invalid` unless there are `count` outcomes */
export async function outcomesOf(
  task: string,
  returned: unknown,
  count: number,
): Promise<PromiseSettledResult<unknown>[]> {
  // Even a list of the wrong length may hold promises, whose work must be over before the retry starts.
  const outcomes = Array.isArray(returned) && (await Promise.allSettled(returned));
  if (!outcomes || outcomes.length !== count) {
    const what = outcomes ? plural(outcomes.length, "outcome") : "no array";
    throw new SkeinError(
      "invalid",
      `Task ${task} returned ${what} for ${plural(count, "input")}.`,
      {
        hint: "Return an array with a result or an Error for each input, in the order of the inputs.",
      },
    );
  }
  return outcomes.map((one) => {
    const error = one.status === "fulfilled" && errorIn(one.value);
    return error ? { status: "rejected", reason: error } : one;
  });
}

/** `Promise.allSettled` wraps an error in an object, which must not be mistaken for a result. */
function errorIn(outcome: unknown): unknown {
  const isWrapped = fieldOf(outcome, "status") === "rejected";
  return [outcome, isWrapped && fieldOf(outcome, "reason")].find(isError);
}

function isError(value: unknown): boolean {
  return types.isNativeError(value) || isInstance(value, Error);
}

const inWorkflow = "Do this in a task that invokes the batch task.";
// oxfmt-ignore
const hints = {
  step: inWorkflow, sleep: inWorkflow, waitFor: inWorkflow, stopWaiting: inWorkflow, unrecorded: inWorkflow,
  invoke: inWorkflow, invokeAll: inWorkflow, invokeAllSettled: inWorkflow,
  checkpoint: inWorkflow, lastCheckpoint: inWorkflow, emit: inWorkflow, put: inWorkflow,
  stepKey: "Use ctx.idempotencyKey for the batch, or ctx.members[i].idempotencyKey for one input.",
};

/** Replaces the methods of `ctx` that belong to a single job. Their errors are final, because a retry would repeat the call. */
export function refusedInBatch(task: string): Record<string, () => never> {
  const refusals = Object.entries(hints).map(([name, hint]) => {
    const refuse = (): never => {
      const message = `Task ${task} runs in batches, so it cannot call ctx.${name}.`;
      throw Object.assign(new SkeinError("invalid", message, { hint }), { final: true });
    };
    return [name, refuse] as const;
  });
  return Object.fromEntries(refusals);
}

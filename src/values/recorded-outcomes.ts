// The value of a `ctx.invokeAllSettled`, as it is recorded and as the function receives it.

import type { TaskError } from "../protocol/model.ts";
import { whyUnusable, withUnusable } from "./unusable.ts";

export type RecordedOutcome =
  | { readonly state: "succeeded"; readonly value: unknown }
  | { readonly state: "succeeded"; readonly unusable: string }
  | { readonly state: "failed" | "cancelled"; readonly error: TaskError };

/** A result that could not be stored must not make the other outcomes unusable. */
export function successfulOutcome(value: unknown): RecordedOutcome {
  const unusable = whyUnusable(value);
  return unusable === undefined ? { state: "succeeded", value } : { state: "succeeded", unusable };
}

/** The errors of all tasks are stored in one value, so their stacks and output are omitted. */
export function unsuccessfulOutcome(
  state: "failed" | "cancelled",
  { stack: _stack, tail: _tail, ...error }: TaskError,
): RecordedOutcome {
  return { state, error };
}

/** A deploy may have replaced `invokeAll` with `invokeAllSettled` after the step recorded plain results. */
export function deliveredOutcomes(recorded: unknown): unknown[] {
  const items: unknown[] = Array.isArray(recorded) ? recorded : [recorded];
  if (!items.every(isOutcome)) return items.map((value) => ({ state: "succeeded", value }));
  return items.map((one) =>
    "unusable" in one
      ? withUnusable({ state: one.state, value: null }, "value", one.unusable)
      : one,
  );
}

function isOutcome(item: unknown): item is RecordedOutcome {
  const { state, ...rest } = Object(item);
  const fields = Object.keys(rest).join();
  if (state === "succeeded") return ["", "value", "unusable"].includes(fields);
  return ["failed", "cancelled"].includes(state) && fields === "error";
}

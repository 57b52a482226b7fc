// Two settings have an older name in JSON and in a task's `policy`: `timeouts.silence` for `timeouts.idle`, and "ask"
// for "hold". Requests and rows of the outbox may use either. This file is part of every bundle, so keep its imports small.

import { SkeinError } from "../protocol/errors.ts";
import type { DefinedPolicy, TaskPolicy, TaskTimeouts } from "./policy.ts";
import { parseDuration } from "../protocol/units/sizes.ts";

/** Settings with either name. */
export interface AnyPolicy extends Omit<TaskPolicy, "timeouts" | "onFailure"> {
  readonly timeouts?: (TaskTimeouts & DefinedPolicy["timeouts"]) | undefined;
  readonly onFailure?: TaskPolicy["onFailure"] | DefinedPolicy["onFailure"];
}

/** Settings with the older names. */
export type OlderPolicy<Policy = TaskPolicy> = Omit<Policy, "timeouts" | "onFailure"> &
  Pick<DefinedPolicy, "timeouts" | "onFailure">;

/** Returns the value that is given under either name. @throws SkeinError `invalid` if the two differ. */
export function eitherName<Value>(
  [name, value]: readonly [string, Value | undefined],
  [olderName, olderValue]: readonly [string, Value | undefined],
): Value | undefined {
  if (value === undefined || olderValue === undefined || value === olderValue) {
    return value ?? olderValue;
  }
  throw new SkeinError("invalid", `${name} and ${olderName} have different values.`, {
    hint: `They are aliases for the same setting. Remove ${olderName}.`,
  });
}

/** Returns the policy with the older names. */
export function withOlderNames<Policy extends AnyPolicy>(given: Policy): OlderPolicy<Policy> {
  // The compiler does not narrow `given` by one of its fields.
  const policy = (
    given.onFailure === "hold" ? { ...given, onFailure: "ask" } : given
  ) as OlderPolicy<Policy>;
  if (!given.timeouts || !Object.hasOwn(given.timeouts, "idle")) return policy;
  const { idle, ...timeouts } = given.timeouts;
  if (idle === undefined) return { ...policy, timeouts };
  const { silence = idle } = timeouts;
  eitherName(
    ["timeouts.idle", parseDuration(idle, "timeouts.idle")],
    ["timeouts.silence", parseDuration(silence, "timeouts.silence")],
  );
  return { ...policy, timeouts: { ...timeouts, silence } };
}

// Two settings have a usual name and an older one, which is what masters and workers know. This file is part of
// every bundle, so keep its imports small.

import { SkeinError } from "../errors.ts";
import type { TaskPolicy } from "./policy.ts";
import { parseDuration, type Cores } from "./units.ts";

type Older<Policy> = Policy & Pick<TaskPolicy, "onFailure">;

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
export function withOlderNames<Policy extends TaskPolicy<Cores>>(given: Policy): Older<Policy> {
  // The compiler does not narrow `given` by one of its fields.
  const policy = (
    given.onFailure === "hold" ? { ...given, onFailure: "ask" } : given
  ) as Older<Policy>;
  if (!policy.timeouts || !Object.hasOwn(policy.timeouts, "idle")) return policy;
  const { idle, ...timeouts } = policy.timeouts;
  if (idle === undefined) return { ...policy, timeouts };
  const { silence = idle } = timeouts;
  eitherName(
    ["timeouts.idle", parseDuration(idle, "timeouts.idle")],
    ["timeouts.silence", parseDuration(silence, "timeouts.silence")],
  );
  return { ...policy, timeouts: { ...timeouts, silence } };
}

// The part of a task's entry in a manifest that needs no schema. A hosted worker uses only this, and leaves the
// defaults and ranges to the leader, because the schemas would add megabytes to its application.

import { undoName } from "../../protocol/apps/undos.ts";
import type { ManifestTask } from "../../protocol/model/apps.ts";
import { policyNames } from "../../protocol/model/job-fields.ts";
import { withOlderNames } from "../../protocol/policy/older-names.ts";
import { checkFitsNamed, checkNames } from "../../protocol/policy/policy-spec.ts";
import type { TaskPolicy } from "../../protocol/policy/policy.ts";

/** Checks the names of the settings. `policySpec` checks their values. @throws SkeinError `invalid` */
export function namedPolicy(given: unknown, hasUndo: boolean | undefined): TaskPolicy {
  const policy = withOlderNames((given ?? {}) as TaskPolicy);
  checkFitsNamed(policy);
  checkNames("", policy, policyNames, hasUndo ? ["undo"] : []);
  return policy;
}

export function statedDefaultsOf(policy: TaskPolicy): ManifestTask["statedDefaults"] {
  const stated = [
    ...(policy.queue === "default" ? (["queue"] as const) : []),
    ...(policy.priority === 0 ? (["priority"] as const) : []),
  ];
  return stated.length > 0 ? stated : undefined;
}

/** The names under which the leader sends the jobs of these tasks. */
export function offeredNames(tasks: readonly ManifestTask[]): ReadonlySet<string> {
  return new Set(tasks.flatMap(({ name, undo }) => (undo ? [name, undoName(name)] : name)));
}

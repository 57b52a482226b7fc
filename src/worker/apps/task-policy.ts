// The part of a task's entry in a manifest that needs no schema. A hosted worker uses only this, and leaves the
// defaults and ranges to the leader, because the schemas would add megabytes to its application.

import { undoName } from "../../protocol/apps/undos.ts";
import { checkNames } from "../../options/checker/check-call.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { ManifestTask } from "../../protocol/model/apps.ts";
import { policyNames } from "../../protocol/model/job-options.ts";
import { type AnyPolicy, type OlderPolicy, withOlderNames } from "../../options/older-names.ts";
import { checkFitsNamed } from "../../options/fits-named.ts";
import { addedNames } from "../../options/policy-spec.ts";
import { functionText } from "../slots/common/app-launch.ts";

/** Checks that the settings are known, and are data. `policySpec` checks the rest. @throws SkeinError `invalid` */
export function namedPolicy(given: unknown, hasUndo: boolean | undefined): OlderPolicy {
  const policy = withOlderNames((given ?? {}) as AnyPolicy);
  checkFitsNamed(policy);
  checkNames("", policy, policyNames, addedNames(hasUndo === true));
  for (const [name, value] of Object.entries(policy)) checkIsData([name], value);
  return policy;
}

/** The deepest setting is `needs.labels.required.NAME`. The bound also ends the walk of a cycle. */
const depthMax = 4;

/** Settings cross a thread or a process on their way to the leader, which would lose or fail on anything but data. */
function checkIsData(path: readonly string[], value: unknown): void {
  // `policySpec` copies this one into an array.
  if (value instanceof Set && path.at(-1) === "finalErrors") return checkIsData(path, [...value]);
  const fault = path.length > depthMax ? "nested too deeply" : whyNotData(value);
  if (fault !== undefined) {
    throw new SkeinError("invalid", `The option ${path.join(".")} is ${fault}.`, {
      hint: 'A task\'s options must be plain JSON. Take a key from the input with { from: "field" }, pass other values that depend on it to enqueue, and use undo or a hook to react to a failure.',
    });
  }
  if (typeof value !== "object" || value === null) return;
  for (const [name, inner] of Object.entries(value)) checkIsData([...path, name], inner);
}

function whyNotData(value: unknown): string | undefined {
  if (typeof value === "function" || value === functionText) return "a function";
  if (typeof value === "number") return Number.isFinite(value) ? undefined : String(value);
  const type = Object.prototype.toString.call(value).slice("[object ".length, -1);
  const isData = ["Undefined", "Null", "Boolean", "String", "Array", "Object"].includes(type);
  return isData ? undefined : `of type ${type}`;
}

export function statedDefaultsOf(policy: AnyPolicy): ManifestTask["statedDefaults"] {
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

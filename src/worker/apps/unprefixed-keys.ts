// Refuses an app whose tasks may share their concurrency keys by accident (S18). Only the worker can, because a manifest
// does not tell an empty prefix from none, and the workers of 0.11.0 must still be accepted.

import type { KeySource } from "../../protocol/model.ts";
import { keysFromOf } from "../../options/policy-spec.ts";
import { listed } from "../../text/format.ts";

interface DefinedTask {
  readonly name: string;
  readonly policy?: unknown;
}

export function unprefixedKeysFault(
  tasks: readonly DefinedTask[],
): { readonly message: string; readonly hint: string } | undefined {
  const bare = tasks.filter((task) => sourceOf(task) && !sourceOf(task)?.prefix);
  const unsaid = bare.find((task) => sourceOf(task)?.prefix === undefined);
  if (!unsaid || bare.length < 2) return undefined;
  const from = JSON.stringify(sourceOf(unsaid)?.from);
  return {
    message: `The tasks ${listed(bare.map(({ name }) => name))} take their concurrency keys from the input without a prefix, so equal values would share one limit.`,
    hint: `To keep them apart, give each its own prefix: { from: ${from}, prefix: "${unsaid.name}:" }. To share the keys, give each prefix: "".`,
  };
}

function sourceOf({ policy }: DefinedTask): KeySource | undefined {
  return keysFromOf(Object(policy))?.key;
}

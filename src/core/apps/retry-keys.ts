// Puts a retry under the concurrency that its task declares now (S17). A retry repeats the spec of its original, so a
// recovery would otherwise ignore the very limit that a deploy has added to prevent the failures.
//
// Ordered keys are left alone, because a position in a key's wait queue also decides which jobs are superseded (F12).

import { keysOfParts } from "../../protocol/apps/input-keys.ts";
import type { JobSpec, KeySource } from "../../protocol/model.ts";
import { stricter } from "../rates/key-limits.ts";
import type { State } from "../state.ts";

type Parts = Parameters<typeof keysOfParts>[1];

/** Any other job is returned as it is. So is a retry whose inputs do not give the declared key. */
export function withDeclaredKey(state: State, spec: JobSpec, parts: Parts): JobSpec {
  const { concurrency: own, code, retryOf, undoOf } = spec;
  if (retryOf === null || undoOf || code.kind !== "app" || own?.hold) return spec;
  const task = state.definitions.get(spec.task)?.task;
  const declared = task?.concurrency;
  if (!declared || declared.hold) return spec;
  const source = task.keysFrom?.key;
  const fromInput = source && keyFromInput(spec, source, parts);
  const key = fromInput ?? own?.key ?? (source ? undefined : declared.key);
  if (key === undefined) return spec;
  const { limit, rate } = stricter(own ?? declared, declared);
  const keysFrom = fromInput !== undefined && { keysFrom: { ...spec.keysFrom, key: source } };
  return Object.assign({}, spec, { concurrency: { key, limit, ...(rate && { rate }) } }, keysFrom);
}

/** Returns undefined if the job has a key that does not come from this field. */
function keyFromInput(spec: JobSpec, source: KeySource, parts: Parts): string | undefined {
  if (!spec.concurrency) {
    const keys = keysOfParts({ task: spec.task, keysFrom: { key: source } }, parts);
    return "message" in keys ? undefined : keys.key;
  }
  const used = spec.keysFrom?.key;
  if (used?.from !== source.from) return undefined;
  return (source.prefix ?? "") + spec.concurrency.key.slice(used.prefix?.length ?? 0);
}

// Puts a retry under the concurrency that its task declares now (S17). A retry repeats the spec of its original, so a
// recovery would otherwise ignore the very limit that a deploy has added to prevent the failures.

import { keysOfParts } from "../../protocol/apps/input-keys.ts";
import type { JobSpec, KeySource } from "../../protocol/model.ts";
import type { SubmitRequest } from "../jobs/create.ts";
import { stricter } from "../rates/key-limits.ts";
import type { State } from "../state.ts";
import type { Definition } from "./app.ts";
import { lacksKey } from "./lacking-keys.ts";

type Parts = SubmitRequest["parts"];

/** Any other job is returned as it is. So is a retry whose inputs do not give the declared key. */
export function withDeclaredKey(state: State, spec: JobSpec, parts: Parts): JobSpec {
  const own = spec.concurrency;
  const task = definitionOfRetry(state, spec)?.task;
  const declared = task?.concurrency;
  if (!declared || declared.hold || own?.hold) return spec;
  const source = task.keysFrom?.key;
  const fromInput = source && keyFromInput(spec, source, parts);
  const key = fromInput ?? own?.key ?? (source ? undefined : declared.key);
  if (key === undefined) return spec;
  const { limit, rate } = stricter(own ?? declared, declared);
  const keysFrom = fromInput !== undefined && { keysFrom: { ...spec.keysFrom, key: source } };
  return Object.assign({}, spec, { concurrency: { key, limit, ...(rate && { rate }) } }, keysFrom);
}

/**
 * The same for an ordered key. It is not for a child that its parent continues, because the key could rule out that
 * wait (F14), and so leave the child half done.
 */
export function withDeclaredOrderedKey(state: State, spec: JobSpec, parts: Parts): JobSpec {
  const definition = definitionOfRetry(state, spec);
  const declared = definition?.task.concurrency;
  if (!definition || !declared?.hold) return spec;
  // A key's wait queue orders jobs, and not their tasks.
  if (!spec.gang && parts.reduce((sum, { count }) => sum + count, 0) > 1) return spec;
  const { task, app } = definition;
  const source = task.keysFrom?.key;
  if (!source) {
    const own = spec.concurrency;
    const lacksIt = !own || (own.key === declared.key && !own.hold);
    return lacksIt ? { ...spec, concurrency: declared } : spec;
  }
  const key = lacksKey(spec, task, app) ? keyIn(spec, source, parts) : undefined;
  if (key === undefined) return spec;
  return {
    ...spec,
    concurrency: { ...declared, key },
    keysFrom: { ...spec.keysFrom, key: source },
  };
}

function definitionOfRetry({ definitions }: State, spec: JobSpec): Definition | undefined {
  const { task, code, retryOf, undoOf } = spec;
  return retryOf === null || undoOf || code.kind !== "app" ? undefined : definitions.get(task);
}

/** Returns undefined if the job has a key that does not come from this field. */
function keyFromInput(spec: JobSpec, source: KeySource, parts: Parts): string | undefined {
  if (!spec.concurrency) return keyIn(spec, source, parts);
  const used = spec.keysFrom?.key;
  if (used?.from !== source.from) return undefined;
  return (source.prefix ?? "") + spec.concurrency.key.slice(used.prefix?.length ?? 0);
}

function keyIn({ task }: JobSpec, source: KeySource, parts: Parts): string | undefined {
  const keys = keysOfParts({ task, keysFrom: { key: source } }, parts);
  return "message" in keys ? undefined : keys.key;
}

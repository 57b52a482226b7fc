// Keeps a new job under the key of its task's earlier jobs, after a deploy has changed the prefix of a key from the input
// (S18). With the new key it would run beside them, and exceed the limit. An ordered key waits for them instead (F17).

import type { JobSpec } from "../../protocol/model.ts";
import { claimOf } from "../rates/key-limits.ts";
import type { State } from "../state.ts";
import type { Definition, FormerPrefix } from "./app.ts";

/** The spec must have its key from the input already. */
export function withFormerKey(state: State, spec: JobSpec): JobSpec {
  const { concurrency, keysFrom, code } = spec;
  const source = keysFrom?.key;
  if (!source || !concurrency || concurrency.hold || spec.undoOf) return spec;
  const definition = code.kind === "app" && state.definitions.get(spec.task);
  // A retry may have its key from the field of an earlier version.
  if (!definition || definition.task.keysFrom?.key?.from !== source.from) return spec;
  const formers = (definition.formerPrefixes ??= formerPrefixesOf(state, definition));
  if (formers.length === 0 || hasJobs(state, concurrency.key, spec.task)) return spec;
  const value = concurrency.key.slice(source.prefix?.length ?? 0);
  const former = formers.find(({ prefix, task }) => hasJobs(state, prefix + value, task));
  if (!former) return spec;
  const { prefix } = former;
  return Object.assign({}, spec, {
    concurrency: { ...concurrency, key: prefix + value },
    keysFrom: { ...keysFrom, key: { from: source.from, ...(prefix && { prefix }) } },
  });
}

/** Below feature level 12, a key does not know the tasks of its jobs. */
function hasJobs({ concurrency }: State, key: string, task: string): boolean {
  const use = concurrency.get(key);
  return use !== undefined && (!use.claims || claimOf(use, task) !== undefined);
}

/** This includes the other tasks of the app that share the task's keys now. */
function formerPrefixesOf({ kinds, definitions }: State, own: Definition): FormerPrefix[] {
  const wanted = own.task.keysFrom?.key?.prefix ?? "";
  const found = new Map<string, FormerPrefix>();
  for (const { spec } of [...kinds.byKey.values(), ...kinds.unnumbered.values()]) {
    const definition = spec.code.kind === "app" ? definitions.get(spec.task) : undefined;
    const [before, now] = [spec.keysFrom?.key, definition?.task.keysFrom?.key];
    if (!before || before.from !== now?.from || definition?.app !== own.app) continue;
    const { prefix = "" } = before;
    if ((now.prefix ?? "") === wanted && prefix !== wanted)
      found.set(`${spec.task} ${prefix}`, { task: spec.task, prefix });
  }
  return [...found.values()];
}

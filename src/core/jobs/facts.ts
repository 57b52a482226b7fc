// Journals the facts beside a block of outcomes. The state keeps only counts of them, and the archive keeps the rest.

import type { AttemptFacts } from "../../protocol/compute/facts.ts";
import { storedBit, type OutcomeColumns } from "../../protocol/outcome-block.ts";
import type { Effect } from "../effect.ts";
import type { Outcomes } from "../entry.ts";
import { mayWrite } from "../masters/level-table.ts";
import type { Job, State } from "../state.ts";

/** Adds those of the reported facts that belong to the entry's outcomes. */
export function withFacts(
  state: State,
  entry: Outcomes,
  { tasks, attempts, codes }: OutcomeColumns,
  reported: readonly AttemptFacts[],
): Outcomes {
  if (!mayWrite(state, "outcomes", 3)) return entry;
  const byAttempt = new Map(reported.map((one) => [`${one.task}.${one.attempt}`, one]));
  const facts = [...tasks].flatMap((task, i) => {
    const found = byAttempt.get(`${task}.${attempts[i]}`);
    if (!found) return [];
    // The leader may have turned a success into a failure, which must not be reused.
    const { cache: _, ...others } = found;
    return ((codes[i] ?? 0) & ~storedBit) === 0 ? found : others;
  });
  return facts.length > 0 ? { ...entry, v: 3, facts } : entry;
}

/** Returns the number of outcomes that came from the cache. */
export function applyFacts(job: Job, entry: Outcomes, effects: Effect[]): number {
  const { facts = [], payloads = [] } = entry;
  effects.push({ kind: "facts", job: job.number, by: job.spec.by, facts, payloads });
  const reused = facts.filter(({ cache }) => cache?.origin).length;
  const unstored = facts.filter(({ cache }) => cache?.unstored).length;
  const before = job.cached ?? [0, 0];
  if (reused + unstored > 0) job.cached = [before[0] + reused, before[1] + unstored];
  return reused;
}

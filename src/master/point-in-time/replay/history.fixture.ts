// A history in memory, for the tests of replays.

import { apply } from "../../../core/apply.ts";
import type { Effect } from "../../../core/effect.ts";
import type { Entry } from "../../../core/entry.ts";
import { present } from "../../../core/invariants.ts";
import { spelledOut } from "../../../core/jobs/new-job.ts";
import { createState, type State } from "../../../core/state.ts";
import { openBatch, type BatchPosition } from "../../../core/turn.ts";
import type { StoredBatch } from "../../../journal/journal.ts";
import type { When } from "../../../protocol/point-in-time/as-of.ts";
import type { HistoricalState, Visitor } from "../historical-states.ts";
import type { History } from "./what-if.ts";

export interface Batch extends BatchPosition {
  readonly entries: readonly Entry[];
}

/** `quietMs` have passed since the last batch. */
export function historyOf(batches: readonly Batch[], quietMs = 0): History {
  const last = present(batches.at(-1), "batch");
  const indexOf = (when: When) =>
    "index" in when ? when.index : (batches.findLast(({ wall }) => wall <= when.wall)?.index ?? 0);
  const walk = async (since: When, until: When, visitor: Visitor) => {
    const state = createState("test");
    for (const batch of batches.slice(0, indexOf(since))) fold(state, batch, {});
    visitor.begin?.(momentOf(state, since));
    for (const batch of batches.slice(state.index, indexOf(until))) fold(state, batch, visitor);
    return momentOf(state, until);
  };
  return {
    present: { index: last.index, wall: last.wall + quietMs, isCurrent: true },
    oldest: async () => present(batches[0], "batch"),
    at: (when) => walk(when, when, {}),
    walk,
  };
}

function fold(state: State, batch: Batch, visitor: Visitor): void {
  // A replay reads only the position of a batch.
  const stored = batch as unknown as StoredBatch;
  const effects: Effect[] = [];
  openBatch(state, batch);
  for (const entry of batch.entries) {
    visitor.entry?.(state, spelledOut(state, entry), stored);
    apply(state, entry, effects);
  }
  visitor.batch?.(state, stored, effects);
}

function momentOf(state: State, when: When): HistoricalState {
  const wall = "wall" in when ? when.wall : state.wall;
  const asOf = { time: "", batch: state.index, recorded: "" };
  return { state, time: state.time + wall - state.wall, wall, asOf };
}

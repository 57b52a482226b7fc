// Which batches this journal contains. Two journals that were one (a copy of the data directory was put back, or
// started beside the original) have the same id, and give the same indexes and terms to different decisions. They part at
// an election, since every start of a master is one, and each names an incarnation drawn at random. So a batch is
// named beyond doubt by its index, together with the term and the incarnation of the leader that appended it.
//
// The elections are entries that every journal has. They are not part of the digest: masters that do not keep the list
// agree with those that do.

import { limits } from "../protocol/limits.ts";
import type { JournalPosition } from "../protocol/model.ts";
import type { Election, State } from "./state.ts";

export function noteElection(elections: Election[], election: Election): void {
  elections.push(election);
  if (elections.length > limits.electionsMax) elections.shift();
}

/** The last batch applied; null when the state knows of no election, as one from an older snapshot. */
export function positionOf({ elections, index }: State): JournalPosition | null {
  const last = elections.at(-1);
  return last ? { term: last.term, incarnation: last.incarnation, index } : null;
}

/**
 * Whether the batch at this position is one of those that made this state. What is older than the elections known here is
 * taken for contained. A state that is behind the journal's head says no of what it has not applied yet.
 */
export function containsPosition(state: State, position: JournalPosition): boolean {
  const { elections, index } = state;
  if (position.index > index || position.term > state.term) return false;
  const at = elections.findLastIndex(({ term }) => term <= position.term);
  const end = elections[at + 1]?.index ?? Infinity;
  if (position.index >= end) return false;
  const own = elections[at];
  if (!own) return true;
  return own.term === position.term && own.incarnation === position.incarnation;
}

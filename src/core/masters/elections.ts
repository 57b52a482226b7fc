// Determines whether this journal contains a given batch.
//
// A journal can fork when a copy of the data directory is restored or started next to the original. Both
// forks have the same id and reuse indexes and terms for different decisions. They always diverge at an
// election, because a master must be elected after it starts, and each election names a random incarnation.
// So the index, term, and leader's incarnation together identify a batch.
//
// The list of elections is not part of the digest, so masters that do not keep it agree with those that do.

import { limits } from "../../protocol/limits.ts";
import type { JournalPosition } from "../../protocol/model/cluster.ts";
import type { Election, State } from "../state.ts";

export function noteElection(elections: Election[], election: Election): void {
  elections.push(election);
  if (elections.length > limits.electionsMax) elections.shift();
}

/** The position of the last applied batch, or null if no election is known (as in an older snapshot). */
export function positionOf({ elections, index }: State): JournalPosition | null {
  const last = elections.at(-1);
  if (!last) return null;
  const { term, incarnation, wall } = last;
  return wall === undefined
    ? { term, incarnation, index }
    : { term, incarnation, index, electedWall: wall };
}

/**
 * Whether the batch at this position has been applied to this state. A batch older than all known elections
 * is assumed to be. A state that lags behind the journal returns false for batches it has yet to apply.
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

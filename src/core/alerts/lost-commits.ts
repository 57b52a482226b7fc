// Identifies commit losses, and remembers which ones an operator has acknowledged (X30).
//
// A journal that was replaced with an older copy continues with an election (masters/elections.ts), which is called
// its fork here. Every witness of one loss leads to the same fork, however far the journal has grown since. So the
// fork's index identifies the loss, and the fork's record in `state.elections` remembers it.

import type { JournalPosition } from "../../protocol/model/cluster.ts";
import type { Effect } from "../effect.ts";
import { containsPosition } from "../masters/elections.ts";
import { holdsBackAfterLoss } from "../masters/old-rules.ts";
import type { Election, State } from "../state.ts";
import type { RecordedAlert } from "./alert.ts";
import { addLoss, updateLoss } from "../lost-commits/apply.ts";

/** A batch that a witness has seen. A master's files do not name the leader's incarnation. */
interface SeenBatch extends Omit<JournalPosition, "incarnation"> {
  readonly incarnation?: string;
}

/** The journal was found to lack the batches from `first` to `index`. */
interface MissingBatches {
  readonly first: number;
  readonly index: number;
}

export type LostCommitsEvidence = SeenBatch | MissingBatches;

/**
 * Returns the fork that replaced the witness's batches, or undefined if the state shows no loss. The witness must
 * belong to this journal's id.
 */
export function forkOf(state: State, seen: LostCommitsEvidence): Election | undefined {
  const earlier = state.elections.filter(({ index }) => index <= seen.index);
  if ("first" in seen) return earlier.find(({ index }) => index >= seen.first);
  const own = state.elections.find((election) => isTermOf(election, seen));
  if (own) return earlier.find(({ term }) => term > own.term);
  const { term, index, incarnation = "", electedWall } = seen;
  if (containsPosition(state, { term, index, incarnation })) return undefined;
  // The witness's election is missing too. If no election replaced it later, it comes from a copy that has run
  // beside this journal.
  const rivals = earlier.filter((election) => election.term <= term);
  if (electedWall !== undefined) return rivals.find(({ wall = 0 }) => wall > electedWall);
  // Releases up to 0.9.0 do not keep the time of an election.
  return rivals.find(({ loss }) => loss?.leader === incarnation) ?? rivals.at(-1);
}

function isTermOf({ term, incarnation, wall }: Election, seen: SeenBatch): boolean {
  if (term !== seen.term) return false;
  if (seen.incarnation !== undefined) return incarnation === seen.incarnation;
  return wall === undefined || seen.electedWall === undefined || wall === seen.electedWall;
}

/** The fork of a commit loss's alert, unless more than `electionsMax` elections have followed it. */
export function forkAt({ elections }: State, about: string): Election | undefined {
  return elections.find(({ index }) => String(index) === about);
}

/**
 * In a stored journal, a leader of 0.9.0 may have ended the alert, so only the fact `isAcknowledged` counts as an
 * acknowledgement.
 */
export function applyLoss(state: State, alert: RecordedAlert, effects: Effect[]): void {
  const { about, facts = {} } = alert;
  const [batch, isAcknowledged] = [Number(about), facts["isAcknowledged"] === true];
  const fork = forkAt(state, about);
  if (state.losses.known.some((loss) => loss.batch === batch))
    updateLoss(state, { batch, isAcknowledged }, effects);
  // A commit loss that was recorded at an earlier level holds nothing back.
  else if (holdsBackAfterLoss(state) && !fork?.loss && !isAcknowledged) addLoss(state, alert);
  if (!fork) return;
  const [witness, leader] = [String(facts["witness"]), String(facts["leader"])];
  fork.loss = { witness, leader, isAcknowledged };
}

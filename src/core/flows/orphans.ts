// Releases the children of ended tasks. If the task did not succeed, they are cancelled first (F3). This depends only on
// the state, so a new leader finishes what the previous one began.
//
// If any task above it has an undo, a child stays in its family until it is at rest, so the undo only has to wait for the
// family to be removed (Q18). That can take days, so such a family is not polled: its children are added to
// `state.rested`.

import { taskState } from "../../protocol/model.ts";
import { stateOf } from "../columns.ts";
import { jobNumbered } from "../invariants.ts";
import { mayLeaveEnded } from "../jobs/end-job.ts";
import { stopJob } from "../jobs/stop.ts";
import { emit, type Turn } from "../turn.ts";
import { isAwaited } from "../undos/status.ts";
import { waiveUndos } from "../undos/waive.ts";
import { familyAbove } from "./families.ts";
import type { Family } from "./flow.ts";

const childrenPerTurn = 1_000;

export function releaseOrphans(turn: Turn): void {
  const { state } = turn;
  let left = childrenPerTurn;
  // The loop also visits the families that end along the way, so a deep tree ends in few turns.
  for (const family of state.orphans) {
    if (left <= 0) return;
    left -= releaseSome(turn, family, left) + 1;
  }
  for (const child of state.rested) {
    if (left-- <= 0) return;
    state.rested.delete(child);
    // Somebody may have retried its undo since.
    const family = mayLeaveEnded(state, child) && familyAbove(state, child);
    if (family) emitLeft(turn, family, [child.number]);
  }
}

/** Returns the number of children that it has dealt with. */
function releaseSome(turn: Turn, family: Family, most: number): number {
  const { state } = turn;
  const parent = jobNumbered(state, family.job);
  const mayLeave = (child: number) =>
    state.jobs.isPacked(child) || !isAwaited(state, jobNumbered(state, child));
  const children: number[] = [];
  for (const child of family.children.keys()) {
    if (mayLeave(child) && children.push(child) === most) break;
  }
  if (parent.waivesUndos) waiveUndos(turn, children);
  if (stateOf(parent.tasks, family.task) !== taskState.succeeded) {
    for (const child of children) stopJob(turn, child, "parentEnded");
  }
  const leaving = children.filter(mayLeave);
  if (leaving.length > 0 || family.children.size === 0) emitLeft(turn, family, leaving);
  if (children.length < most) state.orphans.delete(family);
  return children.length;
}

function emitLeft(turn: Turn, { job, task }: Family, children: readonly number[]): void {
  emit(turn, { kind: "childrenLeft", v: 1, job, task, children });
}

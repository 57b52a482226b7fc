// Lets the children of ended tasks go. If the task did not succeed, they are cancelled first (F3). This follows
// from the state alone, so the next leader finishes what one has begun.

import { taskState } from "../../protocol/model.ts";
import { stateOf } from "../columns.ts";
import { stopJob } from "../jobs/stop.ts";
import { present } from "../invariants.ts";
import { emit, type Turn } from "../turn.ts";

const childrenPerTurn = 1_000;

export function releaseOrphans(turn: Turn): void {
  let left = childrenPerTurn;
  // The loop also visits the families that end along the way, so a deep tree ends in few turns.
  for (const family of turn.state.orphans) {
    if (left <= 0) return;
    const { job, task } = family;
    const { tasks } = present(turn.state.jobs.get(job), `job ${job}`);
    const children: number[] = [];
    for (const child of family.children.keys()) if (children.push(child) === left) break;
    left -= children.length + 1;
    if (stateOf(tasks, task) !== taskState.succeeded) {
      for (const child of children) stopJob(turn, child, "parentEnded");
    }
    emit(turn, { kind: "childrenLeft", v: 1, job, task, children });
  }
}

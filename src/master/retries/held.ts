// Retries held tasks in their own job (F9), one slice in each turn (K7).
//
// The request's key is recorded with the last slice. A repeated request therefore finishes what a lost leader began, and
// does nothing once all slices are done, even if the tasks have failed again or the job has ended.

import { findKey } from "../../core/jobs/keys.ts";
import type { RequestKey } from "../../core/entry.ts";
import { heldTasksOf, isHeld } from "../../core/flows/held.ts";
import type { Job } from "../../core/state.ts";
import { limits } from "../../protocol/limits.ts";
import { taskState } from "../../protocol/model.ts";
import type { Bearer } from "../access/bearer.ts";
import { propose, readState, toError } from "../deciding/loop/propose.ts";
import type { Master } from "../wiring/parts.ts";

export interface RetryHeldTasks {
  readonly job: number;
  /** Without it, all held tasks of the job are retried. */
  readonly task?: number;
  readonly key: RequestKey | null;
  readonly actor: Bearer;
}

/** Returns false if no such task is held, unless the request repeats an earlier one that retried tasks. */
export async function retryHeldTasks(master: Master, request: RetryHeldTasks): Promise<boolean> {
  const { job, task, key, actor } = request;
  const { known, firsts } = await readState(master, (state) => {
    const found = state.jobs.get(job);
    return {
      known: key && findKey(state, key),
      firsts: found ? slicesOf(found, task) : [],
    };
  });
  if (known?.ok === false) throw toError(known);
  // The key of a retry that made a new job names that job.
  if (known) return known.job === job;
  const count = task === undefined ? limits.sliceTasksMax : 1;
  for (const first of firsts) {
    const last = first === firsts.at(-1) ? { key, actor } : { key: null };
    await propose(master, { kind: "retryHeld", job, first, count, ...last });
  }
  return firsts.length > 0;
}

/** The first task of each slice in which a task may be held. */
function slicesOf(job: Job, task: number | undefined): number[] {
  if (job.stopping !== null || !heldTasksOf(job)) return [];
  if (task !== undefined) return isHeld(job, task) ? [task] : [];
  const firsts: number[] = [];
  const next = (from: number) => job.tasks.state.indexOf(taskState.backoff, from);
  for (let first = next(0); first >= 0; first = next(first + limits.sliceTasksMax)) {
    firsts.push(first);
  }
  return firsts;
}

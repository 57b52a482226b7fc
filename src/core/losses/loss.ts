// What the state knows about the losses that hold back steps with `once` (X31).
//
// Like the elections, this is not part of the digest, and no other part of `apply` depends on it. So `skein restore` can
// add a loss to a state of any level.

import type { JobNumber } from "../../protocol/ids.ts";
import type { Trouble } from "../troubles/trouble.ts";

export interface Losses {
  /** Oldest first. An acknowledged loss stays, because its jobs still lack records. */
  known: readonly Loss[];
  /** By `withheldKey`: the unfinished tasks that wait for an acknowledgement. */
  readonly withheld: Map<string, WithheldTask>;
  /** Derived: the leader must check whether a loss needs its trouble, or a task can continue. */
  needsReview: boolean;
}

export interface Loss {
  /** The first lost batch. */
  readonly batch: number;
  /** The number of the first job that was created after the loss was recorded. */
  readonly nextJob: JobNumber;
  /** The lost span, in wall-clock time. */
  readonly fromWall: number;
  readonly untilWall: number;
  readonly isAcknowledged: boolean;
  readonly acknowledgedWall?: number;
  /** Whether any task was known to use `once` when it was recorded. */
  readonly hadOnceTasks: boolean;
  /** The trouble of a restore, until it begins. Without `hadOnceTasks`, that is when the loss first holds something back. */
  readonly unreported?: Trouble;
}

export interface WithheldTask {
  readonly job: JobNumber;
  readonly task: number;
  /** The steps that it may not begin. The empty name stands for the entire function of an undo. */
  readonly steps: readonly string[];
}

export function withheldKey(job: JobNumber, task: number): string {
  return `${job}/${task}`;
}

export function withheldOf(
  { losses: { withheld } }: { readonly losses: Losses },
  job: JobNumber,
  task: number,
): WithheldTask | undefined {
  return withheld.size === 0 ? undefined : withheld.get(withheldKey(job, task));
}

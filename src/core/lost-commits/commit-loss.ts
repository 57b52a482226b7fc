// What the state knows about commit losses (X31).
//
// Like the elections, this is not part of the digest, and only decisions depend on it. So `skein restore` can add a commit loss
// to a state of any level, and a leader holds jobs back at any level.

import type { JobNumber } from "../../protocol/ids.ts";
import type { RecordedAlert } from "../alerts/alert.ts";

export interface CommitLosses {
  /** Oldest first. An acknowledged loss stays, because its jobs still lack records. */
  known: readonly CommitLoss[];
  /** By `withheldKey`: the unfinished tasks that wait for an acknowledgement. */
  readonly withheld: Map<string, WithheldTask>;
  /** Derived: the leader must check whether a commit loss needs its alert, or a task can continue. */
  needsReview: boolean;
}

export interface CommitLoss {
  /** The first lost batch. */
  readonly batch: number;
  /** The number of the first job that was created after the loss was recorded. */
  readonly nextJob: JobNumber;
  /** The lost span, in wall-clock time. */
  readonly fromWall: number;
  readonly untilWall: number;
  /** For all queues. */
  readonly isAcknowledged: boolean;
  readonly acknowledgedWall?: number;
  /** The queues for which it was acknowledged before that. */
  readonly queues?: readonly { readonly name: string; readonly wall: number }[];
  /** An operator has stated that no job was retried in the lost span. */
  readonly hasNoRetries?: true;
  /** The alert that `skein restore` has prepared. It is stored here until the first leader raises it. */
  readonly unreported?: RecordedAlert;
}

/** Acknowledges a part of a commit loss. The end of its alert acknowledges it for all queues. */
export interface LossNarrowed {
  readonly kind: "lossNarrowed";
  readonly v: 1;
  readonly batch: number;
  /** Null sets `hasNoRetries` instead. */
  readonly queue: string | null;
}

export interface WithheldTask {
  readonly job: JobNumber;
  readonly task: number;
  /** The steps that it may not begin. With the empty name, 0.11.0 withheld the entire function of an undo. */
  readonly steps: readonly string[];
}

/** When the loss was acknowledged for the queue, or Infinity if it has not been. */
export function acknowledgedWallOf(loss: CommitLoss, queue: string): number {
  const own = loss.queues?.find(({ name }) => name === queue);
  return own?.wall ?? loss.acknowledgedWall ?? Infinity;
}

export function isOpenFor(loss: CommitLoss, queue: string): boolean {
  return !loss.isAcknowledged && acknowledgedWallOf(loss, queue) === Infinity;
}

export function withheldKey(job: JobNumber, task: number): string {
  return `${job}/${task}`;
}

export function withheldOf(
  { losses: { withheld } }: { readonly losses: CommitLosses },
  job: JobNumber,
  task: number,
): WithheldTask | undefined {
  return withheld.size === 0 ? undefined : withheld.get(withheldKey(job, task));
}

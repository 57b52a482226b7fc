// The entries for children, sleeping tasks, held tasks, unique names and successors.

import type { JobId, JobNumber, WorkerNumber } from "../../protocol/ids.ts";
import type { AttemptName } from "./flow.ts";
import type { RequestKey } from "../jobs/request-key.ts";

/** The attempt has submitted this child. It follows the child's own entries. */
export interface ChildAdded extends AttemptName {
  readonly kind: "childAdded";
  readonly v: 1;
  readonly child: JobNumber;
  readonly body: string;
  readonly inParts: boolean;
}
/** The attempt takes over a child of an earlier attempt (F2). */
export interface Claimed extends AttemptName {
  readonly kind: "claimed";
  readonly v: 1 | 2;
  readonly child: JobNumber;
  /** Version 2: `child` is a finished run outside the family, of the child whose first run has this id. */
  readonly first?: JobId;
}
/** The attempt sleeps until this child has ended, or until the attempt is over (F5). Version 2 has `ownResult` as its child. */
export interface Lent extends AttemptName {
  readonly kind: "lent";
  readonly v: 1 | 2;
  readonly child: JobNumber;
}
/** A call of the attempt begins or ceases to wait for room. The attempt sleeps meanwhile (P12). */
export interface RoomAwaited extends AttemptName {
  readonly kind: "roomAwaited";
  readonly v: 1;
  readonly on: boolean;
}
/** A claimed child has other inputs than the attempt sends. The attempt is cancelled, and is not charged. */
export interface StartedOver extends AttemptName {
  readonly kind: "startedOver";
  readonly v: 1;
}
/** No attempt of the task can claim these children anymore, so they may be retired (F4). */
export interface ChildrenLeft {
  readonly kind: "childrenLeft";
  readonly v: 1;
  readonly job: JobNumber;
  readonly task: number;
  readonly children: readonly JobNumber[];
}
/** These tasks have failed permanently, and wait for a person. None of them is assigned (F9). */
export interface Held {
  readonly kind: "asking"; // the stored name
  readonly v: 1;
  readonly job: JobNumber;
  readonly first: number;
  readonly count: number;
  readonly reason: number;
}
/** The held tasks in the range become ready. */
export interface HeldRetried {
  readonly kind: "answered"; // the stored name
  readonly v: 1;
  readonly job: JobNumber;
  readonly first: number;
  readonly count: number;
}
/** A request that created no job returned this existing job, and every repeat of that request returns it too (K8). */
export interface KeyNoted {
  readonly kind: "keyNoted";
  readonly v: 1;
  readonly job: JobNumber;
  readonly key: RequestKey;
  /** The request was skipped in favor of this earlier job with the same unique name (F10). */
  readonly skipped: boolean;
}

/** A successor that has not started waits for the ended job `by` again, because an undo is being retried (F12). */
export interface JobBlocked {
  readonly kind: "jobBlocked";
  readonly v: 1;
  readonly job: JobNumber;
  readonly by: JobNumber;
}

/** A job begins or ceases to wait for an earlier one that lacks its ordered key (F17). */
export interface JobFollows {
  readonly kind: "jobFollows";
  readonly v: 1;
  readonly job: JobNumber;
  readonly earlier: JobNumber;
  readonly follows: boolean;
}

/** Precedes the `assigned` entry of an attempt that borrows the permit of one that waits for it (F15). */
export interface PlaceLent extends AttemptName {
  readonly kind: "placeLent";
  readonly v: 1;
  readonly worker: WorkerNumber;
  readonly lender: AttemptName;
}

/** The attempt has long ignored its abort on a hosted worker, and lends its permit until it ends (H8). */
export interface AttemptOverdue extends AttemptName {
  readonly kind: "attemptOverdue";
  readonly v: 1;
}

export type FlowEntry =
  | ChildAdded
  | Claimed
  | Lent
  | RoomAwaited
  | StartedOver
  | ChildrenLeft
  | Held
  | HeldRetried
  | KeyNoted;

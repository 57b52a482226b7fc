// The records of input batches: tasks that one call of a function runs together (R9 to R12). Elsewhere in the core, a
// plain "batch" is one of the journal.
//
// A member is an ordinary task with attempts of its own. The records hold only numbers, so a member that waits for its
// batch to restart can be packed.

import type { JobNumber, WorkerNumber } from "../../protocol/ids.ts";

export interface InputBatch {
  readonly number: number;
  /** See `BatchOrder`. */
  readonly seed: string;
  readonly queue: string;
  /** In the order of the function's inputs. One that has ended stays, so that a restart has the same inputs. */
  members: Member[];
  /** Set from its start until all attempts are over. It takes its permit and its limits in the name of `head`. */
  run: BatchRun | null;
  /** Derived: the members whose attempts are on the worker, and those that are pending. */
  running: number;
  pending: number;
}

export interface BatchRun {
  readonly worker: WorkerNumber;
  readonly head: TaskName;
}

export type TaskName = readonly [job: JobNumber, task: number];

export interface Member {
  readonly batch: InputBatch;
  readonly job: JobNumber;
  readonly task: number;
  /**
   * An `answered` member's attempt is still on its worker, but the function has returned its outcome. A `pending` member
   * has no outcome yet, so the batch must restart for it. A `done` member needs no restart.
   */
  status: "running" | "answered" | "pending" | "done";
  /** Its task has ended, and its input is dropped when it leaves the batch. */
  holdsInput: boolean;
}

/** `Waiting` is a parameter only because its type depends on the state. */
export interface Batching<Waiting> {
  next: number;
  readonly open: Map<number, InputBatch>;
  /** Derived: job → task → member, and their number. A task is in at most one batch. */
  readonly byJob: Map<JobNumber, Map<number, Member>>;
  members: number;
  /** Derived: the members whose attempts are on a worker. */
  running: number;
  /** Derived: the batches that the current entry has left without a running or a pending member (see settle.ts). */
  readonly changed: Set<InputBatch>;
  /** Derived: the ready tasks that may be batched together, and the memory of these wait queues (see wait-queues.ts). */
  readonly waitQueues: Map<string, Waiting>;
  waitQueueBytes: number;
}

export function createBatching<Waiting>(): Batching<Waiting> {
  return {
    next: 1,
    open: new Map(),
    byJob: new Map(),
    members: 0,
    running: 0,
    changed: new Set(),
    waitQueues: new Map(),
    waitQueueBytes: 0,
  };
}

/** The batch takes a permit on the worker. `assigned` entries for its unfinished members follow. */
export interface InputBatchStarted extends BatchRun {
  readonly kind: "inputBatchStarted";
  readonly v: 1;
  readonly batch: number;
  /** Absent in a restart. */
  readonly members?: readonly TaskName[];
}

/** The function has returned an error for this member, so its batch need not restart for it. */
export interface InputAnswered {
  readonly kind: "inputAnswered";
  readonly v: 1;
  readonly job: JobNumber;
  readonly task: number;
}

export type BatchingEntry = InputBatchStarted | InputAnswered;

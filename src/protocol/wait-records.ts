// The NDJSON records in the responses to POST /v1/jobs:submit?wait and POST /v1/jobs:wait. A response ends when all its
// jobs have ended or its timeout expires. The client then sends a new request for the remaining jobs (E3).

import type { CallerRef } from "./apps/caller-id.ts";
import type { Problem } from "./errors.ts";
import type { EndState, JobState, TaskError } from "./model.ts";

/** One record of a response to a batch of submits or waits. Later versions may add kinds. */
export type JobLine = AcceptedRecord | RefusedRecord | OpenedRecord | EndedRecord | DroppedRecord;

/** A wait that lists named jobs also gets their results. `JobLine` is public, so it keeps its released kinds. */
export type WaitRecord = JobLine | ResultRecord | ParkedRecord;

/** The job of a member is stored. `member` counts from 0. */
export interface AcceptedRecord {
  readonly kind: "accepted";
  readonly member: number;
  readonly id: string;
  readonly state: JobState;
  readonly tasks: number;
  readonly isNew?: false;
  readonly skipped?: true;
}

export interface RefusedRecord {
  readonly kind: "refused";
  readonly member: number;
  readonly problem: Problem;
}

/** The first record of a wait. The next request may name `stream` as its `takeOver`. */
export interface OpenedRecord {
  readonly kind: "opened";
  readonly stream: string;
  readonly tookOver: boolean;
}

export interface EndedRecord {
  readonly kind: "ended";
  readonly id: string;
  readonly state: EndState;
  /** All outcomes of a small job, as a base64 outcome stream. */
  readonly outcome?: string;
}

/** A wait for a named job. With `waits: false`, the master reports its current state instead. */
export interface NamedWait extends CallerRef {
  readonly waits?: false | undefined;
}

/** The response of GET /v1/tasks/:task/jobs/:id/result?plain=true. */
export interface NamedResult {
  readonly jobId: string;
  readonly state: JobState;
  readonly result?: unknown;
  /** The JSON of a result that has tags or dates, which `result` would lose. */
  readonly encoded?: string;
  readonly error?: TaskError;
  readonly parked?: ParkedNotice | undefined;
}

/**
 * The awaited job cannot finish without manual action, because `job` is parked. `job` is the awaited job or one of its
 * descendants.
 */
export interface ParkedNotice {
  readonly job: string;
  readonly message: string;
  readonly hint: string;
}

/** The job has not ended, and the master keeps waiting for it. */
export interface ParkedRecord {
  readonly kind: "parked";
  /** The entry of the request. */
  readonly job: string | NamedWait;
  readonly parked: ParkedNotice;
}

export interface ResultRecord {
  readonly kind: "result";
  /** The entry of the request. */
  readonly job: NamedWait;
  /** Absent if the job is missing, or its result is large or unreadable. Request that job individually. */
  readonly item?: NamedResult | undefined;
}

/** The master does not wait for this job. */
export interface DroppedRecord {
  readonly kind: "dropped";
  readonly id: string;
  readonly problem: Problem;
}

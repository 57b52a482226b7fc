// What the state knows about children, sleeping tasks, and held tasks.

import type { JobId, JobNumber, WorkerNumber } from "../../protocol/ids.ts";

/** Stands for a child in `waits` while the attempt's result waits for the store (O15). No job has this number. */
export const ownResult: JobNumber = 0;
/** Stands for a child in `waits` while a call of the attempt waits for room (P12). */
export const roomForCall: JobNumber = -1;

export function isChildWait(awaited: JobNumber): boolean {
  return awaited !== ownResult && awaited !== roomForCall;
}

/** A job gets this when one of its tasks first submits a child, sleeps or is held. */
export interface JobFlow {
  /** The number of children that its tasks have ever submitted. */
  children: number;
  readonly families: Map<number, Family>;
  /** One of its tasks has waited for a child, so none is sent ahead anymore (F8). */
  hasSlept: boolean;
  /** The number of held tasks, and when they end as failed, in cluster time and on the wall clock (F9). */
  held: number;
  heldUntil: number;
  heldUntilWall: number;
  /** Derived: worker → the number of the job's attempts that sleep there. */
  readonly asleepOn: Map<WorkerNumber, number>;
}

/** A task and its children. It lasts through all attempts of the task. */
export interface Family {
  readonly job: JobNumber;
  readonly task: number;
  /** Oldest first. */
  readonly children: Map<JobNumber, Child>;
  /** The submitted children of the task that this one retries, by the id of their first run, oldest first (F2). */
  inherited?: Map<JobId, Child>;
  /** The unfinished children that the current attempt waits for. The task sleeps while there are any. */
  readonly waits: Set<JobNumber>;
  /** The attempt that had to start over, or 0 (F2). */
  startedOver: number;
  /**
   * Since level 11: the number of checkpoints, the attempt that saved the last one, and the count when that attempt
   * began.
   */
  checkpoints?: { readonly count: number; readonly attempt: number; readonly resumed: number };
}

export interface Child {
  /** The hash of the body of its first submit. An inherited child has only a prefix of the hash. */
  readonly body: string;
  /** The submit left the job open, so its body does not cover all inputs. */
  readonly inParts: boolean;
  /** The attempt that submitted the child, and the latest one that submitted or claimed it. Both are 0 once inherited. */
  readonly born: number;
  readonly attempt: number;
  /** Since level 10, for a submitted child: the id of its first run, and what `Parent` says about its submit. */
  readonly first?: JobId;
  readonly work?: string;
  readonly step?: string;
  /** The rank of the version that submitted it first, if its parent has one. */
  readonly rank?: number;
  /** The family's count of checkpoints at its first submit, unless that was 0. */
  readonly interval?: number;
  /** The run whose failure the parent has continued past. */
  readonly final?: JobId;
  /** A run outside the family that the latest claim has returned. */
  readonly reused?: JobNumber;
  /** The later run that has replaced it. */
  readonly continuedBy?: JobNumber;
}

/** One attempt of one task. */
export interface AttemptName {
  readonly job: JobNumber;
  readonly task: number;
  readonly attempt: number;
}

/** What the core must know about a submit that came with a task token. */
export interface Parent extends AttemptName {
  readonly body: string;
  /** The hash of the submit's task and inputs, and of the options that can affect its result. An invoke has none. */
  readonly work?: string | undefined;
  /** The step that submits, or `outsideSteps`. Older workers do not say. */
  readonly step?: string | undefined;
  /** It repeats a submit that 0.11.0 or earlier has made, so a new child would be a second one (F16). */
  readonly isClaimOnly?: boolean | undefined;
  /** The key under which a detached job is recorded (F3). */
  readonly receipt?: string | undefined;
  /** The submit names no queue, or no priority. */
  readonly inherits: { readonly queue: boolean; readonly priority: boolean };
  readonly outlive: boolean;
  /** It is false if the submit has opted out. */
  readonly inheritsTenant?: boolean | undefined;
  /** The request waits for the job's end. */
  readonly waits: boolean;
}

/** The attempt of a job that runs with the permit of another (see loans.ts). */
export interface Loan extends Omit<AttemptName, "job"> {
  readonly lender: AttemptName;
}

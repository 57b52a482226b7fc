// The counts that the point-in-time process collects over a time span, for an incident report.

/** The workers, tasks and queues that a report is about. Their failures are counted separately from the rest. */
export interface Suspects {
  readonly workers: readonly string[];
  readonly tasks: readonly string[];
  readonly queues: readonly string[];
}

export interface SpanQuestion {
  readonly since: number;
  readonly until: number;
  readonly suspects: Suspects;
}

/** How the attempts of one task ended on one worker. */
export interface AttemptCounts {
  readonly task: string;
  readonly worker: string;
  ended: number;
  failed: number;
  /** The successes since the last failure. */
  calm: number;
  /** When the last failure came, or 0. */
  failedAt: number;
}

export interface NamedJob {
  readonly id: string;
  readonly task: string;
  /** When it was submitted. */
  readonly wall: number;
}

export interface FailedJob extends NamedJob {
  /** Tasks that failed permanently. */
  failed: number;
}

export interface ErrorCount {
  readonly message: string;
  count: number;
}

export interface Failures {
  readonly attempts: number;
  readonly tasks: number;
  /** The jobs with the most failed tasks, and how many jobs have any. */
  readonly jobs: readonly FailedJob[];
  readonly jobCount: number;
  readonly errors: readonly ErrorCount[];
}

export interface NewCode {
  readonly wall: number;
  readonly task: string;
  readonly job: string;
  readonly by: string;
  readonly isCommand: boolean;
}

export interface NewVersion {
  readonly wall: number;
  readonly worker: string;
  readonly version: string;
  /** Its version before, or null if it is new in the cluster. */
  readonly was: string | null;
  /** The versions of the other workers that differ from its own. */
  readonly others: readonly string[];
}

export interface SpanFacts {
  /** The part of the span that was counted. */
  readonly since: number;
  readonly until: number;
  /** Why the count ends early: a batch is missing, or the time for counting ran out. */
  readonly cut: "gap" | "time" | null;
  readonly submitted: number;
  readonly succeeded: number;
  /** Successes per second in the minutes before the span, or null if there were too few for an estimate. */
  readonly paceBefore: number | null;
  /** How long work of the kinds that succeeded before the span had to wait, and the successes in that time. */
  readonly backlog: { readonly ms: number; readonly succeeded: number };
  /** The most tasks that waited at once, in the suspected queues if there are any. */
  readonly waitingMax: number;
  /** Attempts that were lost with their worker, by worker. */
  readonly lost: readonly (readonly [worker: string, attempts: number])[];
  /** The first jobs that had such attempts, and how many did. */
  readonly lostJobs: { readonly first: readonly NamedJob[]; readonly total: number };
  /** Failures of the suspects, and those that were not the task's own. */
  readonly blamed: Failures;
  readonly others: Failures;
  readonly ends: readonly AttemptCounts[];
  readonly newCode: readonly NewCode[];
  readonly newVersions: readonly NewVersion[];
}

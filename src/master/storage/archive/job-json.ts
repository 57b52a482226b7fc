// The JSON that the archive stores for a job. Only this file writes and parses it.
//
// This is a storage format: rows are never migrated, so a new field needs a default in `decodeJob`. The API
// builds its job view on top of the record. A field that only the API needs belongs in that view.

import { countsOf, jobStateOf } from "../../../core/explain/job-status.ts";
import { stoppedText } from "../../../core/explain/stopped.ts";
import { labelsOf, wholeSpec } from "../../../core/jobs/kinds.ts";
import type { Job } from "../../../core/state.ts";
import { iso } from "../../../lib/clock.ts";
import type { Dependency, JobSpec, JobState, Labels, TaskCounts } from "../../../protocol/model.ts";

export interface JobRecord {
  readonly id: string;
  readonly number: number;
  readonly state: JobState;
  /** Why the job was stopped early. Older rows lack this field. */
  readonly reason: string | null;
  readonly task: string;
  readonly kind: "function" | "command";
  readonly queue: string;
  readonly priority: number;
  readonly labels: Labels;
  readonly namespace: string;
  readonly by: string;
  readonly parent: string | null;
  readonly retryOf: string | null;
  readonly after: Dependency[];
  readonly tasks: number;
  readonly open: boolean;
  readonly counts: TaskCounts;
  readonly attempts: number;
  readonly attemptsLost: number;
  readonly runMs: number;
  /** Times are in ISO 8601. */
  readonly created: string;
  readonly started: string | null;
  readonly ended: string | null;
  /** The JSON is written before the job retires. `JobRow.retired` has the current value. */
  readonly retired: false;
  /** The number of children that its tasks have submitted. Absent without any. */
  readonly children?: number;
  readonly gang?: { readonly size: number; readonly round: number };
}

export interface JobJson extends JobRecord {
  readonly spec: JobSpec;
}

export function encodeJob(job: Job): string {
  // Spreading the record would take longer than building it.
  return JSON.stringify(Object.assign(jobRecord(job), { spec: wholeSpec(job) }) satisfies JobJson);
}

export function decodeJob(json: string): JobJson {
  // `encodeJob` wrote this, possibly in an earlier version.
  const stored = JSON.parse(json) as Omit<JobJson, "reason"> & Partial<Pick<JobJson, "reason">>;
  return { ...stored, reason: stored.reason ?? null };
}

export function jobRecord(job: Job): JobRecord {
  const { spec } = job;
  const record: JobRecord = {
    id: job.id,
    number: job.number,
    state: jobStateOf(job),
    reason: job.stopping && stoppedText(job.stopping),
    task: spec.task,
    kind: spec.code.kind,
    queue: spec.queue,
    priority: spec.priority,
    labels: labelsOf(job),
    namespace: spec.namespace,
    by: spec.by,
    parent: spec.parent,
    retryOf: spec.retryOf,
    after: [...spec.after],
    tasks: job.tasks.count,
    open: job.open,
    counts: countsOf(job),
    attempts: job.attempts,
    attemptsLost: job.attemptsLost,
    runMs: Math.round(job.runMicros / 1000),
    created: new Date(job.createdWall).toISOString(),
    started: iso(job.startedWall),
    ended: iso(job.endedWall),
    retired: false,
  };
  if (job.gang) Object.assign(record, { gang: { size: job.tasks.count, round: job.gang.round } });
  return job.flow?.children ? Object.assign(record, { children: job.flow.children }) : record;
}

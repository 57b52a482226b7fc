// Copies what followers may see of a job, from the state or from the archive.

import { appOfJob } from "../../../core/apps/scope.ts";
import { phaseOf } from "../../../core/jobs/phases.ts";
import { isPacked, taskCountOf } from "../../../core/packing/scanned.ts";
import type { JobSettings, ScannedJob } from "../../../core/state.ts";
import type { FollowedJob } from "../../../protocol/data/job-changes.ts";
import { taskState } from "../../../protocol/model.ts";
import type { JobRow } from "../../storage/archive/archive.ts";
import { decodeJob } from "../../storage/archive/job-json.ts";
import type { Master } from "../../wiring/parts.ts";
import { readProgress } from "../jobs/progress.ts";

export interface JobSnapshot {
  readonly number: number;
  readonly created: number;
  readonly app: string | undefined;
  readonly job: FollowedJob;
  /** An earlier attempt may have left its progress in the archive. */
  readonly mayHaveProgress?: boolean;
  /** All readers share one look-up. */
  withProgress?: Promise<FollowedJob>;
}

export function snapshotOf({ sessions }: Master, job: ScannedJob): JobSnapshot {
  const { number, id, callerId, spec, createdWall: created, ended } = job;
  const state = ended === "" ? (phaseOf(job) ?? "ready") : ended;
  const isSingle = taskCountOf(job) === 1;
  const isRunning = state === "running";
  const said = isSingle && isRunning ? sessions.hints.progressOf(number, 0) : undefined;
  const hasEarlierAttempt = isPacked(job) ? job.startedWall > 0 : job.attempts > Number(isRunning);
  return {
    number,
    created,
    app: appOfJob(spec),
    job: {
      ...namesOf(id, callerId, spec),
      state,
      progress: isSingle || ended !== "" ? said : shareEnded(job),
      created: iso(created),
      ended: ended === "" ? undefined : iso(job.endedWall),
    },
    mayHaveProgress: isSingle && ended === "" && !said && hasEarlierAttempt,
  };
}

function shareEnded({ tasks: { count, counts } }: ScannedJob): FollowedJob["progress"] {
  const ends = [taskState.succeeded, taskState.failed, taskState.cancelled];
  const ended = ends.reduce((sum: number, state) => sum + (counts[state] ?? 0), 0);
  return { percent: count === 0 ? 0 : Math.floor((100 * ended) / count) };
}

/** For a job that has left the state, and so has ended. */
export function snapshotOfRow(row: JobRow): JobSnapshot & { readonly tenant: string | undefined } {
  const { number, id, created, ended, state } = row;
  const { spec, callerId = "" } = decodeJob(row.json);
  return {
    number,
    created,
    app: appOfJob(spec),
    tenant: spec.tenant,
    job: {
      ...namesOf(id, callerId, spec),
      // A deletion may end a job and remove it in one batch.
      state: state ?? "cancelled",
      created: iso(created),
      ended: ended === null ? undefined : iso(ended),
    },
  };
}

function namesOf(jobId: string, callerId: string, { task, childOf, undoOf, retryOf }: JobSettings) {
  const id = callerId || undefined;
  return {
    jobId,
    id,
    task,
    parent: childOf?.job,
    undoOf: undoOf?.job,
    retryOf: retryOf ?? undefined,
  };
}

/** Adds the progress that a view of the job would have. */
export function completed(
  master: Master,
  snapshot: JobSnapshot,
): FollowedJob | Promise<FollowedJob> {
  const { number, job, mayHaveProgress } = snapshot;
  if (!mayHaveProgress) return job;
  return (snapshot.withProgress ??= readProgress(master, number, 0).then((progress) => {
    return { ...job, progress };
  }));
}

function iso(wall: number): string {
  return new Date(wall).toISOString();
}

// Decides whether a named task is failing, from the latest attempt of each of its recent jobs. Counting jobs instead
// of attempts keeps one bad input with many retries from condemning a task, and a successful retry takes its job's
// failure back. A job that waits for its next attempt counts as failed.
//
// A suspended job counts as sound if it has got further than the failed ones. Otherwise it does not count at all,
// because the suspensions of new jobs would hide a flow whose last step always fails.

import { pastLimits } from "../../../../protocol/limits/past.ts";
import type { Measure } from "./measures.ts";

/** The archive stores this as JSON. */
export interface RecentJobs {
  /** In the order of their latest attempts, oldest first. */
  jobs: RecentJob[];
  /** The version of the latest attempt. */
  version: string;
  /** Set from a change of the version until the new one has proved itself. */
  deploy: string | null;
  hasWorked: boolean;
  /** The first failure, while the task is failing. */
  began: Pick<RecentJob, "wall" | "id"> | null;
}

interface RecentJob {
  readonly job: number;
  readonly wall: number;
  readonly state: "succeeded" | "suspended" | "retrying" | "failed";
  /** Absent for a sound job. */
  readonly id?: string;
  /** As in a `Measure`. Absent for a job that has succeeded, and in rows from before 0.9.0. */
  readonly position?: number;
}

export interface FailingTask extends Pick<RecentJobs, "deploy" | "hasWorked"> {
  readonly task: string;
  /** The wall-clock times and the job ids of the first and the last failure. */
  readonly since: number;
  readonly lastAt: number;
  readonly firstJob: string;
  readonly lastJob: string;
  readonly jobs: number;
  readonly failed: number;
  readonly retrying: number;
}

/** So many sound jobs in a row clear all earlier failures. As many count as recent at any age, for a task that is rare. */
const fewJobs = 5;
const recentMs = 3_600_000;
const freshMs = 600_000;

export function noRecentJobs(): RecentJobs {
  return { jobs: [], version: "", deploy: null, hasWorked: false, began: null };
}

/** Returns whether `recent` has changed. */
export function noteMeasure(recent: RecentJobs, measure: Measure, wall: number): boolean {
  const { kind, job, version, id, position } = measure;
  if (kind === "enqueued" || kind === "started" || kind === "succeeded") return false;
  if (isNoNews(recent, measure, wall)) return false;
  if (version !== "" && version !== recent.version) noteVersion(recent, version);
  const at = recent.jobs.findIndex((one) => one.job === job);
  const [before] = at < 0 ? [] : recent.jobs.splice(at, 1);
  if (kind === "failed") recent.jobs.push({ ...before, job, wall, state: "failed", id });
  else if (kind === "attemptFailed")
    recent.jobs.push({ job, wall, state: "retrying", id, position });
  else if (kind !== "cancelled") {
    if (kind === "attemptSuspended") recent.jobs.push({ job, wall, state: "suspended", position });
    else recent.jobs.push({ job, wall, state: "succeeded" });
    recent.hasWorked = true;
  }
  const failedAt = furthestFailure(recent.jobs);
  if (failedAt > 0)
    recent.jobs = recent.jobs.filter((one) => !isSuspendedBefore(one, failedAt + 1));
  dropOld(recent.jobs, wall);
  judge(recent);
  // During a rolling deploy, the successes of the old version prove nothing about the new one.
  if (version !== "" && !recent.began && endsWell(recent.jobs)) recent.deploy = null;
  return true;
}

/** Another sound job of a busy task without failures changes no verdict. Skipping it spares the archive a write. */
function isNoNews(recent: RecentJobs, { kind, version, position }: Measure, wall: number): boolean {
  const { jobs } = recent;
  const isSound = kind === "attemptSucceeded" || kind === "attemptSuspended";
  if (!isSound || version !== recent.version) return false;
  // Suspensions leave the window when a job fails after them, so jobs that have got further must take their place.
  const reached = kind === "attemptSucceeded" ? Infinity : position;
  if (jobs.some((one) => isSuspendedBefore(one, reached))) return false;
  const isFresh = wall - (jobs[0]?.wall ?? 0) < freshMs;
  return isFresh && jobs.length === pastLimits.failingJobsMax && !jobs.some(isBad);
}

function furthestFailure(jobs: readonly RecentJob[]): number {
  return jobs.reduce((most, one) => (isBad(one) ? Math.max(most, one.position ?? 0) : most), 0);
}

function isSuspendedBefore({ state, position = 0 }: RecentJob, later: number): boolean {
  return state === "suspended" && position < later;
}

/** The jobs of the old version say nothing about the new one. But a failing task stays so until it has worked. */
function noteVersion(recent: RecentJobs, version: string): void {
  if (!recent.began && recent.version !== "") {
    recent.deploy = recent.hasWorked ? version : null;
    recent.jobs = [];
  }
  recent.version = version;
}

function dropOld(jobs: RecentJob[], wall: number): void {
  const isOld = () => jobs.length > fewJobs && wall - (jobs[0]?.wall ?? wall) > recentMs;
  while (jobs.length > pastLimits.failingJobsMax || isOld()) jobs.shift();
}

function judge(recent: RecentJobs): void {
  if (endsWell(recent.jobs) && recent.jobs.some(isBad)) recent.jobs = recent.jobs.slice(-fewJobs);
  const bad = recent.jobs.filter(isBad);
  const isFailing = bad.length >= pastLimits.failingJobsMin && 2 * bad.length > recent.jobs.length;
  recent.began = isFailing ? (recent.began ?? bad[0] ?? null) : null;
}

function endsWell(jobs: readonly RecentJob[]): boolean {
  return jobs.length >= fewJobs && !jobs.slice(-fewJobs).some(isBad);
}

function isBad({ state }: RecentJob): boolean {
  return state === "retrying" || state === "failed";
}

/** The tasks that are failing. The one that began last comes first, because it is the news. */
export function failingAmong(tasks: Iterable<readonly [string, RecentJobs]>): FailingTask[] {
  const failing: FailingTask[] = [];
  for (const [task, { jobs, began, deploy, hasWorked }] of tasks) {
    const last = began && jobs.findLast(isBad);
    if (!began || !last) continue;
    const countOf = (state: RecentJob["state"]) => jobs.filter((one) => one.state === state).length;
    failing.push({
      task,
      deploy,
      hasWorked,
      since: began.wall,
      lastAt: last.wall,
      firstJob: began.id ?? "",
      lastJob: last.id ?? "",
      jobs: jobs.length,
      failed: countOf("failed"),
      retrying: countOf("retrying"),
    });
  }
  return failing.toSorted((a, b) => b.since - a.since || (a.task < b.task ? -1 : 1));
}

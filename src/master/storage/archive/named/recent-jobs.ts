// Decides whether a named task is failing, from the latest attempt of each of its recent jobs. Counting jobs instead of
// attempts keeps one bad input with many retries from marking the task as failing, and a successful retry clears its
// job's failure. A job that waits for its next attempt counts as failed.
//
// A suspended job counts as healthy if it has progressed further than the failed jobs. Otherwise it is ignored, because
// the suspensions of new jobs would hide a workflow whose last step always fails.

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
  /** Absent for a healthy job. */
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

/**
 * This many healthy jobs in a row clear all earlier failures. For tasks that rarely run, the latest this many jobs count
 * as recent at any age.
 */
const fewJobs = 5;
const recentMs = 3_600_000;
const freshMs = 600_000;

export function noRecentJobs(): RecentJobs {
  return { jobs: [], version: "", deploy: null, hasWorked: false, began: null };
}

/** Returns whether `recent` has changed. */
export function noteMeasure(recent: RecentJobs, measure: Measure, wall: number): boolean {
  const { kind, job, version, id, retryOf, position } = measure;
  if (kind === "enqueued" || kind === "started" || kind === "succeeded") return false;
  if (kind === "attemptDeferred" || isNoNews(recent, measure, wall)) return false;
  if (version !== "" && version !== recent.version) noteVersion(recent, version);
  // A manual retry stands for its original, as another attempt would (I20).
  if (retryOf) recent.jobs = recent.jobs.filter((one) => one.id !== retryOf);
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
  recent.jobs = withoutOld(recent.jobs, wall);
  judge(recent);
  // During a rolling deploy, the successes of the old version prove nothing about the new one.
  if (recent.deploy && version !== "" && !recent.began && endsWell(countedAmong(recent.jobs)))
    recent.deploy = null;
  return true;
}

/** Another healthy job cannot change the verdict on a busy task without failures. Skipping it saves the archive a write. */
function isNoNews(recent: RecentJobs, { kind, version, position }: Measure, wall: number): boolean {
  const { jobs } = recent;
  const isSound = kind === "attemptSucceeded" || kind === "attemptSuspended";
  if (!isSound || version !== recent.version) return false;
  // Suspensions stop counting when a job fails after them, so jobs that have got further must take their place.
  const reached = kind === "attemptSucceeded" ? Infinity : position;
  if (jobs.some((one) => isSuspendedBefore(one, reached))) return false;
  const isFresh = wall - (jobs[0]?.wall ?? 0) < freshMs;
  return isFresh && jobs.length === pastLimits.failingJobsMax && !jobs.some(isBad);
}

/**
 * Omits the suspended jobs that have not progressed beyond the failures. A job with more items or retries has more
 * records, so the furthest failure is the threshold only until there are enough failures for a verdict. From then on,
 * that many failures must agree.
 */
function countedAmong(jobs: readonly RecentJob[]): readonly RecentJob[] {
  const positions = jobs.filter(isBad).map(({ position = 0 }) => position);
  positions.sort((a, b) => b - a);
  const failedAt = positions[pastLimits.failingJobsMin - 1] ?? positions[0] ?? 0;
  return failedAt === 0 ? jobs : jobs.filter((one) => !isSuspendedBefore(one, failedAt + 1));
}

function isSuspendedBefore({ state, position = 0 }: RecentJob, later: number): boolean {
  return state === "suspended" && position < later;
}

/** The jobs of the old version say nothing about the new one. But a failing task stays failing until it has worked again. */
function noteVersion(recent: RecentJobs, version: string): void {
  if (!recent.began && recent.version !== "") {
    recent.deploy = recent.hasWorked ? version : null;
    recent.jobs = [];
  }
  recent.version = version;
}

/** Ignored jobs have a separate window, so that they do not evict failures. */
function withoutOld(jobs: readonly RecentJob[], wall: number): RecentJob[] {
  const counted = countedAmong(jobs);
  if (counted.length === jobs.length) return windowOf(jobs, wall);
  const ignored = jobs.filter((one) => !counted.includes(one));
  const kept = new Set([...windowOf(counted, wall), ...windowOf(ignored, wall)]);
  return jobs.filter((one) => kept.has(one));
}

function windowOf(all: readonly RecentJob[], wall: number): RecentJob[] {
  const jobs = all.slice(-pastLimits.failingJobsMax);
  while (jobs.length > fewJobs && wall - (jobs[0]?.wall ?? wall) > recentMs) jobs.shift();
  return jobs;
}

function judge(recent: RecentJobs): void {
  const jobs = countedAmong(recent.jobs);
  const bad = jobs.filter(isBad);
  const hasRecovered = bad.length > 0 && endsWell(jobs);
  if (hasRecovered) recent.jobs = jobs.slice(-fewJobs);
  const isFailing =
    !hasRecovered && bad.length >= pastLimits.failingJobsMin && 2 * bad.length > jobs.length;
  recent.began = isFailing ? (recent.began ?? bad[0] ?? null) : null;
}

function endsWell(jobs: readonly RecentJob[]): boolean {
  return jobs.length >= fewJobs && !jobs.slice(-fewJobs).some(isBad);
}

function isBad({ state }: RecentJob): boolean {
  return state === "retrying" || state === "failed";
}

/** The tasks that are failing. The task that began to fail most recently comes first. */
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
      jobs: countedAmong(jobs).length,
      failed: countOf("failed"),
      retrying: countOf("retrying"),
    });
  }
  return failing.toSorted((a, b) => b.since - a.since || (a.task < b.task ? -1 : 1));
}

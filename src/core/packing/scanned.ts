// Helpers for scans, which get each job as it is stored: an object or a packed row.

import { taskState } from "../../protocol/model.ts";
import type { Job, PackedJob, ScannedJob } from "../state.ts";
import { hashOf } from "./job-index.ts";

export function isPacked(job: ScannedJob): job is PackedJob {
  return "toJob" in job;
}

/** The job with all its fields, for reading. A packed job stays packed. */
export function wholeJob(job: ScannedJob): Job {
  return isPacked(job) ? job.toCopy() : job;
}

/** Unlike `tasks`, it never reads a row's body. */
export function taskCountOf(job: ScannedJob): number {
  return isPacked(job) ? 1 : job.tasks.count;
}

export function isChild(job: ScannedJob): boolean {
  return isPacked(job) ? job.isChild : job.spec.childOf !== undefined;
}

export function isReady(job: ScannedJob): boolean {
  return isPacked(job) ? job.phase === "ready" : (job.tasks.counts[taskState.ready] ?? 0) > 0;
}

/** Avoids parsing the rare fields of most rows. */
export function retryOfJob(job: ScannedJob): string | null {
  return isPacked(job) && !job.mentions("retryOf") ? null : job.spec.retryOf;
}

export function isStopping(job: ScannedJob): boolean {
  return !isPacked(job) && job.stopping !== null;
}

/** Continues a hash with one of the job's ids. Returns undefined if it has no such id. */
export function hashOfId(
  job: ScannedJob,
  name: "id" | "callerId",
  seed: number,
): number | undefined {
  if (isPacked(job)) return job.hashOf(name, seed);
  return job[name] === "" ? undefined : hashOf(job[name], seed);
}

export type JobTest = (job: ScannedJob) => boolean;

/**
 * A fast prefilter, so that a scan need not decode most rows. If it returns false, neither of the job's ids contains
 * the text.
 */
export function mayMention(text: string): JobTest {
  return (job) => !isPacked(job) || job.mentions(text);
}

/** The same for a string among the job's rare fields. */
export function mayHaveValue(value: string): JobTest {
  return mayMention(JSON.stringify(value));
}

/** The same for the value of a label. It also avoids parsing the labels of unpacked jobs. */
export function mayHaveLabel(value: string): JobTest {
  const json = JSON.stringify(value);
  return (job) => (isPacked(job) ? job.mentions(json) : job.labels.includes(json));
}

// Helpers for scans, which get each job as it is stored: an object or a packed row.

import type { Job, PackedJob, ScannedJob } from "../state.ts";

export function isPacked(job: ScannedJob): job is PackedJob {
  return "toJob" in job;
}

/** The job with all its fields, for reading. A packed job stays packed. */
export function wholeJob(job: ScannedJob): Job {
  return isPacked(job) ? job.toJob() : job;
}

export function isChild(job: ScannedJob): boolean {
  return !isPacked(job) && job.spec.childOf !== undefined;
}

export type JobTest = (job: ScannedJob) => boolean;

/** A fast test that spares a scan the decoding of most rows. A job that fails it lacks the text in both its ids. */
export function mayMention(text: string): JobTest {
  return (job) => !isPacked(job) || job.mentions(text);
}

/** The same for a string among the job's rare fields. */
export function mayHaveValue(value: string): JobTest {
  return mayMention(JSON.stringify(value));
}

/** The same for the value of a label. It spares an object the parsing of its labels too. */
export function mayHaveLabel(value: string): JobTest {
  const json = JSON.stringify(value);
  return (job) => (isPacked(job) ? job.mentions(json) : job.labels.includes(json));
}

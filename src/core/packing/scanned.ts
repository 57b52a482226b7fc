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

/** A fast test that spares a scan the decoding of most rows. If it fails, the job's id and caller's id lack the text. */
export function mayMention(job: ScannedJob, text: string): boolean {
  return !isPacked(job) || job.mentions(text);
}

/** The same for the value of a label. It spares an object the parsing of its labels too. */
export function mayHaveLabel(job: ScannedJob, value: string): boolean {
  const json = JSON.stringify(value);
  return isPacked(job) ? job.mentions(json) : job.labels.includes(json);
}

/** The same for a string among the job's rare fields. */
export function mayHaveValue(job: ScannedJob, value: string): boolean {
  return !isPacked(job) || job.mentions(JSON.stringify(value));
}

// How the reference archive reads its rows and blocks.

import { labelOf, type FieldValue } from "../../../protocol/filter.ts";
import { labelPrefix } from "../../../protocol/filter-fields.ts";
import { decodeOutcomes, outcomeItem, type OutcomeItem } from "../../../protocol/outcome-block.ts";
import type { ArchiveEvent, JobRow, RecordedBlock } from "./archive.ts";
import { decodeJob, type JobFacts, type JobJson } from "./job-json.ts";
import { isTrait, searchWords, traitsOf } from "./job-traits.ts";
import { appOfJob } from "../../../core/apps/scope.ts";
import { supersededBy, type Superseded } from "./namesakes.ts";
import type { JobCancelledLate } from "./archive.ts";
import { withLateCancel, withTakeover } from "./job-json.ts";
import type { JobClosedLate, JobRetired, JobTakenOver } from "./archive.ts";

export interface Job {
  row: JobRow;
  readonly facts: JobFacts;
  error?: string | undefined;
  bytes: number;
}

export interface Block extends RecordedBlock {
  readonly job: number;
  readonly worker: string;
  readonly wall: number;
}

export function itemsOf(block: Uint8Array): OutcomeItem[] {
  const columns = decodeOutcomes(block);
  return Array.from({ length: columns.count }, (_, i) => outcomeItem(columns, i));
}

export function valueOf(row: JobRow, field: string): FieldValue {
  if (field.startsWith(labelPrefix)) return labelOf(row.labels, field);
  if (field === "callerId") return jobOf(row).callerId;
  if (field === "search") return searchWords(jobOf(row), row.labels);
  if (field === "app") return appOfJob(jobOf(row).spec);
  if (field === "retried") return String(jobOf(row).retriedBy !== undefined);
  if (field === "replaced") {
    const { retriedBy, replacedBy } = jobOf(row);
    return String((retriedBy ?? replacedBy) !== undefined);
  }
  if (field === "retryOf") return jobOf(row).retryOf;
  if (isTrait(field)) return traitsOf(jobOf(row).spec)[field];
  const { queue, task, by, created, ended } = row;
  return { queue, task, by, created, ended }[field];
}

const decoded = new WeakMap<JobRow, JobJson>();

/** This archive has no index, so every search visits all rows. */
function jobOf(row: JobRow): JobJson {
  const job = decoded.get(row) ?? decodeJob(row.json);
  decoded.set(row, job);
  return job;
}

/** Copies an event's bytes, because the caller may reuse its buffers. */
export function copied(event: ArchiveEvent): ArchiveEvent {
  if (event.kind === "inputs") return { ...event, bytes: event.bytes.slice() };
  if (event.kind === "outcomes") return { ...event, block: event.block.slice() };
  if (event.kind === "attempt") return { ...event, error: event.error?.slice() ?? null };
  return event;
}

/** Call this just before a job is deleted. */
export function markSuperseded(jobs: ReadonlyMap<number, Job>, deleted: number): void {
  const row = jobs.get(deleted)?.row;
  const earlier = () =>
    Array.from(jobs.values(), (job) => job.row)
      .filter(({ number }) => number < deleted)
      .sort((a, b) => b.number - a.number);
  for (const mark of supersededBy(row ? [row] : [], earlier)) takeOver(jobs, mark);
}

export function amendRow(
  jobs: ReadonlyMap<number, Job>,
  event: JobTakenOver | JobCancelledLate | JobClosedLate | JobRetired,
): void {
  if ("by" in event) return takeOver(jobs, event);
  const job = jobs.get(event.job);
  if (!job) return;
  if (event.kind === "cancelledLate") {
    job.row = { ...job.row, json: withLateCancel(job.row.json, event.cancel) };
  } else if (event.kind === "closedLate") {
    const json = JSON.stringify({ ...decodeJob(job.row.json), incomplete: undefined });
    job.row = { ...job.row, json };
  } else job.row = { ...job.row, retired: true };
}

function takeOver(jobs: ReadonlyMap<number, Job>, event: JobTakenOver | Superseded): void {
  const job = jobs.get(event.job);
  if (job) job.row = { ...job.row, json: withTakeover(job.row.json, event.kind, event.by) };
}

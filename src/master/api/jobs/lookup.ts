// Finds a job by its id or a unique prefix, first in the state and then in the archive.

import { heldTasksOf } from "../../../core/flows/held.ts";
import { wholeSpec } from "../../../core/jobs/kinds.ts";
import { phaseOf } from "../../../core/jobs/phases.ts";
import type { ScanOrder } from "../../../core/packing/job-table.ts";
import type { Job, State } from "../../../core/state.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { JobPhase } from "../../../protocol/model.ts";
import type { JobView } from "../../../protocol/views.ts";
import { archiveLimits, type Archive, type JobRow } from "../../storage/archive/archive.ts";
import { headOf, type JobHead } from "../../storage/archive/job-head.ts";
import { decodeJob, jobRecord, type JobJson } from "../../storage/archive/job-json.ts";
import { readState } from "../../deciding/loop/propose.ts";
import { jobIsGone, rangesText } from "../../storage/store-error.ts";
import type { ApiContext } from "../http/handler.ts";
import { viewOfRow } from "./view.ts";
import { mayMention } from "../../../core/packing/scanned.ts";

const idLength = 16;
const matchesMax = archiveLimits.jobsMatchedMax;

/** Returns the job's number. The lookup also counts as a sign of life from the job's client. */
export async function findJob(context: ApiContext, ref: string): Promise<number> {
  const number = await numberOf(context, ref);
  context.watch.touch(number);
  return number;
}

async function numberOf({ master }: ApiContext, ref: string): Promise<number> {
  // The archive finds a prefix by an index, so the state's backlog is scanned only if the archive may lack jobs.
  const isArchived = master.archive.lacks.length === 0 && !master.archive.failure;
  const live = await readState(master, (state) =>
    matchesIn(state, ref, isArchived ? { packed: [] } : {}),
  );
  if (ref.length === idLength && live.size > 0) return [...live.values()][0] ?? 0;
  // The archive also knows the jobs that are in the state.
  const all = new Map(live);
  for (const { id, number } of await master.archive.job(ref)) all.set(id, number);
  const [first, ...others] = all;
  if (!first) throw noSuchJob(ref);
  if (others.length === 0) return first[1];
  throw ambiguousJob(ref, [...all.keys()]);
}

export function noSuchJob(ref: string): SkeinError {
  return new SkeinError("not_found", `There is no job ${ref}.`);
}

export function ambiguousJob(ref: string, ids: readonly string[]): SkeinError {
  const shown = ids
    .toSorted()
    .slice(0, matchesMax - 1)
    .join(", ");
  const more = ids.length >= matchesMax ? " and more" : "";
  return new SkeinError("ambiguous", `${ref} is ambiguous: it matches ${shown}${more}.`);
}

export function matchesIn(state: State, ref: string, among: ScanOrder = {}): Map<string, number> {
  const found = new Map<string, number>();
  if (ref.length === idLength) {
    const number = state.jobNumbers.get(ref);
    if (number !== undefined) found.set(ref, number);
    return found;
  }
  const mayMatch = mayMention(ref);
  for (const job of state.jobs.scan(among)) {
    if (!mayMatch(job) || !job.id.startsWith(ref)) continue;
    found.set(job.id, job.number);
    if (found.size >= matchesMax) break;
  }
  return found;
}

/** Calls `fromLive` if the job is in the state, and otherwise `fromRow` with its archived row. */
export async function readJob<T>(
  context: ApiContext,
  number: number,
  fromLive: (job: Job, state: State, time: number) => T,
  fromRow: (row: JobRow) => T | Promise<T>,
): Promise<T> {
  const { master } = context;
  const seen = await readState(master, (state, time) => {
    const job = state.jobs.get(number);
    return job ? { value: fromLive(job, state, time) } : undefined;
  });
  if (seen) return seen.value;
  const [row] = await master.archive.job(number);
  if (!row) throw jobIsGone();
  return fromRow(row);
}

/** The job in the form in which the archive stores it, even if it is read from the state. */
export function storedJob(context: ApiContext, number: number): Promise<JobJson> {
  const fromState = (job: Job) => ({ ...jobRecord(job), spec: wholeSpec(job) });
  return readJob<JobJson>(context, number, fromState, ({ json }) => decodeJob(json));
}

export interface CurrentHead extends JobHead {
  /** Only an unfinished job has one. */
  readonly phase?: JobPhase | undefined;
  readonly hasHeldTasks?: boolean;
  readonly isDeleting?: boolean;
}

/** Like `storedJob`, but much cheaper for a retired job. */
export async function currentHead(context: ApiContext, number: number): Promise<CurrentHead> {
  const { master } = context;
  const live = await readState(master, (state) => headIn(state, number));
  const head = live ?? (await master.archive.jobHead(number));
  if (!head) throw jobIsGone();
  return head;
}

/** Does what `findJob` and `currentHead` do, for an entire id in a single read. */
export async function findHead(context: ApiContext, ref: string): Promise<CurrentHead> {
  if (ref.length !== idLength) return currentHead(context, await findJob(context, ref));
  const { master, watch } = context;
  const live = await readState(master, (state) => headIn(state, state.jobNumbers.get(ref) ?? 0));
  const head = live ?? (await master.archive.jobHead(ref));
  if (!head) throw noSuchJob(ref);
  watch.touch(head.number);
  return head;
}

function headIn({ jobs, deleting }: State, number: number): CurrentHead | undefined {
  const job = jobs.get(number);
  if (!job) return undefined;
  const head = headOf(Object.assign(jobRecord(job), { spec: job.spec }), job.createdWall);
  const hasHeldTasks = heldTasksOf(job) !== undefined;
  return Object.assign(head, {
    phase: phaseOf(job),
    hasHeldTasks,
    isDeleting: deleting.has(number),
  });
}

/** A deleted job stays in the state while something holds it. Its children and its steps may be gone by then. */
export async function checkNotDeleted(context: ApiContext, number: number): Promise<void> {
  if ((await currentHead(context, number)).isDeleting) throw jobIsGone();
}

export function isNotFound(error: unknown): boolean {
  return error instanceof SkeinError && error.code === "not_found";
}

/** Throws `archive_gone` if this master's archive lacks the job, whose results would never arrive. */
export async function checkArchived({ master }: ApiContext, job: number): Promise<void> {
  const { lacks } = master.archive;
  if (lacks.length === 0 || (await master.archive.job(job)).length > 0) return;
  const text = `Job ${job} was created in batches that are missing from the archive: ${rangesText(lacks)}.`;
  throw new SkeinError("archive_gone", text);
}

/** Returns the `partial` note for reads from an archive that lacks some batches. */
export function lackingPart({ lacks }: Pick<Archive, "lacks">): string | undefined {
  if (lacks.length === 0) return undefined;
  return `This master's archive is missing batches ${rangesText(lacks)}.`;
}

/** Returns the job's view if it is retired, in which case nothing can change it. */
export function retiredView(context: ApiContext, job: number): Promise<JobView | undefined> {
  return readJob<JobView | undefined>(context, job, () => undefined, viewOfRow);
}

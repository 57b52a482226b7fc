// Searches the archive for a later job with a job's caller id or unique name (I14).

import { areNamesakes, areSameWork } from "../../core/flows/unique.ts";
import { fieldIs, type IsTerm } from "../../protocol/filter.ts";
import { jobWithId } from "../lineage/load.ts";
import { decodeJob, type JobJson } from "../storage/archive/job-json.ts";
import type { Master } from "../wiring/parts.ts";

/** The first later job nearly always decides. */
const rowsAtOnce = 8;

export async function successorOf(master: Master, job: JobJson): Promise<string | undefined> {
  if (job.idReusedBy !== undefined || job.spec.unique === undefined) return job.idReusedBy;
  // Only the archive marks the predecessor of a deleted job.
  const row = await jobWithId(master.archive, job.id);
  return row?.supersededBy ?? laterNamesake(master, job, ({ spec }) => areSameWork(job.spec, spec));
}

/** The core also knows the successors that were deleted, or that share only an ordered key. */
export async function startedSuccessorOf(
  master: Master,
  job: JobJson,
): Promise<string | undefined> {
  // The row of an unfinished job does not show its start.
  const hasStarted = ({ number, started }: JobJson) =>
    started !== null || Boolean(master.loop.peek(({ jobs }) => jobs.get(number)?.startedWall));
  const namesake = await laterNamesake(master, job, hasStarted);
  if (namesake !== undefined || job.callerId === undefined) return namesake;
  const terms = [fieldIs("callerId", job.callerId), fieldIs("task", job.spec.task)];
  return firstLater(master, job, terms, hasStarted);
}

type JobTest = (later: JobJson) => boolean;

async function laterNamesake(master: Master, job: JobJson, fits: JobTest) {
  const { unique, uniqueScope, task, by, code } = job.spec;
  if (unique === undefined) return undefined;
  const terms = [fieldIs("unique", unique)];
  if (uniqueScope === "task") terms.push(fieldIs("task", task));
  if (code.kind !== "app") terms.push(fieldIs("by", by));
  return firstLater(
    master,
    job,
    terms,
    (later) => areNamesakes(job.spec, later.spec) && fits(later),
  );
}

async function firstLater(
  { archive }: Master,
  { number }: JobJson,
  terms: readonly IsTerm[],
  fits: JobTest,
): Promise<string | undefined> {
  for (let beyond: number | undefined = number; beyond !== undefined;) {
    const { items } = await archive.jobs({ terms, order: "oldest", limit: rowsAtOnce, beyond });
    const found = items.find(({ json }) => fits(decodeJob(json)));
    if (found) return found.id;
    beyond = items[rowsAtOnce - 1]?.number;
  }
  return undefined;
}

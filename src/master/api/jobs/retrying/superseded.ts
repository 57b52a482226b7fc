// Refuses the retries that would run old work after newer work (I14), or continue work that an undo has reversed (Q19).

import { areNamesakes } from "../../../../core/flows/unique.ts";
import { refuse, type Refusal } from "../../../../core/refusal.ts";
import { overtakerOf, refuseOvertaken } from "../../../../core/settling/retried-undos.ts";
import { SkeinError } from "../../../../protocol/errors.ts";
import type { IsTerm } from "../../../../protocol/filter.ts";
import { shortId } from "../../../../protocol/text.ts";
import { decodeJob, type JobJson } from "../../../storage/archive/job-json.ts";
import type { Master } from "../../../wiring/parts.ts";
import { undoOfTask } from "../../records/undo-views.ts";
import type { Ancestor } from "../../../storage/archive/job-ancestors.ts";
import type { Source } from "./plan.ts";
import { isInvoked } from "./runs.ts";

type Earlier = Source & Pick<JobJson, "callerId" | "idReusedBy" | "supersededBy">;

/** The first later job nearly always decides. */
const rowsAtOnce = 8;

/**
 * Any successor supersedes a job and its descendants. An undo is still owed, so only one that has started does. The
 * core checks that again when it decides, and also knows the successors that were deleted or share only a held key.
 * A retry by id is not refused, and gets the message as a warning.
 */
export async function refusalIfSuperseded(
  master: Master,
  source: Source,
  ancestors: readonly Ancestor[],
): Promise<Refusal | undefined> {
  const overtaker =
    source.spec.undoOf && master.loop.peek((state) => overtakerOf(state, source.spec));
  if (overtaker) return refuseOvertaken(source.id, overtaker);
  const [row] = await master.archive.job(source.number);
  const own: Earlier = row ? decodeJob(row.json) : source;
  for (const { job, isAboveUndo } of [{ job: own, isAboveUndo: false }, ...ancestors]) {
    const successor = await (isAboveUndo ? startedSuccessorOf : successorOf)(master, job);
    if (successor === undefined) continue;
    if (isAboveUndo) return refuseOvertaken(source.id, successor);
    const what = job === own ? "" : ` belongs to job ${job.id}, which`;
    const message = `Job ${source.id}${what} was superseded by job ${successor}, a later job with the same id or unique name.`;
    return refuse("conflict", message, {
      hint: `To run it anyway, retry it by its id: \`skein job retry ${shortId(source.id)}\`.`,
    });
  }
  return isInvoked(ancestors.at(-1)?.job ?? own) ? refuseOrphan(source.id) : undefined;
}

/** Retention may remove a parent before its child. Nothing would then use or undo what the child does. */
function refuseOrphan(id: string): Refusal {
  const message = `Job ${id} is part of a job that is no longer retained, and that may have been undone or superseded.`;
  return refuse("conflict", message, {
    hint: `To run it anyway, retry it by its id: \`skein job retry ${shortId(id)}\`.`,
  });
}

async function successorOf(master: Master, job: Earlier): Promise<string | undefined> {
  return job.idReusedBy ?? job.supersededBy ?? laterNamesake(master, job, () => true);
}

async function startedSuccessorOf(master: Master, job: Earlier): Promise<string | undefined> {
  // The row of an unfinished job does not show its start.
  const hasStarted = ({ number, started }: JobJson) =>
    started !== null || Boolean(master.loop.peek(({ jobs }) => jobs.get(number)?.startedWall));
  const namesake = await laterNamesake(master, job, hasStarted);
  if (namesake !== undefined || job.callerId === undefined) return namesake;
  const terms = [is("callerId", job.callerId), is("task", job.spec.task)];
  return firstLater(master, job, terms, hasStarted);
}

type JobTest = (later: JobJson) => boolean;

async function laterNamesake(master: Master, job: Earlier, fits: JobTest) {
  const { unique, uniqueScope, task, by } = job.spec;
  if (unique === undefined) return undefined;
  const terms = [is("unique", unique), uniqueScope === "task" ? is("task", task) : is("by", by)];
  return firstLater(
    master,
    job,
    terms,
    (later) => areNamesakes(job.spec, later.spec) && fits(later),
  );
}

async function firstLater(
  { archive }: Master,
  { number }: Earlier,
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

function is(field: string, value: string): IsTerm {
  return { kind: "is", field, not: false, values: [value] };
}

/** A cancelled shipment must not continue after its order was refunded. @throws SkeinError `conflict` */
export async function checkNotReversed(
  master: Master,
  { id }: Source,
  ancestors: readonly Ancestor[],
): Promise<void> {
  for (const { job, task, isAboveUndo } of ancestors) {
    if (isAboveUndo || !(await undoOfTask(master, { job: job.number, task }))) continue;
    const message = `Job ${id} cannot be retried, because it is part of job ${job.id}, whose undo reverses its work.`;
    throw new SkeinError("conflict", message, {
      hint: `Once that undo has succeeded, use \`skein job retry ${shortId(job.id)} --from-start\`.`,
    });
  }
}

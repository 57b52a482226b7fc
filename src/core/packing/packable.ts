// Decides which jobs can be packed: waiting jobs with a single task, whose object is not referenced by any index of the
// state.

import { taskState } from "../../protocol/model.ts";
import { isDormant, isLean } from "../columns.ts";
import { isSimple } from "../jobs/job-snapshot.ts";
import { phaseOf } from "../jobs/phases.ts";
import { countsPackedRows } from "../masters/old-rules.ts";
import { spillsBacklog } from "../masters/level-table.ts";
import type { Job, State } from "../state.ts";
import { stepsOf } from "../steps/steps.ts";

type OptionalName = {
  [Name in keyof Job]-?: undefined extends Job[Name] ? Name : never;
}[keyof Job];

/** The optional fields that a row can hold. */
type PackedName =
  | "steps"
  | "versionRank"
  | "hasOnce"
  | "ignoresWall"
  | "backoffWalls"
  | "laterRetries"
  | "retries"
  | "holdsKey"
  | "hasUpstreamEnded";

// A new optional field of `Job` fails to compile here, so that somebody decides whether its jobs can be packed.
// oxfmt-ignore
const residentNames = Object.keys({
  retriedBy: 0, idReusedBy: 0, gang: 0, saves: 0, waivesUndos: 0, suspects: 0, outgrown: 0, raisedMemory: 0,
  cached: 0, overtakenBy: 0, failingSince: 0, lateCancel: 0, closedBySilence: 0,
  parking: 0, storedFields: 0,
} satisfies Record<Exclude<OptionalName, PackedName>, 0>) as OptionalName[];

export function mayPack(state: State, job: Job): boolean {
  if (!hasOneIdleTask(job) || isReferenced(state, job) || !hasOneSortOfTimer(job)) return false;
  return spillsBacklog(state) || (countsPackedRows(state) && fitsOldRow(job));
}

function hasOneIdleTask(job: Job): boolean {
  const { tasks, parts } = job;
  if (job.ended !== "" || job.open || job.stopping !== null || !isLean(job)) return false;
  if (tasks.count !== 1 || (tasks.state[0] ?? 0) >= taskState.assigned) return false;
  return parts.length === 1 && parts[0]?.createdTime === job.createdTime;
}

/** Whether an index holds its object, or a scan looks for it only among the unpacked jobs. */
function isReferenced(state: State, job: Job): boolean {
  const { after, undoOf, serves } = job.spec;
  if (after.length > 0 || (undoOf ?? serves ?? job.data ?? job.flow)) return true;
  if (job.waitsFor.size + job.pairedWith.length + job.dependents.size + job.deaths.size > 0)
    return true;
  if (job.payloads !== job.kind.payloads || stepsOf(job, 0)?.undo) return true;
  return residentNames.some((name) => job[name] !== undefined) || state.parking.due.has(job);
}

/** A row's phase determines what its deadlines mean, so all timers of the job must be of one type. */
function hasOneSortOfTimer(job: Job): boolean {
  const phase = phaseOf(job);
  // A blocked job has no timer, so only its ordered key may block it, and its turn must not have come.
  const awaitsTurn = job.spec.concurrency?.hold === true && !job.hasUpstreamEnded;
  if ((phase === "blocked") !== awaitsTurn) return false;
  if (phase === "suspended") return isDormant(job);
  return phase === "ready" || (stepsOf(job, 0)?.waits.length ?? 0) === 0;
}

/** Whether masters below level 12 can load its row: it is delayed or suspended, and related to no other job. */
export function fitsOldRow(job: Job): boolean {
  if (!isSimple(job) || job.tasks.state[0] === taskState.ready) return false;
  const { unique, childOf, retryOf, concurrency } = job.spec;
  return !concurrency?.hold && (unique ?? childOf ?? retryOf ?? job.retries ?? null) === null;
}

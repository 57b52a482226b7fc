// Keeps the state within the masters' memory (P7). The nearer a request is to finishing accepted work, the later it
// is refused, so a backlog of new work cannot take the room that accepted work needs.

import { limits } from "../protocol/limits.ts";
import { taskState } from "../protocol/model.ts";
import { plural, sizeText } from "../text/format.ts";
import {
  bytesPerJob,
  bytesPerLeanJob,
  bytesPerObject,
  bytesPerPayload,
  bytesPerRun,
} from "./columns.ts";
import {
  bytesOfState,
  bytesPerTask,
  bytesPerTenant,
  bytesPerWaitingJob,
  memoryUse,
  noGrowth,
  shareOf,
} from "./footprint.ts";
import type { Growth, MemoryUse } from "./footprint.ts";
import { bytesPerOccurrence } from "./hooks/occurrences.ts";
import { jobsInPhase } from "./jobs/phases.ts";
import { spillsBacklog } from "./masters/level-table.ts";
import { refuse, type Refusal } from "./refusal.ts";
import type { Job, State } from "./state.ts";
import type { Turn } from "./turn.ts";

type Sized = Pick<Turn, "state" | "memory">;

/** Refuses what would take the state above `share` of its limit. `what` completes "The cluster's memory for". */
export function checkMemory(
  { state, memory }: Sized,
  what: string,
  growth: Growth,
  share = 1,
): Refusal | undefined {
  const use = memoryUse(state, memory, growth);
  if (shareOf(use) <= share) return undefined;
  // The message has no counts, because hooks and schedules journal it.
  const message = `The cluster's memory for ${what} is full: ${limitText(use)}.`;
  return refuse("overloaded", message, { hint: adviceOn(state, use), retryAfter: 5 });
}

/**
 * The refusal does not ask the task to retry, because the queued work that fills the memory may be waiting for that
 * task.
 */
export function checkMemoryOfTask(
  { state, memory }: Sized,
  what: string,
  hint: string,
  growth = noGrowth,
): Refusal | undefined {
  const use = memoryUse(state, memory, growth);
  if (shareOf(use) <= limits.acceptedShare) return undefined;
  const message = `The cluster's memory for queued work is too full for this ${what}: ${limitText(use)}.`;
  return refuse("too_large", message, { hint: `${hint} ${howToRaise(use)}` });
}

/** Refuses more tasks for a job whose columns alone fill the memory, because waiting would never make room. */
export function checkJobFits({ state, memory }: Sized, tasks: number): Refusal | undefined {
  const use = memoryUse(state, memory);
  if (use.bound === "heap" || tasks * bytesPerTask <= use.bytesMax) return undefined;
  const message = `A job with ${plural(tasks, "task")} does not fit in memory: ${limitText(use)}.`;
  return refuse("too_large", message, { hint: `Split it into smaller jobs. ${howToRaise(use)}` });
}

// A small job takes three times the memory once it has started, unless it is suspended. So a backlog that fits would
// outgrow the memory if all of its jobs failed and backed off, or if all of its flows woke up before any could run.

/**
 * Whether first attempts are postponed. This ends when the backoffs of other jobs end, or when the lagging hook catches
 * up.
 */
export function holdsStarts(sized: Sized): boolean {
  if (sized.state.hooks.size > 0 && laggingHook(sized) !== undefined) return true;
  return isCrowdedBy(sized, taskState.backoff);
}

/** The name of a hook whose pending occurrences would outgrow the memory if many more jobs ended (C6). */
export function laggingHook({ state, memory }: Sized): string | undefined {
  for (const { name, waiting } of state.hooks.values()) {
    if (waiting.length < limits.hookWaitingMax) continue;
    return shareOf(memoryUse(state, memory)) > limits.throttleShare ? name : undefined;
  }
  return undefined;
}

/** The jobs of hooks are exempt, because a hook may be what reports the failures. */
export function isFirstStart({ tasks, spec }: Job): boolean {
  return tasks.run === null && spec.hook === undefined;
}

/**
 * A suspended job stays an object if it has children or stored values (see packing/packable.ts). A backlog is admitted
 * at the size of its rows, so it must not start faster than such jobs end. The reserve of other queues stays free.
 */
export function holdsFlowStarts(sized: Sized): boolean {
  return flowStartsLeft(sized) <= 0;
}

/** The memory that a flow's job takes once it has started. Each child takes the same amount again. */
const bytesPerStartedJob = bytesPerJob + bytesPerRun;

/** How many more jobs may be assigned before `holdsFlowStarts`. Those on workers have yet to create their children. */
export function flowStartsLeft({ state, memory }: Sized): number {
  if (state.jobs.packedCount === 0) return Infinity;
  const { bytes, bytesMax } = memoryUse(state, memory);
  // This runs in every turn, and there may be thousands of queues.
  if (bytes < bytesMax / 2) return Infinity;
  let objects = -state.packing.suspended;
  for (const { dormant } of state.queues.values()) objects += dormant;
  if (objects * bytesPerWaitingJob < bytesMax / 20) return Infinity;
  let assigned = 0;
  for (const { active, ahead } of state.workers.values()) assigned += active.size + ahead.length;
  const room = limits.followUpShare * bytesMax - bytes - assigned * bytesPerStartedJob;
  return Math.ceil(room / (2 * bytesPerStartedJob));
}

/** Whether `holdsFlowStarts` applies to the job. Jobs that a suspended job may be waiting for are exempt. */
export function isHeldFlow({ state, memory }: Sized, job: Job): boolean {
  const { kind, spec } = job;
  if (!isFirstStart(job) || (spec.childOf ?? spec.undoOf)) return false;
  if (jobsInPhase(kind, "suspended", false) === 0) return false;
  const backlog = jobsInPhase(kind, "ready", false) * bytesPerWaitingJob;
  return backlog > limits.smallBacklogShare * memoryUse(state, memory).bytesMax;
}

/** Whether suspended tasks must stay suspended. This ends when the woken ones have run, and are not parked. */
export function holdsWakes(sized: Sized): boolean {
  return isCrowdedBy(sized, taskState.ready) || isCrowdedByParked(sized);
}

/** After a bad deploy, each suspended job that wakes is parked, and keeps the memory of a job that has started. */
function isCrowdedByParked({ state, memory }: Sized): boolean {
  let jobs = 0;
  for (const { size } of state.parking.byName.values()) jobs += size;
  if (jobs === 0) return false;
  const use = memoryUse(state, memory);
  return shareOf(use) > limits.throttleShare && jobs >= use.bytesMax / 10 / bytesPerRun;
}

function isCrowdedBy({ state, memory }: Sized, crowd: number): boolean {
  const use = memoryUse(state, memory);
  if (shareOf(use) <= limits.throttleShare) return false;
  // If there are fewer such jobs than this, something else is filling the memory, and work must continue.
  let left = use.bytesMax / 10 / bytesPerRun;
  if (state.underway.size < left) return false;
  for (const { tasks } of state.underway) {
    if (tasks.run !== null && (tasks.counts[crowd] ?? 0) > 0 && --left <= 0) return true;
  }
  return false;
}

/** Delayed jobs were accepted earlier, so they take precedence over new jobs. They leave room for running tasks. */
const delayEndShare = (1 + limits.followUpShare) / 2;

export function isAboveDelayLimit({ state, memory }: Sized): boolean {
  return state.jobs.packedCount > 0 && shareOf(memoryUse(state, memory)) > delayEndShare;
}

/**
 * The queues whose packed jobs must stay delayed although they are due, until their ready jobs have run. A queue
 * without ready jobs is never held, because the jobs that take the memory may be paused or have no worker.
 */
export function queuesHoldingDelays(sized: Sized): ReadonlySet<string> {
  const queues = new Set<string>();
  if (!isAboveDelayLimit(sized)) return queues;
  const { state, memory } = sized;
  let awake = state.wakeChecks.size;
  for (const kind of state.kinds.byNumber.values()) {
    const ready = jobsInPhase(kind, "ready", false) + jobsInPhase(kind, "ready", true);
    if (ready > 0) queues.add(kind.spec.queue);
    awake += ready;
  }
  // As in `isCrowdedBy`, work must continue if something else takes the memory.
  const bytes = packsReadyJobs(state) ? bytesOfTenants(state) : awake * bytesPerLeanJob;
  return bytes >= memoryUse(state, memory).bytesMax / 10 ? queues : new Set();
}

/**
 * Whether ready jobs are packed too. If so, a job that wakes is packed again, and only the record of its tenant takes
 * extra memory.
 */
function packsReadyJobs(state: State): boolean {
  return spillsBacklog(state) && state.packing.spill.objectBytesMax < Infinity;
}

function bytesOfTenants({ queues }: State): number {
  let count = 0;
  for (const { tickets } of queues.values())
    for (const { tenants } of tickets?.values() ?? []) count += tenants.size;
  return count * bytesPerTenant;
}

/** Finished jobs are in the archive too, so their columns may take only a small part of the memory. */
export function hasTooManyFinished({ state, memory }: Sized): boolean {
  if (state.finished.size === 0) return false;
  const bytes = state.finishedTasks * bytesPerTask + state.finished.size * bytesPerRun;
  return bytes > memoryUse(state, memory).bytesMax / 8;
}

// ── text ─────────────────────────────────────────────────────────────────────────────────

export function limitText({ bytesMax, bound, master }: MemoryUse): string {
  if (bound === "ceiling") return `the state is limited to ${sizeText(bytesMax)}`;
  return `the ${bound} of master ${master} has room for ${sizeText(bytesMax)} of state`;
}

/** Says what takes the most memory, how to free it, and how to get more. */
export function adviceOn(state: State, use: MemoryUse): string {
  return `${howToFree(state)} ${howToRaise(use)}`.trim();
}

function howToFree(state: State): string {
  const half = bytesOfState(state) / 2;
  const { payloads, store, userKeys, footprint } = state;
  if (footprint.keys > half) {
    const kind = userKeys.size > state.clients.size ? "with `key`" : "from short-lived clients";
    return `Idempotency keys use most of it until they expire, so submit fewer jobs ${kind}.`;
  }
  const hook = state.hooks
    .values()
    .find(({ waiting }) => waiting.length * bytesPerOccurrence > half / 2);
  if (hook) {
    return `Hook ${hook.name} has ${plural(hook.waiting.length, "pending event")}. Resume, repair or remove it. \`skein hook get ${hook.name}\` shows why they wait.`;
  }
  if (payloads.size * bytesPerPayload + store.objects.size * bytesPerObject > half / 2) {
    return `It tracks ${plural(payloads.size, "large value")}. Delete finished jobs, or shorten their retention with \`skein queue set NAME --keep\`.`;
  }
  const jobs = plural(state.jobs.size - state.finished.size, "unfinished job");
  const others = state.names.size + state.schedules.size;
  const more = others > 0 ? ", or remove names and schedules that are no longer needed" : "";
  return `It holds ${jobs}. Add workers or cancel jobs${more}.`;
}

function howToRaise({ bound, master }: MemoryUse): string {
  if (bound === "ceiling") return "";
  const local =
    "With the option `data`, raise SKEIN_MASTER_MEMORY for the application, and run `skein master stop`.";
  return bound === "heap"
    ? `To raise the limit, restart master ${master} with a larger --max-old-space-size in NODE_OPTIONS. ${local}`
    : `To raise the limit, restart master ${master} with more memory, or a higher --master-memory if it has that option. ${local}`;
}

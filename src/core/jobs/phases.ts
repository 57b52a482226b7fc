// Says what unfinished jobs and tasks are doing, and counts them by that phase. Millions of jobs may wait in packed
// rows (A13), so a count never visits them: each change of a job updates the counters of its kind, of its queue and
// of its named task. The counters are derived, and loading a snapshot rebuilds them.
//
// Read them with `workInQueue`, `workOfNamedTask` and `workIn`. Only ready work is a backlog, because more workers
// would not start any other.

import { jobPhases, taskState, type JobPhase, type PhaseCounts } from "../../protocol/model.ts";
import { stateOf } from "../columns.ts";
import { isHeld } from "../flows/held.ts";
import { isChild, isPacked } from "../packing/scanned.ts";
import type { Job, JobSettings, Kind, Kinds, ScannedJob, State, Tally } from "../state.ts";
import { isSuspended, suspendedIn } from "../steps/steps.ts";
import { setOf } from "../lean.ts";
import { keyBlockerOf } from "../settling/ordered-keys.ts";
import { awaitedUndoIn } from "../settling/successors.ts";
import { isParked, parkedIn } from "../parking/parking.ts";

/** Unfinished jobs and their unfinished tasks. A running task is any that is assigned to a worker. */
export interface Work {
  readonly jobs: PhaseCounts;
  readonly tasks: PhaseCounts;
}

export function workInQueue(state: State, queue: string): Work {
  return workIn(state, [queue]);
}

/** The sum over several queues. */
export function workIn({ kinds }: State, queues: readonly string[]): Work {
  return sumOf(queues.flatMap((queue) => kinds.byQueue.get(queue) ?? []));
}

/** The named jobs of an app's task, in all queues. The keys of `state.kinds.byTask` are all names that have any. */
export function workOfNamedTask({ kinds }: State, task: string): Work {
  const tally = kinds.byTask.get(task);
  return sumOf(tally ? [tally] : []);
}

function sumOf(tallies: readonly Tally[]): Work {
  const work = { jobs: noPhaseCounts(), tasks: noPhaseCounts() };
  for (const { jobs, tasks } of tallies) {
    for (const [index, phase] of jobPhases.entries()) {
      work.jobs[phase] += jobs[index] ?? 0;
      work.tasks[phase] += tasks[index] ?? 0;
    }
  }
  return work;
}

export function noPhaseCounts(): PhaseCounts {
  // oxfmt-ignore
  return { ready: 0, running: 0, delayed: 0, retrying: 0, suspended: 0, held: 0, parked: 0, blocked: 0, open: 0 };
}

export function jobsInPhase({ phases }: Kind, phase: JobPhase, areChildren: boolean): number {
  return phases[jobPhases.indexOf(phase) + (areChildren ? jobPhases.length : 0)] ?? 0;
}

// ── the phase of one job or task ─────────────────────────────────────────────────────────

const ready = jobPhases.indexOf("ready");
const running = jobPhases.indexOf("running");
const delayed = jobPhases.indexOf("delayed");
const retrying = jobPhases.indexOf("retrying");
const suspended = jobPhases.indexOf("suspended");
const held = jobPhases.indexOf("held");
const parked = jobPhases.indexOf("parked");
const blocked = jobPhases.indexOf("blocked");
const open = jobPhases.indexOf("open");

/** Returns undefined for a job that has ended. */
export function phaseOf(job: ScannedJob): JobPhase | undefined {
  return job.ended === "" ? jobPhases[indexOf(job)] : undefined;
}

/** Returns undefined unless the task is `waiting` or in `backoff`, the two states that cover several phases. */
export function phaseOfTask(job: ScannedJob, task: number): JobPhase | undefined {
  const state = stateOf(job.tasks, task);
  if (state === taskState.waiting) return isBlocked(job) ? "blocked" : "delayed";
  if (state !== taskState.backoff) return undefined;
  if (isHeld(job, task)) return "held";
  if (isParked(job, task)) return "parked";
  return isSuspended(job, task) ? "suspended" : "retrying";
}

/** The phase of a job with several tasks is that of its most advanced task. */
function indexOf(job: ScannedJob): number {
  if (isPacked(job)) return jobPhases.indexOf(job.phase);
  const { counts } = job.tasks;
  if ((counts[taskState.assigned] ?? 0) > 0) return running;
  if ((counts[taskState.ready] ?? 0) > 0) return ready;
  if (job.parking && parkedIn(job) > 0) return parked;
  if ((job.flow?.held ?? 0) > 0) return held;
  if (suspendedIn(job) > 0) return suspended;
  if ((counts[taskState.backoff] ?? 0) > 0) return retrying;
  // The waiting tasks of a service's version are unused.
  if ((counts[taskState.waiting] ?? 0) === 0 || job.spec.serves) return open;
  return isBlocked(job) ? blocked : delayed;
}

/** Whether its waiting tasks wait for more than a time. Time passes without an entry, so it must not decide a phase. */
function isBlocked(job: ScannedJob): boolean {
  if (isPacked(job)) return job.phase === "blocked";
  if (job.pairedWith.length > 0) return true;
  if (hasUpstream(job)) return !job.hasUpstreamEnded || job.delayMs === 0;
  // A gang waits for its members, a child for its inputs, and an undo for the key of a job above it.
  return job.delayMs === 0 && ((job.gang ?? job.spec.undoOf) !== undefined || isChild(job));
}

function hasUpstream({ waitsFor, spec }: Job): boolean {
  return waitsFor.size > 0 || spec.concurrency?.hold === true;
}

// ── counting ─────────────────────────────────────────────────────────────────────────────

/** Call this with -1 before anything changes that decides a job's kind or a phase, and with 1 afterward. */
export function countPhase(job: ScannedJob, sign: 1 | -1): void {
  if (job.ended !== "") return;
  const index = indexOf(job);
  const { phases, tallies, watched } = job.kind;
  if (watched.tenants.size > 0 && watched.tenants.has(job.spec.tenant ?? ""))
    watched.changed.add(job.number);
  add(phases, index + (isChild(job) ? jobPhases.length : 0), sign);
  for (const { jobs, tasks } of tallies) {
    add(jobs, index, sign);
    if (isPacked(job)) add(tasks, index, sign);
    else countTasks(tasks, job, sign);
  }
}

/** Call this for a counted job when another job may have begun or ceased to block it. */
export function noteUpstream(state: State, job: Job): void {
  const isFree = hasUpstream(job) && !blockerOf(state, job) ? true : undefined;
  if (isFree === job.hasUpstreamEnded) return;
  countPhase(job, -1);
  job.hasUpstreamEnded = isFree;
  countPhase(job, 1);
}

/** Returns a job in `waitsFor` whose end or undo it waits for, or else the holder of its key. */
export function blockerOf(state: State, job: Job): ScannedJob | undefined {
  for (const number of job.waitsFor) {
    const upstream = state.jobs.peek(number);
    if (!upstream) continue;
    if (isPacked(upstream) || upstream.ended === "") return upstream;
    if (awaitedUndoIn(state, job, upstream)) return upstream;
  }
  return keyBlockerOf(state, job);
}

export function setWaitsFor(state: State, job: Job, upstream: readonly number[]): void {
  countPhase(job, -1);
  job.waitsFor = setOf(upstream);
  countPhase(job, 1);
  noteUpstream(state, job);
  state.touched.jobs.add(job.number);
}

function countTasks(tasks: number[], job: ScannedJob, sign: 1 | -1): void {
  const { counts } = job.tasks;
  add(tasks, ready, sign * (counts[taskState.ready] ?? 0));
  add(tasks, running, sign * (counts[taskState.assigned] ?? 0));
  const waiting = counts[taskState.waiting] ?? 0;
  if (waiting > 0) add(tasks, isBlocked(job) ? blocked : delayed, sign * waiting);
  const backoff = counts[taskState.backoff] ?? 0;
  if (backoff === 0) return;
  const heldTasks = job.flow?.held ?? 0;
  const suspendedTasks = suspendedIn(job);
  add(tasks, held, sign * heldTasks);
  add(tasks, suspended, sign * suspendedTasks);
  add(tasks, parked, sign * parkedIn(job));
  add(tasks, retrying, sign * (backoff - heldTasks - suspendedTasks - parkedIn(job)));
}

function add(counts: number[], index: number, change: number): void {
  if (change !== 0) counts[index] = (counts[index] ?? 0) + change;
}

/** The counters of a new kind. Its own have one counter per phase, and then the same for children. */
export function createCounters(kinds: Kinds, spec: JobSettings): Pick<Kind, "phases" | "tallies"> {
  const tallies = homesOf(kinds, spec).map(([home, name]) => {
    const tally = home.get(name) ?? { kinds: 0, jobs: zeros(), tasks: zeros() };
    home.set(name, tally);
    tally.kinds++;
    return tally;
  });
  return { phases: zeros().concat(zeros()), tallies };
}

/** Called when a kind leaves the state. */
export function dropCounters(kinds: Kinds, { spec }: Kind): void {
  for (const [home, name] of homesOf(kinds, spec)) {
    const tally = home.get(name);
    if (tally && --tally.kinds === 0) home.delete(name);
  }
}

function homesOf({ byQueue, byTask }: Kinds, { code, queue, task }: JobSettings) {
  const ofQueue = [byQueue, queue] as const;
  return code.kind === "app" ? [ofQueue, [byTask, task] as const] : [ofQueue];
}

function zeros(): number[] {
  return jobPhases.map(() => 0);
}

// Adds a job to the state, from either of the two entries that begin one.

import { createJobColumns, bytesOfJob } from "../columns.ts";
import { inheritData } from "../data/job-data.ts";
import { useBundle } from "../data/payload-uses.ts";
import type { Effect } from "../effect.ts";
import type { Entry, JobAdded, JobCreated } from "../entry.ts";
import { addUnique } from "../flows/unique.ts";
import { createGang } from "../gangs/gang.ts";
import { broken, jobNumbered, present } from "../invariants.ts";
import { noDeaths, noJobs, noNumbers, setOf, withJob } from "../lean.ts";
import { addKeyUse } from "../rates/key-limits.ts";
import type { Job, JobSettings, State } from "../state.ts";
import { beginDelay } from "../wall-waits.ts";
import { addDependent, noteRetirable, noteSettling } from "./end-job.ts";
import { rememberKey } from "./keys.ts";
import { holdKind, keysOf, kindNumbered, takeApart } from "./kind-table.ts";
import { labelsOf, withRare } from "./kinds.ts";
import type { RareFields } from "./rare-fields.ts";
import { countPhase, noteUpstream } from "./phases.ts";
import { noteUnderway } from "./underway.ts";
import { holdCallerId } from "../ids/caller-ids.ts";
import { addReader } from "../deletion/readers.ts";
import { dropInput } from "../parts.ts";
import { setUndo } from "../steps/hold.ts";
import { markOnce } from "../steps/once.ts";
import { stepsOf } from "../steps/steps.ts";
import { countJob } from "../footprint.ts";
import { isLinked, trackNew } from "../settling/track.ts";
import { pin } from "../apps/pins.ts";

/** A spec as the state holds it. */
export interface SplitSpec extends Pick<Job, "kind" | "labels" | "delayMs"> {
  readonly callerId?: string | undefined;
  readonly rare: RareFields | null;
}

export function applyJobAdded(state: State, entry: JobAdded, effects: Effect[]): void {
  const { labels, delayMs, rare, callerId } = entry;
  const kind = kindNumbered(state, entry.of);
  addJob(state, entry, { kind, labels, delayMs, rare, callerId }, effects);
}

export function applyJobCreated(state: State, entry: JobCreated, effects: Effect[]): void {
  addJob(state, entry, takeApart(state, entry.spec), effects);
}

/** For readers of the journal: turns `jobAdded` into the entry that has the whole spec. Its kind must be in the state. */
export function spelledOut(state: State, entry: Entry): Entry {
  if (entry.kind !== "jobAdded") return entry;
  const { job, id, of, rare, delayMs, waitsFor, pairedWith, key } = entry;
  const settings = withRare(kindNumbered(state, of).spec, rare);
  const spec = { ...settings, labels: labelsOf(entry), delayMs };
  return { kind: "jobCreated", v: 1, job, id, spec, open: true, waitsFor, pairedWith, key };
}

function addJob(state: State, entry: JobAdded | JobCreated, split: SplitSpec, effects: Effect[]) {
  const job = newJob(entry.job, entry.id, split, state);
  const { spec } = job;
  if (entry.kind === "jobCreated") job.open = entry.open;
  job.waitsFor = setOf(entry.waitsFor);
  if (entry.pairedWith.length > 0) job.pairedWith = entry.pairedWith;
  if (spec.gang) job.gang = createGang();
  holdKind(state, job.kind);
  countPhase(job, 1);
  state.jobs.add(job);
  state.jobNumbers.set(job.id, job.number);
  holdCallerId(state, job);
  noteUnderway(state, job);
  state.nextJob = job.number + 1;
  state.bytes += bytesOfJob(job);
  countJob(state, job, 1);
  if (!spec.serves) state.totals.submitted++;
  (state.queues.get(spec.queue) ?? broken(`queue ${spec.queue} is missing`)).jobs++;
  if (spec.after.length > 0 || job.waitsFor.size > 0) followUpstream(state, job);
  if (isLinked(job)) trackNew(state, job);
  noteUpstream(state, job);
  if (spec.parentRank !== undefined) pin(state, job, spec.parentRank);
  if (spec.undoOf) takeOverUndo(state, job, spec.undoOf);
  if (spec.unique !== undefined) addUnique(state, job);
  if (spec.concurrency !== null) addKeyUse(state, spec, spec.concurrency);
  useBundle(state, job);
  if (entry.key !== null) rememberKey(state, entry.key, job.number);
  if (job.wakeTime > state.time) beginDelay(state, job);
  state.touched.jobs.add(job.number);
  effects.push({ kind: "jobCreated", job: job.number });
}

/** An open job without tasks. All jobs are made here, so that V8 gives them one shape. */
export function newJob(
  number: number,
  id: string,
  { kind, labels, delayMs, rare, callerId = "" }: SplitSpec,
  { time, wall }: Pick<State, "time" | "wall">,
): Job {
  const spec = withRare(kind.spec, rare);
  const { classKey, shareKey, parentKey } = keysOf(kind, spec);
  return {
    number,
    id,
    kind,
    spec,
    labels,
    delayMs,
    callerId,
    classKey,
    shareKey,
    parentKey,
    apartKey: null,
    ticket: 0,
    amounts: kind.amounts,
    createdTime: time,
    createdWall: wall,
    startedWall: 0,
    endedTime: 0,
    endedWall: 0,
    open: true,
    ended: "",
    stopping: null,
    waitsFor: noJobs,
    pairedWith: noNumbers,
    dependents: noJobs,
    paired: noJobs,
    wakeTime: time + delayMs,
    tasks: createJobColumns(kind),
    parts: noParts,
    payloads: kind.payloads,
    data: null,
    flow: null,
    attempts: 0,
    attemptsLost: 0,
    runMicros: 0,
    runCount: 0,
    deaths: noDeaths,
    sumA: 0,
    sumB: 0,
    otherA: 0,
    otherB: 0,
    hashA: 0,
    hashB: 0,
  };
}

const noParts: Job["parts"] = [];

function followUpstream(state: State, job: Job): void {
  addReader(state, job);
  for (const upstream of [...job.waitsFor, ...job.pairedWith]) {
    addDependent(state, jobNumbered(state, upstream), job);
  }
  pairUp(state, job);
  inheritData(state, job);
}

/** The job is a task's undo, or the retry of one that did not succeed. */
function takeOverUndo(
  state: State,
  job: Job,
  { job: id, task }: NonNullable<JobSettings["undoOf"]>,
) {
  const original = jobNumbered(state, state.jobNumbers.get(id) ?? 0);
  const before = present(stepsOf(original, task)?.undo, `the undo of task ${id}/${task}`);
  setUndo(state, original, task, { kind: "running", job: job.number });
  pin(state, job, original.versionRank);
  if (original.hasOnce) markOnce(state, job);
  if (before.kind === "due") dropInput(state, original, task);
  else noteRetirable(state, state.jobs.get(before.job));
  noteSettling(state, original);
}

export function pairUp(state: State, job: Job): void {
  for (const upstream of job.pairedWith) {
    const other = state.jobs.get(upstream);
    if (other) other.paired = withJob(other.paired, job.number);
  }
}

// Lines up the unsettled jobs of each held key, and says whose turn it is (F13).
//
// The tasks of all other jobs in a line stay in the state `waiting`. They are in no class and are not checked again
// until their turn comes, so a backlog costs placement nothing.
//
// The holder is usually the oldest job. It is recorded in `Job.holdsKey` nevertheless, because the retry of a failed
// undo brings an older job back into the line, which must not interrupt a holder that has started.

import { present } from "../invariants.ts";
import { byAge, frontOf, hasJob, insertJob, removeJob } from "../job-line.ts";
import { keyChanged } from "../open-jobs.ts";
import type { HeldKey, Job, JobSettings, State } from "../state.ts";
import { endExclusiveUse } from "./key-sharing.ts";
import { isSettled, jobsAbove } from "./settled.ts";

export function heldKeyOf({ concurrency }: JobSettings): string | undefined {
  return concurrency?.hold ? concurrency.key : undefined;
}

/** The job in whose turn this one runs: the topmost one with a held key, among itself and those above it. */
export function keyOwnerOf(state: State, job: Job): Job | undefined {
  return [job, ...jobsAbove(state, job.spec)].findLast(({ spec }) => spec.concurrency?.hold);
}

/** The key in whose line the job has a place of its own. */
export function ownKeyOf(state: State, job: Job): string | undefined {
  const key = heldKeyOf(job.spec);
  return key !== undefined && keyOwnerOf(state, job) === job ? key : undefined;
}

export function lineOf({ heldKeys }: State, { spec }: Job): HeldKey | undefined {
  const key = heldKeyOf(spec);
  return key === undefined ? undefined : heldKeys.get(key);
}

/** The job that holds the key, or that takes it as soon as its delay and its dependencies allow. */
export function turnOf(line: HeldKey | undefined): Job | undefined {
  return line && (line.holder ?? frontOf(line));
}

/** Returns the job whose turn it is, if this one must wait for it. */
export function keyBlockerOf(state: State, job: Job): Job | undefined {
  const owner = mayNeedTurn(job) ? keyOwnerOf(state, job) : undefined;
  const current = owner && turnOf(lineOf(state, owner));
  return current === owner ? undefined : current;
}

/** A child without the key needs no check, because its parent had the turn when it submitted the child. */
function mayNeedTurn({ spec }: Job): boolean {
  return spec.concurrency?.hold === true || spec.undoOf !== undefined;
}

/** The job that it follows task by task may still need the key, so this one does not take it before that has ended. */
export function awaitsPairedEnd(state: State, job: Job): boolean {
  if (job.pairedWith.length === 0 || ownKeyOf(state, job) === undefined) return false;
  return job.pairedWith.some((number) => state.jobs.get(number)?.ended === "");
}

/** A child with the key that a job above it holds runs under that key, even if it lacks `hold`. */
export function childConcurrency(
  state: State,
  { concurrency }: JobSettings,
  parent: Job,
): JobSettings["concurrency"] {
  const owner = concurrency && keyOwnerOf(state, parent);
  if (!owner || heldKeyOf(owner.spec) !== concurrency.key) return concurrency;
  return { ...concurrency, limit: 1, hold: true };
}

/** Called when waiting or new tasks of the job become ready. */
export function takeKey(state: State, job: Job): void {
  const owner = mayNeedTurn(job) ? keyOwnerOf(state, job) : undefined;
  const line = owner && lineOf(state, owner);
  if (!line || line.holder) return;
  line.holder = owner;
  owner.holdsKey = true;
  state.touched.jobs.add(owner.number);
  keyChanged(state, present(heldKeyOf(owner.spec), "held key"));
}

export function releaseKey(state: State, job: Job): void {
  const line = lineOf(state, job);
  if (line?.holder !== job) return;
  line.holder = undefined;
  job.holdsKey = undefined;
  state.touched.jobs.add(job.number);
  const key = present(heldKeyOf(job.spec), "held key");
  endExclusiveUse(state, key);
  keyChanged(state, key);
}

/** Keeps the job in its key's line for exactly as long as it is unsettled. */
export function updateLine(state: State, job: Job): void {
  const key = ownKeyOf(state, job);
  if (key === undefined) return;
  const line = state.heldKeys.get(key) ?? { blocks: [], size: 0, holder: undefined };
  const belongs = !isSettled(state, job);
  if (belongs === hasJob(line, job, byAge)) return;
  if (belongs) {
    insertJob(line, job, byAge);
    state.heldKeys.set(key, line);
    // Only a job from a snapshot enters the line as its holder.
    if (job.holdsKey) {
      line.holder = job;
      keyChanged(state, key);
    }
    return;
  }
  releaseKey(state, job);
  removeJob(line, job, byAge);
  if (line.size === 0) state.heldKeys.delete(key);
}

// Relates a job to its predecessors, whose undos it must wait for (F12). A successor is a later job with the same
// unique name or caller's id, a second retry of one job, or the replacement of a child.
//
// Predecessors are found by name, and not through the job that the new one replaces. That job may have been cancelled
// or deleted while it was itself waiting for an earlier undo.

import {
  areNamesakes,
  areOfSeparateApps,
  stoppingNamesakesOf,
  uniqueKeyOf,
} from "../flows/unique.ts";
import { setMember } from "../lean.ts";
import {
  joinsUniqueScopes,
  overtakesPredecessors,
  separatesPredecessorsByApp,
} from "../masters/old-rules.ts";
import type { Job, JobSettings, State } from "../state.ts";
import { nothing } from "../steps/steps.ts";
import { waitQueueNameOf } from "./ordered-keys.ts";
import { idAbove, isOutstanding, isSettled, undoingIn } from "./settled.ts";

type Named = Pick<Job, "id" | "spec" | "callerId">;

type Relation = (a: JobSettings, b: JobSettings) => boolean;

const uniquePrefix = "unique ";

/** The jobs whose undos a new job must wait for, oldest first. */
export function undoingPredecessorsOf(state: State, job: Named): readonly Job[] {
  const isUnique = job.spec.unique !== undefined;
  if (state.predecessors.size === 0 && !isUnique) return nothing;
  const stopping = isUnique ? stoppingNamesakesOf(state, job.spec) : nothing;
  return [...stopping, ...predecessorsNamed(state, job, namesOf(job), areNamesakes)]
    .filter((one) => undoingIn(state, one))
    .sort((a, b) => a.number - b.number);
}

/** For an ended job in `job.waitsFor`: the job whose undo it still waits for. A mere dependent waits for none. */
export function awaitedUndoIn(state: State, job: Job, upstream: Job): Job | undefined {
  if (upstream.ended === "succeeded") return undefined;
  // The names come first, because the search visits all children, and this is called whenever one of them ends.
  const isSuccessor =
    replaces(job, upstream) || sharesName(job, upstream) || followsAsUnkeyed(job, upstream);
  return isSuccessor ? undoingIn(state, upstream) : undefined;
}

/** For a job in `job.waitsFor`: whether it is there only because it predates the job's ordered key (F17). */
export function followsAsUnkeyed(job: Job, earlier: Job): boolean {
  const { spec } = job;
  if (!spec.concurrency?.hold || idAbove(spec) !== undefined || sharesName(job, earlier))
    return false;
  return spec.task === earlier.spec.task && !spec.after.some((one) => one.job === earlier.id);
}

export function sharesName(job: Job, other: Job, sharesUnique: Relation = areNamesakes): boolean {
  const names = namesOf(job);
  return namesOf(other).some(
    (name) =>
      names.includes(name) &&
      (!name.startsWith(uniquePrefix) || sharesUnique(job.spec, other.spec)),
  );
}

/** Use this in place of `areNamesakes` wherever an entry is applied. */
export function namesakesInFold(state: State): Relation {
  return joinsUniqueScopes(state) ? areNamesakes : (a, b) => uniqueKeyOf(a) === uniqueKeyOf(b);
}

/**
 * For a job in `job.waitsFor`: whether it is an earlier run, or a sibling with the same task that is not a dependency.
 * This reads no family, because a replacement may outlive its parent.
 */
export function replaces({ spec }: Job, upstream: Job): boolean {
  const [own, other] = [spec.childOf, upstream.spec.childOf];
  if (!own) return false;
  const isSibling = own.job === other?.job && own.task === other.task;
  if (!isSibling && !spec.firstRun) return false;
  return spec.task === upstream.spec.task && !spec.after.some(({ job }) => job === upstream.id);
}

/**
 * Called when a job gets its first attempt. From now on, the retry of an earlier job's failed undo could reverse this
 * job's work. The mark is on the earlier job, because this one may be deleted long before that retry.
 */
export function overtakePredecessors(state: State, job: Job): void {
  if (state.predecessors.size === 0 || !overtakesPredecessors(state)) return;
  const sharesUnique: Relation = (a, b) =>
    namesakesInFold(state)(a, b) && !(separatesPredecessorsByApp(state) && areOfSeparateApps(a, b));
  for (const earlier of predecessorsNamed(state, job, namesAndKeyOf(state, job), sharesUnique)) {
    if (earlier.number >= job.number || earlier.overtakenBy !== undefined) continue;
    earlier.overtakenBy = job.id;
    state.touched.jobs.add(earlier.number);
    indexPredecessor(state, earlier);
  }
}

/** Keeps an unsuccessful job in the index for as long as a successor may have to wait for it, or to mark it. */
export function indexPredecessor(state: State, job: Job): void {
  if (job.ended === "" || job.ended === "succeeded") return;
  const matters =
    job.overtakenBy === undefined ? isOutstanding(state, job) : !isSettled(state, job);
  if (!matters) return dropPredecessor(state, job);
  for (const name of namesAndKeyOf(state, job)) setMember(state.predecessors, name, job, true);
}

export function dropPredecessor(state: State, job: Job): void {
  if (!isPredecessor(state, job)) return;
  for (const name of namesAndKeyOf(state, job)) setMember(state.predecessors, name, job, false);
}

export function isPredecessor({ predecessors }: State, job: Job): boolean {
  return predecessors.get(job.id)?.has(job) === true;
}

function predecessorsNamed(
  state: State,
  { spec }: Named,
  names: readonly string[],
  sharesUnique: Relation,
): Set<Job> {
  const found = new Set<Job>();
  for (const name of names) {
    const isUnique = name.startsWith(uniquePrefix);
    for (const job of state.predecessors.get(name) ?? nothing) {
      if (!isUnique || sharesUnique(spec, job.spec)) found.add(job);
    }
  }
  return found;
}

/** A successor shares at least one of these with its predecessor. */
function namesOf({ id, spec, callerId }: Named): string[] {
  const names = [id];
  if (spec.retryOf !== null) names.push(spec.retryOf);
  if (callerId !== "") names.push(`id ${spec.task} ${callerId}`);
  if (spec.unique !== undefined) names.push(uniquePrefix + spec.unique);
  return names;
}

/**
 * The next holder of an ordered key also counts as overtaking the job. It needs no dependency, because it is in the
 * key's wait queue.
 */
function namesAndKeyOf(state: State, job: Job): string[] {
  const waitQueue = waitQueueNameOf(state, job);
  return waitQueue === undefined
    ? namesOf(job)
    : [...namesOf(job), `line ${JSON.stringify(waitQueue)}`];
}

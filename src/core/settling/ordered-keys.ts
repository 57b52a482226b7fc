// Queues the unsettled jobs of each ordered key, and says whose turn it is (F13). Users request such a key with
// `concurrency.hold`.
//
// The tasks of all other jobs in a wait queue stay in the state `waiting`. They are in no class and are not checked again
// until their turn comes, so a backlog costs placement nothing.
//
// The holder is usually the oldest job. It is recorded in `Job.holdsKey` nevertheless, because the retry of a failed
// undo brings an older job back into the wait queue, which must not interrupt a holder that has started.
//
// Descendants of a holder that ask for its key would wait forever in the key's wait queue. They form an inner wait queue, which
// is stored under that holder's number and follows the same rules.

import { present } from "../invariants.ts";
import { firstOf, hasJob, insertJob, removeJob } from "../wait-queue.ts";
import { keyChanged } from "../open-jobs.ts";
import type { OrderedKey, Job, JobSettings, State } from "../state.ts";
import { endExclusiveUse } from "./key-sharing.ts";
import { isSettled, jobsAbove } from "./settled.ts";

export function orderedKeyOf({ concurrency }: JobSettings): string | undefined {
  return concurrency?.hold ? concurrency.key : undefined;
}

/** The jobs, among this job and those above it, whose ordered keys this job runs under, nearest first. */
export function keyOwnersOf(state: State, job: Job): Job[] {
  const ordered = [job, ...jobsAbove(state, job.spec)].filter(({ spec }) => spec.concurrency?.hold);
  // An undo holds the key together with the job that it undoes.
  return ordered.filter((one) => !one.spec.undoOf || one === ordered.at(-1));
}

/** The name of the wait queue in which the job has a position of its own. */
export function waitQueueNameOf(state: State, job: Job): string | number | undefined {
  const key = orderedKeyOf(job.spec);
  if (key === undefined) return undefined;
  const [nearest, outer] = keyOwnersOf(state, job);
  return nearest === job ? (outer?.number ?? key) : undefined;
}

export function waitQueueOf(state: State, job: Job): OrderedKey | undefined {
  const name = waitQueueNameOf(state, job);
  return name === undefined ? undefined : state.orderedKeys.get(name);
}

/** The job that holds the key, or that takes it as soon as its delay and its dependencies allow. */
export function turnOf(waitQueue: OrderedKey | undefined): Job | undefined {
  return waitQueue?.jobs.get(waitQueue.holder || firstOf(waitQueue));
}

/** Returns the job that holds the key or is next to take it, if this job must wait for that job. */
export function keyBlockerOf(state: State, job: Job): Job | undefined {
  if (!mayNeedTurn(job)) return undefined;
  for (const owner of keyOwnersOf(state, job).toReversed()) {
    const current = turnOf(waitQueueOf(state, owner));
    if (current && current.number !== owner.number) return current;
  }
  return undefined;
}

/** A child without an ordered key needs no check, because its parent held the key when it submitted the child. */
function mayNeedTurn({ spec }: Job): boolean {
  return spec.concurrency?.hold === true || spec.undoOf !== undefined;
}

/** A paired upstream job may still need the key, so this job does not take the key until that job has ended. */
export function awaitsPairedEnd(state: State, job: Job): boolean {
  if (job.pairedWith.length === 0 || !waitQueueOf(state, job)) return false;
  return job.pairedWith.some((number) => state.jobs.get(number)?.ended === "");
}

/** A child with the key that a job above it holds runs under that key, even if it lacks `hold`. */
export function childConcurrency(
  state: State,
  { concurrency }: JobSettings,
  parent: Job,
): JobSettings["concurrency"] {
  const owner = concurrency && keyOwnersOf(state, parent)[0];
  if (!owner || orderedKeyOf(owner.spec) !== concurrency.key) return concurrency;
  return { ...concurrency, limit: 1, hold: true };
}

/** Called when waiting or new tasks of the job become ready. */
export function takeKey(state: State, job: Job): void {
  if (!mayNeedTurn(job)) return;
  for (const owner of keyOwnersOf(state, job)) {
    const waitQueue = waitQueueOf(state, owner);
    if (!waitQueue || waitQueue.holder !== 0) continue;
    waitQueue.holder = owner.number;
    owner.holdsKey = true;
    state.touched.jobs.add(owner.number);
    keyChanged(state, present(orderedKeyOf(owner.spec), "ordered key"));
  }
}

export function releaseKey(state: State, job: Job): void {
  const waitQueue = waitQueueOf(state, job);
  if (waitQueue?.holder !== job.number) return;
  waitQueue.holder = 0;
  job.holdsKey = undefined;
  state.touched.jobs.add(job.number);
  const key = present(orderedKeyOf(job.spec), "ordered key");
  if (waitQueue !== state.orderedKeys.get(key)) return;
  endExclusiveUse(state, key);
  keyChanged(state, key);
}

/** Keeps the job in its key's wait queue for exactly as long as it is unsettled. */
export function updateWaitQueue(state: State, job: Job): void {
  const name = waitQueueNameOf(state, job);
  if (name === undefined) return;
  const waitQueue = state.orderedKeys.get(name) ?? makeOrderedKey(state);
  const belongs = !isSettled(state, job);
  if (belongs === hasJob(waitQueue, job.number)) return;
  if (belongs) {
    insertJob(waitQueue, job.number);
    state.orderedKeys.set(name, waitQueue);
    // Only a job from a snapshot enters the wait queue as its holder.
    if (job.holdsKey) {
      waitQueue.holder = job.number;
      keyChanged(state, present(orderedKeyOf(job.spec), "ordered key"));
    }
    return;
  }
  releaseKey(state, job);
  removeJob(waitQueue, job.number);
  if (waitQueue.size === 0) state.orderedKeys.delete(name);
}

function makeOrderedKey({ jobs }: State): OrderedKey {
  return { jobs, blocks: [], tickets: null, size: 0, holder: 0 };
}

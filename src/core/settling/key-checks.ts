// Refuses the uses of an ordered key that could deadlock, or that would not run one at a time (F14).
//
// A new job waits only for older ones: its dependencies, its predecessors, and those ahead of it in its key's wait queue.
// That alone cannot form a cycle. The exception is a child, which an older job waits for, so children are checked.

import { tooManyInputs } from "../../protocol/model/concurrency.ts";
import { jobNumbered } from "../invariants.ts";
import { numbersIn } from "../wait-queue.ts";
import { isPacked } from "../packing/scanned.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { OrderedKey, Job, JobSettings, State } from "../state.ts";
import { orderedKeyOf, keyOwnersOf, waitQueueOf } from "./ordered-keys.ts";
import { jobAbove, jobsAbove } from "./settled.ts";

/** The key for whose holder a new job may have to wait. */
export function awaitedKeyOf(
  { orderedKeys }: State,
  { concurrency }: JobSettings,
): string | undefined {
  if (concurrency === null) return undefined;
  return concurrency.hold || orderedKeys.has(concurrency.key) ? concurrency.key : undefined;
}

/** A wait queue orders jobs, not their tasks. The members of a gang are meant to run together. */
export function checkOrderedKeySize(spec: JobSettings, tasks: number): Refusal | undefined {
  const key = orderedKeyOf(spec);
  if (key === undefined || tasks <= 1 || spec.gang) return undefined;
  const { message, hint } = tooManyInputs(key);
  return refuse("invalid", message, { hint });
}

export function checkChildKey(state: State, child: JobSettings, parent: Job): Refusal | undefined {
  const key = awaitedKeyOf(state, child);
  if (key === undefined) return undefined;
  const [owner] = keyOwnersOf(state, parent);
  const ownerKey = owner && orderedKeyOf(owner.spec);
  if (owner && ownerKey !== key) {
    const message = `Job ${owner.id} holds the key ${JSON.stringify(ownerKey)} until its children have finished, and this child needs the ordered key ${JSON.stringify(key)}. Two such jobs could wait for each other forever.`;
    return refuse("cannot_wait", message, {
      hint: "Use one key for both, or enqueue the job and do not wait for it.",
    });
  }
  const waitQueue = child.concurrency?.hold
    ? state.orderedKeys.get(owner?.number ?? key)
    : undefined;
  const waiter = waitQueue && waiterIn(state, waitQueue, parent);
  if (!waiter) return undefined;
  const message = `This child would wait for the ordered key ${JSON.stringify(key)} behind job ${waiter.id}, which is waiting for job ${parent.id}.`;
  const isInUndo = jobsAbove(state, child).some(({ spec }) => spec.undoOf);
  return refuse("cannot_wait", message, {
    hint: isInUndo
      ? "An undo runs under the key of the job that it reverses, so enqueue such jobs with this ordered key. To finish this undo, retry it by its id once the waiting job has ended."
      : "Give the parent the same ordered key, or enqueue the job and do not wait for it.",
  });
}

/** Finds a job in the wait queue that waits for `start`, directly or through others. */
function waiterIn(state: State, wanted: OrderedKey, start: Job): Job | undefined {
  const waiters = new Set([start]);
  /** For each other wait queue, the oldest job whose followers have been added. */
  const reached = new Map<OrderedKey, number>();
  // The loop also visits the jobs that it adds.
  for (const job of waiters) {
    const waitQueue = waitQueueOf(state, job);
    if (waitQueue === wanted) return job;
    // Nothing waits for the children of a successful job, except for its key.
    const dependents = job.ended === "succeeded" ? [] : job.dependents;
    for (const dependent of dependents) waiters.add(jobNumbered(state, dependent));
    const above = jobAbove(state, job.spec);
    if (above) waiters.add(above);
    if (!waitQueue || job.number >= (reached.get(waitQueue) ?? Infinity)) continue;
    reached.set(waitQueue, job.number);
    for (const number of numbersIn(waitQueue)) {
      const behind = number > job.number && state.jobs.peek(number);
      if (!behind) continue;
      // The wait queue may be a large backlog. Most of its jobs have no waiters except the jobs behind them in that
      // queue.
      if (!isPacked(behind) && behind.dependents.size > 0) waiters.add(behind);
      const itsAbove = (!isPacked(behind) || behind.isChild) && jobAbove(state, behind.spec);
      if (itsAbove) waiters.add(itsAbove);
    }
  }
  return undefined;
}

// Refuses a task's wait for a job that cannot start until that task has ended (F14). The state shows whether the task
// itself blocks the job. A longer cycle may include the waits of other attempts, which only the leader knows.

import { taskState } from "../../protocol/model.ts";
import { stepLabel } from "../../protocol/model/steps.ts";
import { unended } from "../columns.ts";
import { labelsOf } from "../jobs/kinds.ts";
import { isPacked } from "../packing/scanned.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { Job, ScannedJob, State } from "../state.ts";
import { orderedKeyOf, keyBlockerOf, keyOwnersOf } from "./ordered-keys.ts";
import { holderAheadOf } from "./key-sharing.ts";
import { isLeftRunning, jobsAbove, outstandingBelow, scanBelow } from "./settled.ts";
import { awaitedUndoIn } from "./successors.ts";

export function checkEndlessWait(state: State, waiter: Job, awaited: Job): Refusal | undefined {
  if (awaited.ended !== "") return undefined;
  if (isBehindUndo(state, waiter, awaited)) {
    const message = `Job ${awaited.id} cannot start until this undo has ended, so the wait would never end.`;
    return refuse("cannot_wait", message, { hint: "Enqueue the job, and do not wait for it." });
  }
  const holder = keyBlockerOf(state, awaited) ?? holderAheadOf(state, awaited);
  if (!holder || !keyOwnersOf(state, waiter).includes(holder)) return undefined;
  const message = `Job ${awaited.id} needs the key ${JSON.stringify(orderedKeyOf(holder.spec))}, which is held until this task has ended, so the wait would never end.`;
  return refuse("cannot_wait", message, {
    hint: "Run it as a child with `ctx.invoke`, or do not wait for it.",
  });
}

/** Whether the waiter is an undo that blocks the awaited job (F12), or a descendant of one. */
function isBehindUndo(state: State, waiter: Job, awaited: Job): boolean {
  let isInUndo = false;
  let below = waiter;
  for (const job of jobsAbove(state, waiter.spec)) {
    if (isLeftRunning(below, job)) return false;
    isInUndo ||= below.spec.undoOf !== undefined && below.ended === "";
    const mayBlock = isInUndo && awaited.waitsFor.has(job.number);
    if (mayBlock && awaitedUndoIn(state, awaited, job)) return true;
    below = job;
  }
  return false;
}

/** Whether the job runs under an ordered key or in an undo, or waits for a holder. */
export function involvesKeyOrUndo(state: State, job: Job): boolean {
  const chain = [job, ...jobsAbove(state, job.spec)];
  if (chain.some(({ spec }) => spec.concurrency?.hold || spec.undoOf)) return true;
  return holderAheadOf(state, job) !== undefined;
}

/** The jobs that a job's attempts are waiting for. */
type AwaitedBy = (job: Job) => Iterable<number>;

/** Each watched wait repeats its search every second, and a flow or a chain of dependencies may have any size. */
const searchStepsMax = 2_000;

/** The job, and those that must end before it can. If there are very many, it returns the nearest. */
export function jobsNeededBy(state: State, start: Job, awaitedBy: AwaitedBy): Set<Job> {
  const needed = new Set([start]);
  const holders = new Set<Job>();
  // The jobs are expanded round-robin, so that a job with thousands of children does not use up the search.
  const turns = [directNeedsOf(state, start, awaitedBy, holders)];
  for (const [step, needs] of turns.entries()) {
    if (step === searchStepsMax) break;
    const next = needs.next();
    if (next.done) continue;
    turns.push(needs);
    if (!next.value || needed.has(next.value)) continue;
    needed.add(next.value);
    turns.push(directNeedsOf(state, next.value, awaitedBy, holders));
  }
  return needed;
}

/** Yields undefined for a job that turns out not to be needed, so that it counts as a step too. */
function* directNeedsOf(
  state: State,
  job: Job,
  awaitedBy: AwaitedBy,
  seenHolders: Set<Job>,
): Generator<Job | undefined> {
  if (job.stopping) return;
  const running = job.tasks.counts[taskState.assigned] ?? 0;
  for (const numbers of [running > 0 ? awaitedBy(job) : [], job.waitsFor, job.pairedWith]) {
    for (const number of numbers) {
      const other = state.jobs.get(number);
      if (other?.ended === "") yield other;
      else if (other && job.waitsFor.has(number))
        for (const one of unendedIn(state, other))
          yield isBehindUndo(state, one, job) ? one : undefined;
    }
  }
  for (const child of outstandingBelow(state, job))
    yield awaitsChild(job, child) ? child : undefined;
  if (running === unended(job)) return;
  // The wait queue may be long, so only the holder is followed. A cycle through another queued job is found when that
  // job reaches the front.
  const holder = keyBlockerOf(state, job) ?? holderAheadOf(state, job);
  if (!holder || seenHolders.has(holder)) return;
  seenHolders.add(holder);
  yield* unendedIn(state, holder);
}

/** Each turn may repeat this search for many waits, and a flow may have any size. */
const partsMax = 256;

/** The job, and the unfinished children and undos that it is waiting for. If there are very many, it yields the nearest. */
export function* awaitedParts(state: State, start: ScannedJob): Generator<ScannedJob> {
  const parts = [start];
  for (const job of parts) {
    if (job.ended === "") yield job;
    if (isPacked(job)) continue;
    for (const below of scanBelow(state, job)) {
      if (parts.length >= partsMax) break;
      if (below.ended !== "" || below.spec.undoOf || awaitsChild(job, below)) parts.push(below);
    }
    for (const number of job.waitsFor) {
      if (parts.length >= partsMax) break;
      const earlier = state.jobs.get(number);
      if (earlier?.ended && awaitedUndoIn(state, job, earlier)) parts.push(earlier);
    }
  }
}

function awaitsChild(parent: Job, child: ScannedJob): boolean {
  const { childOf } = child.spec;
  if (!childOf || child.ended !== "" || isLeftRunning(child, parent)) return false;
  if (stepLabel in labelsOf(child)) return true;
  return parent.flow?.families.get(childOf.task)?.waits.has(child.number) === true;
}

function* unendedIn(state: State, job: Job): Generator<Job> {
  if (job.ended === "") yield job;
  for (const below of outstandingBelow(state, job)) yield* unendedIn(state, below);
}

export function refuseDeadlock(waiter: Job, awaited: Job): Refusal {
  const message = `Deadlock: job ${waiter.id} is waiting for job ${awaited.id}, which is waiting for it in turn through other jobs or their ordered keys.`;
  return refuse("cannot_wait", message, {
    hint: `Do not wait for an enqueued job while holding a key, or use one key for both. Job ${awaited.id} remains enqueued.`,
  });
}

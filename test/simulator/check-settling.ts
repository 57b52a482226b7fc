// Recounts which jobs are settled, from their tasks and undos alone, and checks the indexes and ordered keys against that.

import { jobsIn } from "../../src/core/wait-queue.ts";
import type { Job, State } from "../../src/core/state.ts";
import { allSteps } from "../../src/core/steps/steps.ts";
import { taskState } from "../../src/protocol/model.ts";
import { holds, same } from "./counted.ts";

/** The numbers of jobs. */
export interface Settling {
  readonly outstanding: ReadonlySet<number>;
  /** They have a reason to wait: an ordered key, or an unsettled predecessor. */
  readonly blocked: ReadonlySet<number>;
}

export function recountSettling(state: State): Settling {
  const jobs = [...state.jobs.values()];
  const byId = new Map(jobs.map((job) => [job.id, job]));
  const ancestryOf = (job: Job | undefined): Job[] =>
    job ? [job, ...ancestryOf(byId.get(above(job)))] : [];
  const withThoseAbove = (some: Job[]) =>
    new Set(some.flatMap(ancestryOf).map(({ number }) => number));
  const failed = jobs.filter((job) => undosOf(job).includes("failed"));
  const unsettled = withThoseAbove(jobs.filter(isBusy));
  const outstanding = new Set([...unsettled, ...withThoseAbove(failed)]);
  sameJobs(
    [...state.outstanding.values()].flatMap((below) => [...below].map((number) => ({ number }))),
    jobs.filter((job) => above(job) !== "" && outstanding.has(job.number)),
    "outstanding",
  );
  const predecessors = jobs
    .filter(({ ended }) => ended === "failed" || ended === "cancelled")
    .filter(({ number, overtakenBy }) => (overtakenBy ? unsettled : outstanding).has(number));
  const indexed = new Set([...state.predecessors.values()].flatMap((named) => [...named]));
  sameJobs(indexed, predecessors, "predecessors");
  const isOwner = (job: Job) =>
    hasOrderedKey(job) && !(job.spec.undoOf && ancestryOf(job).slice(1).some(hasOrderedKey));
  const ownersOf = (job: Job) => ancestryOf(job).filter(isOwner);
  const blocked = checkOrderedKeys(
    state,
    jobs.filter(({ number }) => unsettled.has(number)),
    ownersOf,
  );
  for (const { number, waitsFor } of jobs) {
    const mayUndo = (one: Job) => waitsFor.has(one.number) && unsettled.has(one.number);
    if (predecessors.some(mayUndo)) blocked.add(number);
  }
  return { outstanding, blocked };
}

/** Returns the jobs that wait for their turn. */
function checkOrderedKeys(
  { orderedKeys }: State,
  unsettled: readonly Job[],
  ownersOf: (job: Job) => Job[],
): Set<number> {
  const owners = unsettled.filter((job) => ownersOf(job)[0] === job);
  const waitQueueNameOf = (job: Job) => ownersOf(job)[1]?.number ?? keyOf(job);
  same(orderedKeys.size, new Set(owners.map(waitQueueNameOf)).size, "orderedKeys");
  const turns = new Set<Job | undefined>();
  for (const [key, waitQueue] of orderedKeys) {
    const own = owners.filter((job) => waitQueueNameOf(job) === key);
    sameJobs(jobsIn(waitQueue), own, `the wait queue of key ${key}`);
    const holders = own.filter(({ holdsKey }) => holdsKey);
    sameJobs(
      waitQueue.holder ? [{ number: waitQueue.holder }] : [],
      holders,
      `the holder of key ${key}`,
    );
    const running = unsettled.filter((job) => keyOf(job) === key && hasAttempts(job));
    const modes = new Set(running.map(({ spec }) => spec.concurrency?.hold === true));
    holds(modes.size <= 1, `F14: a plain job runs beside the holder of key ${key}`);
    turns.add(holders[0] ?? own[0]);
  }
  const blocked = new Set<number>();
  for (const job of unsettled) {
    const waiting = ownersOf(job).filter(({ holdsKey }) => !holdsKey);
    const [owner] = waiting;
    if (!owner) continue;
    const { counts, terminating } = job.tasks;
    const isActive =
      terminating > 0 || counts.slice(taskState.ready, taskState.succeeded).some(Boolean);
    holds(!isActive, `F13: job ${job.number} runs without holding the key ${keyOf(owner)}`);
    const awaitsPaired = unsettled.some((one) => !one.ended && job.pairedWith.includes(one.number));
    if (waiting.some((one) => !turns.has(one)) || awaitsPaired) blocked.add(job.number);
  }
  return blocked;
}

function hasOrderedKey({ spec }: Job): boolean {
  return spec.concurrency?.hold === true;
}

function hasAttempts({ tasks }: Job): boolean {
  return tasks.terminating > 0 || (tasks.counts[taskState.assigned] ?? 0) > 0;
}

function isBusy(job: Job): boolean {
  return (
    job.ended === "" || job.tasks.terminating > 0 || undosOf(job).some((kind) => kind !== "failed")
  );
}

function undosOf(job: Job): string[] {
  return [...allSteps(job)].flatMap(({ undo }) => undo?.kind ?? []);
}

function above({ spec }: Job): string {
  return spec.childOf?.job ?? spec.undoOf?.job ?? "";
}

function keyOf({ spec }: Job): string | undefined {
  return spec.concurrency?.key;
}

function sameJobs(kept: Iterable<{ number: number }>, counted: readonly Job[], what: string): void {
  const text = (jobs: typeof kept) =>
    Array.from(jobs, ({ number }) => number)
      .sort((a, b) => a - b)
      .join();
  same(text(kept), text(counted), what);
}

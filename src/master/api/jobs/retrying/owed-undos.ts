// Finds the undos that a retry must not overtake (Q19). The core knows only those below the job. But a manual retry of
// a child has no parent, an inherited child is below an earlier job, and a submitted job may have several retries.

import type { Refusal } from "../../../../core/refusal.ts";
import { recordsForRetry } from "../../../../core/steps/copy.ts";
import { checkUndone } from "../../../../core/undos/retries.ts";
import { pagesOf } from "../../../storage/archive/job-kin.ts";
import type { Master } from "../../../wiring/parts.ts";
import { failedTasks, type Source } from "./plan.ts";
import { runWithId } from "./runs.ts";

type Found = Pick<Source, "number" | "id">;

/** The number of tasks whose records may still be read. */
interface Budget {
  tasks: number;
}

export async function refusalIfUndoOwed(
  master: Master,
  source: Source,
  tasksMax = Infinity,
): Promise<Refusal | undefined> {
  // An ended job with a pending undo is always among the predecessors.
  const mayOwe = master.loop.peek((state) => state.failedUndos.size + state.predecessors.size > 0);
  if (!mayOwe) return undefined;
  const budget = { tasks: tasksMax };
  for await (const job of jobsWithSameWork(master, source)) {
    for await (const { id } of withLastRuns(master, job, budget)) {
      const refusal = master.loop.peek((state) => checkUndone(state, source.id, id));
      if (refusal) return refusal;
    }
  }
  return undefined;
}

/** The job, and then its first retained original with all other retries of that, at any depth. */
async function* jobsWithSameWork(master: Master, source: Source): AsyncGenerator<Found> {
  yield source;
  let first = source;
  while (first.spec.retryOf !== null) {
    const original = await runWithId(master, first.spec.retryOf);
    if (!original) break;
    first = original;
  }
  const found: Found[] = [first];
  for (const job of found) {
    if (job.id !== source.id) yield job;
    const term = { kind: "is", field: "retryOf", not: false, values: [job.id] } as const;
    for await (const rows of pagesOf(master.archive, { terms: [term] })) found.push(...rows);
  }
}

/**
 * The job, and the last runs of its unfinished invokes at any depth, even if the retry discards them. It skips what is
 * no longer retained, because a retry from the start is the way out of that.
 */
async function* withLastRuns(master: Master, job: Found, budget: Budget): AsyncGenerator<Found> {
  yield job;
  const { archive } = master;
  const stepped = new Set(await archive.steppedTasks(job.number));
  if (stepped.size === 0 || stepped.size > budget.tasks) return;
  budget.tasks -= stepped.size;
  // With `again`, the only task of a job runs again even if it has succeeded.
  const tasks = stepped.size === 1 ? stepped : await failedTasks(archive, job.number);
  for (const task of tasks) {
    if (!stepped.has(task)) continue;
    for (const { type, value } of recordsForRetry(await archive.steps(job.number, task, 0))) {
      let run = type === "invoked" ? await runWithId(master, value) : undefined;
      while (run?.retriedBy !== undefined) run = await runWithId(master, run.retriedBy);
      if (run) yield* withLastRuns(master, run, budget);
    }
  }
}

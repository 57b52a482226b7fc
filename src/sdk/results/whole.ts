// Merges the outcomes of a job and its retries. Task n of a retry repeats the nth unsuccessful task of the
// job before it. Outcomes never change and only an ended job can be retried, so the original task numbers can
// always be recovered from the outcomes alone.

import type { CallOptions, Client, JobView } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { stepLabel } from "../../protocol/model/steps.ts";
import { isBystander, taskFailed, type Outcome } from "./outcomes.ts";

/**
 * Yields the latest outcome of each task of the original job, under its original number.
 *
 * @param lineage the original job, its retry, the retry of that, and so on
 */
export async function* wholeOutcomes<Output>(
  lineage: readonly string[],
  outcomesOf: (job: string) => AsyncIterable<Outcome<Output>>,
): AsyncGenerator<Outcome<Output>, void, undefined> {
  /** The outcomes that the current job retries, in task order. Undefined for the original job. */
  let repeated: readonly Outcome<Output>[] | undefined;
  for (const [n, job] of lineage.entries()) {
    const isLatest = n === lineage.length - 1;
    const lost: Outcome<Output>[] = [];
    let count = 0;
    for await (const outcome of outcomesOf(job)) {
      count++;
      const task = repeated ? repeated[outcome.task]?.task : outcome.task;
      if (task === undefined) throw new RangeError(`job ${job} has more tasks than it retries`);
      // A spread would read the value, which throws if it could not be stored.
      const placed = Object.assign(outcome, { task, ranAs: { job, task: outcome.task } });
      if (isLatest || placed.state === "succeeded") yield placed;
      else lost.push(placed);
    }
    // A retry that was cancelled during creation lacks its last tasks, which keep their earlier outcomes.
    if (repeated) yield* repeated.slice(count);
    // A retry keeps the order of the original task numbers.
    repeated = lost.toSorted((a, b) => a.task - b.task);
  }
}

/** Results by task. @throws SkeinError `task_failed` for the first task that did not succeed */
export async function resultsFrom<Output>(
  job: string,
  outcomes: AsyncIterable<Outcome<Output>>,
): Promise<Output[]> {
  const succeeded: { readonly task: number; readonly value: Output }[] = [];
  let first: Exclude<Outcome<Output>, { state: "succeeded" }> | undefined;
  let failures = 0;
  for await (const outcome of outcomes) {
    if (outcome.state === "succeeded") {
      succeeded.push(outcome);
      continue;
    }
    failures++;
    const goesFirst =
      !first || isBystander(first) || (outcome.task < first.task && !isBystander(outcome));
    if (goesFirst) first = outcome;
  }
  if (first) throw taskFailed(job, first, failures, succeeded.length + failures);
  return succeeded.toSorted((a, b) => a.task - b.task).map(({ value }) => value);
}

/**
 * The ids in the retry chain, from the original job to `job`.
 *
 * @throws SkeinError `not_found` if the cluster no longer keeps one of them
 */
export async function lineageOf(
  client: Client,
  job: string,
  options: CallOptions,
): Promise<readonly [string, ...string[]]> {
  let newer = await client.job(job, options);
  let lineage: readonly [string, ...string[]] = [newer.id];
  while (newer.retryOf !== null && !hasAllTasks(newer)) {
    const { retryOf } = newer;
    const older = await client.job(retryOf, options).catch((error: unknown) => {
      throw forgotten(retryOf, lineage[0], error);
    });
    // A retry with `again` has rerun a successful job, and replaces its result.
    if (older.state === "succeeded" && newer.tasks > 0) break;
    lineage = [older.id, ...lineage];
    newer = older;
  }
  return lineage;
}

/** The new run of a submitted child already includes the results of its earlier runs (F2). */
function hasAllTasks({ childOf, labels }: JobView): boolean {
  return childOf !== undefined && !(stepLabel in labels);
}

function forgotten(older: string, job: string, cause: unknown): unknown {
  if (!(cause instanceof SkeinError && cause.code === "not_found")) return cause;
  const message = `Job ${older}, which job ${job} retries, is no longer retained.`;
  const hint = "Its results are gone. Omit `whole` to get only the retry's results.";
  return new SkeinError("not_found", message, { cause, hint });
}

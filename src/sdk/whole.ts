// A job and its retries as one. A retry has the inputs of the tasks that did not succeed, in rising order: so its
// task n repeats the n-th of them. How a task ended never changes, and only a job that has ended can be retried: the
// numbers can be told at any time from the outcomes alone.

import { taskFailed } from "./outcomes.ts";
import type { Outcome } from "./outcomes.ts";

/**
 * One outcome for each task of the first job, under its number there: of the latest job that ran it.
 *
 * @param lineage the first job, its retry, the retry of that …
 */
export async function* wholeOutcomes<Output>(
  lineage: readonly string[],
  outcomesOf: (job: string) => AsyncIterable<Outcome<Output>>,
): AsyncGenerator<Outcome<Output>, void, undefined> {
  /** What the job at hand repeats, in the order of its tasks; the first job repeats nothing. */
  let repeated: readonly Outcome<Output>[] | undefined;
  for (const [n, job] of lineage.entries()) {
    const isLatest = n === lineage.length - 1;
    const lost: Outcome<Output>[] = [];
    let count = 0;
    for await (const outcome of outcomesOf(job)) {
      count++;
      const task = repeated ? repeated[outcome.task]?.task : outcome.task;
      if (task === undefined) throw new RangeError(`job ${job} has more tasks than it repeats`);
      const placed = { ...outcome, task, ranAs: { job, task: outcome.task } };
      if (isLatest || placed.state === "succeeded") yield placed;
      else lost.push(placed);
    }
    // A retry that was cancelled while it was made lacks the last tasks: these are as they were.
    if (repeated) yield* repeated.slice(count);
    // Numbers in the first job rise with those in each of its retries.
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
      succeeded.push({ task: outcome.task, value: outcome.value });
      continue;
    }
    failures++;
    if (!first || outcome.task < first.task) first = outcome;
  }
  if (first) throw taskFailed(job, first, failures, succeeded.length + failures);
  return succeeded.toSorted((a, b) => a.task - b.task).map(({ value }) => value);
}

// Merges the outcomes of a job and its retries. Task n of a retry repeats the nth unsuccessful task of the
// job before it. Outcomes never change and only an ended job can be retried, so the original task numbers can
// always be recovered from the outcomes alone.

import { taskFailed } from "./outcomes.ts";
import type { Outcome } from "./outcomes.ts";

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
      if (task === undefined) throw new RangeError(`job ${job} has more tasks than it repeats`);
      const placed = { ...outcome, task, ranAs: { job, task: outcome.task } };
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
      succeeded.push({ task: outcome.task, value: outcome.value });
      continue;
    }
    failures++;
    if (!first || outcome.task < first.task) first = outcome;
  }
  if (first) throw taskFailed(job, first, failures, succeeded.length + failures);
  return succeeded.toSorted((a, b) => a.task - b.task).map(({ value }) => value);
}

// Collects a job's results into an array. This is a hot path, so each value costs one slice and one parse.

import type { OutcomeEvent } from "../../client/index.ts";
import { unusableResult } from "../../values/unusable.ts";
import { SkeinError } from "../../protocol/errors.ts";
import {
  DecodedBlock,
  isBystander,
  taskFailed,
  type Outcome,
  type ValueSource,
} from "./outcomes.ts";

/** The number of stored values that are fetched concurrently. */
const fetchesMax = 8;

/** Results by task; throws `task_failed` for the first task that did not succeed. */
export async function collectResults(
  job: string,
  events: AsyncIterable<OutcomeEvent>,
  source: ValueSource,
): Promise<unknown[]> {
  const results: unknown[] = [];
  const failures: { readonly block: DecodedBlock; readonly i: number }[] = [];
  const fetching = new Set<Promise<void>>();
  let problem: unknown;
  let unusable: string | undefined;
  let count = 0;
  for await (const event of events) {
    if (event.kind === "end") continue;
    const block = new DecodedBlock(event.block, source);
    const { tasks } = block.columns;
    count += tasks.length;
    for (let i = 0; i < tasks.length; i++) {
      if (!block.succeeded(i)) {
        failures.push({ block, i });
        continue;
      }
      unusable ??= block.unusable(i);
      if (unusable !== undefined) continue;
      const value = block.value(i);
      const task = tasks[i] ?? 0;
      // An array that is written far beyond its end becomes a slow dictionary: grow it step by step.
      while (results.length <= task) results.push(undefined);
      if (!(value instanceof Promise)) {
        results[task] = value;
        continue;
      }
      const fetched: Promise<void> = value
        .then((late: unknown) => void (results[task] = late))
        .catch((error: unknown) => void (problem ??= error))
        .finally(() => fetching.delete(fetched));
      fetching.add(fetched);
      if (fetching.size >= fetchesMax) await Promise.race(fetching);
      if (problem !== undefined) throw problem;
    }
  }
  await Promise.all(fetching);
  if (problem !== undefined) throw problem;
  if (failures.length > 0) throw await firstFailure(job, failures, count);
  if (unusable !== undefined) throw unusableResult(unusable, `Job ${job}`);
  if (results.length === count) return results;
  throw new SkeinError(
    "internal",
    `Job ${job} finished with ${count} outcomes instead of one per task.`,
  );
}

async function firstFailure(
  job: string,
  failures: readonly { readonly block: DecodedBlock; readonly i: number }[],
  tasks: number,
): Promise<SkeinError> {
  const numberOf = ({ block, i }: (typeof failures)[number]) => block.columns.tasks[i] ?? 0;
  const first = failures.reduce((a, b) => (numberOf(b) < numberOf(a) ? b : a));
  const outcome: Outcome<unknown> = await first.block.outcome(first.i);
  // The failure of a gang is recorded before its cancellations.
  const { block, i } = failures[0] ?? first;
  const cause = isBystander(outcome) ? await block.outcome(i) : outcome;
  return taskFailed(job, cause, failures.length, tasks);
}

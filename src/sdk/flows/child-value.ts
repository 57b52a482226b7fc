// Reads what an invoked child has achieved, for the undo of a parent that never collected its results (Q17).

import { deferUnusable } from "../../protocol/data/unusable.ts";
import { listLabel } from "../../protocol/model/steps.ts";
import type { JobView } from "../../protocol/views.ts";
import type { Skein } from "../skein.ts";

/**
 * Returns what the invoke would have returned, or undefined if no task has succeeded. The list of an `invokeAll` has a
 * hole for each task that did not succeed.
 *
 * @throws SkeinError `not_found` if the child or a stored result has been deleted
 */
export async function childValue(skein: Skein, child: string) {
  const run = await lastRunOf(skein, child);
  const results: unknown[] = [];
  let tasks = 0;
  for await (const outcome of skein.job(run.id).outcomes({ whole: true })) {
    tasks++;
    if (outcome.state === "succeeded") results[outcome.task] = resultOf(outcome);
  }
  if (results.length === 0) return undefined;
  results.length = tasks;
  return { value: tasks > 1 || listLabel in run.labels ? results : results[0] };
}

/** The child itself has ended before the undo began. A manual retry may not have, and an undo cannot wait for that. */
async function lastRunOf({ client }: Skein, child: string): Promise<JobView> {
  let run = await client.job(child);
  while (run.retriedBy !== undefined) {
    const retry = await client.job(run.retriedBy);
    if (retry.ended === null) break;
    run = retry;
  }
  return run;
}

function resultOf(outcome: { readonly value: unknown }): unknown {
  try {
    return outcome.value;
  } catch (error) {
    return deferUnusable(error);
  }
}

// Reads the outcomes of an invoked child, for `invokeAllSettled` and for the undo of a parent that never collected the
// child's results (Q17).

import {
  deliveredOutcomes,
  successfulOutcome,
  unsuccessfulOutcome,
  type RecordedOutcome,
} from "../../values/recorded-outcomes.ts";
import { deferUnusable } from "../../values/unusable.ts";
import { listLabel, settledList } from "../../protocol/model/steps.ts";
import type { JobView } from "../../protocol/views.ts";
import type { Outcome } from "../results/outcomes.ts";
import { existingOutcomes } from "../job-handle.ts";
import type { Skein } from "../skein.ts";

/**
 * Returns what the invoke would have returned, or undefined if no task has succeeded. The list of an `invokeAll` has a
 * hole for each task that did not succeed.
 *
 * @throws SkeinError `not_found` if the child or a stored result has been deleted
 */
export async function childValue(skein: Skein, child: string) {
  const run = await lastRunOf(skein, child);
  const outcomes = await outcomesOf(skein, run.id, true);
  const results: unknown[] = [];
  for (const outcome of outcomes)
    if (outcome.state === "succeeded") results[outcome.task] = resultOf(outcome);
  if (results.length === 0) return undefined;
  if (run.labels[listLabel] === settledList)
    return { value: deliveredOutcomes(outcomes.map(recordedOutcome)) };
  results.length = outcomes.length;
  return { value: outcomes.length > 1 || listLabel in run.labels ? results : results[0] };
}

/** Returns the outcomes in the order of the inputs. */
export async function outcomesOf(skein: Skein, job: string, whole: boolean) {
  const outcomes: Outcome<unknown>[] = [];
  for await (const outcome of existingOutcomes(skein.job(job), { whole })) outcomes.push(outcome);
  return outcomes.toSorted((a, b) => a.task - b.task);
}

export function recordedOutcome(outcome: Outcome<unknown>): RecordedOutcome {
  if (outcome.state === "succeeded") return successfulOutcome(resultOf(outcome));
  return unsuccessfulOutcome(outcome.state, outcome.error);
}

/**
 * The child itself ended before the undo began. A manual retry of it may still be running, and an undo cannot wait for
 * that.
 */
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

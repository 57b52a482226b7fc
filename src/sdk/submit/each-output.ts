// Checks the `outputs` of a job, and turns them into the inputs of a map, with one reference for each task.

import type { Client } from "../../client/index.ts";
import { incompleteJob, SkeinError } from "../../protocol/errors.ts";
import { oneOutput } from "../refs.ts";
import { lineageOf } from "../results/whole.ts";

/** @throws SkeinError `conflict` if the job is open or incomplete, or retries only some tasks */
export async function eachOutput(
  client: Client,
  job: string,
  signal: AbortSignal | undefined,
): Promise<Iterable<unknown>> {
  const view = await client.job(job, { signal });
  if (view.incomplete) throw incompleteJob("conflict", view);
  if (view.open) {
    const message = `Job ${job} is still open, so its number of outputs is unknown.`;
    throw new SkeinError("conflict", message, {
      hint: "Await the map call that created it before mapping over its outputs.",
    });
  }
  if (view.retryOf !== null) await checkWholeOutputs(client, job, signal);
  return Array.from({ length: view.tasks }, (_, i) => oneOutput(job, i));
}

/**
 * The `outputs` of a retry lack the results of the earlier runs, so a total over them would be wrong.
 *
 * @throws SkeinError `conflict`
 */
export async function checkWholeOutputs(
  client: Client,
  job: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  const view = await client.job(job, { signal, strong: true }).catch(unlessUnreadable);
  if (!view?.retryOf) return;
  const original = await lineageOf(client, job, { signal })
    .then(([first]) => client.job(first, { signal }))
    .catch(unlessUnreadable);
  if (original?.tasks === view.tasks) return;
  const share = original ? ` (${view.tasks} of ${original.tasks})` : "";
  const message = `Job ${job} is a retry, so its outputs contain only the results of the retried tasks${share}.`;
  throw new SkeinError("conflict", message, {
    hint: "Pass `await job.results({ whole: true })` for all results, or `await job.results()` for only those.",
  });
}

/** Ignores these errors, because the submit itself decides whether a missing or forbidden job may be referenced. */
function unlessUnreadable(error: unknown): undefined {
  if (error instanceof SkeinError && ["not_found", "forbidden"].includes(error.code)) return;
  throw error;
}

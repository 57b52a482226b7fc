// Turns the `outputs` of a job into the inputs of a map, with one reference for each of its tasks.

import type { Client } from "../../client/index.ts";
import { incompleteJob, SkeinError } from "../../protocol/errors.ts";
import { oneOutput } from "../refs.ts";

/** @throws SkeinError `conflict` if the job is open or incomplete */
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
  return Array.from({ length: view.tasks }, (_, i) => oneOutput(job, i));
}

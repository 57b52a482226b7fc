// Turns the `outputs` of a job into the inputs of a map, with one reference for each of its tasks.

import type { Client } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { oneOutput } from "../refs.ts";

/** @throws SkeinError `conflict` if the job is open */
export async function eachOutput(
  client: Client,
  job: string,
  signal: AbortSignal | undefined,
): Promise<Iterable<unknown>> {
  const { tasks, state } = await client.job(job, { signal });
  if (state === "open") {
    const message = `Job ${job} is open: it is not known how many outputs it has.`;
    throw new SkeinError("conflict", message, {
      hint: "Map over its outputs when its own map has resolved.",
    });
  }
  return Array.from({ length: tasks }, (_, i) => oneOutput(job, i));
}

// Finds a job's chain of retries. Together, the jobs in a chain hold one result for each original input.

import type { CallOptions, Client } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";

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
  const { id, retryOf } = await client.job(job, options);
  let lineage: readonly [string, ...string[]] = [id];
  for (let older = retryOf; older !== null;) {
    const view = await client.job(older, options).catch((error: unknown) => {
      throw forgotten(older, lineage[0], error);
    });
    lineage = [view.id, ...lineage];
    older = view.retryOf;
  }
  return lineage;
}

function forgotten(older: string | null, job: string, cause: unknown): unknown {
  if (!(cause instanceof SkeinError && cause.code === "not_found")) return cause;
  const message = `Job ${older}, which job ${job} retries, is no longer kept.`;
  const hint = "What succeeded there is gone. Without `whole` there are the results of the retry.";
  return new SkeinError("not_found", message, { cause, hint });
}

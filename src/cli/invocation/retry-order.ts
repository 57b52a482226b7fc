// Orders the ids of a command that retries each by its id. If it retried a job and also its ancestor, which creates that
// job again, the work would run twice (Q26). Lists put the newest job first, which would reverse an ordered key (I14).

import type { Client } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { JobView } from "../../protocol/views.ts";

/**
 * Returns the ids oldest first, without those that have any run of an ancestor among the others. An id that names no job
 * stays, for its retry to report.
 */
export async function inRetryOrder(
  client: Pick<Client, "job">,
  ids: readonly string[],
  signal?: AbortSignal,
): Promise<readonly string[]> {
  if (ids.length < 2) return ids;
  const firstRuns = new Map<string, JobView | undefined>();
  const numbers = new Map<string, number>();
  const firstRunOf = async (id: string | null | undefined): Promise<JobView | undefined> => {
    if (!id) return undefined;
    if (!firstRuns.has(id)) {
      const job = await client.job(id, { signal }).catch(unlessRefused);
      numbers.set(id, job?.number ?? 0);
      firstRuns.set(id, (await firstRunOf(job?.retryOf)) ?? job);
    }
    return firstRuns.get(id);
  };
  const selected = new Set<string | undefined>();
  for (const id of ids) selected.add((await firstRunOf(id))?.id);
  const isDescendant = async (job: JobView | undefined): Promise<boolean> => {
    const parent = await firstRunOf(job?.childOf?.job);
    return parent !== undefined && (selected.has(parent.id) || isDescendant(parent));
  };
  const kept: string[] = [];
  for (const id of ids) if (!(await isDescendant(firstRuns.get(id)))) kept.push(id);
  return kept.sort((a, b) => (numbers.get(a) ?? 0) - (numbers.get(b) ?? 0));
}

function unlessRefused(error: unknown): undefined {
  if (!(error instanceof SkeinError) || error.kind.retryable) throw error;
}

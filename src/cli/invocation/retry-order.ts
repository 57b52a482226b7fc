// Filters and sorts the ids for a command that retries jobs one by one. It drops a job whose ancestor is also retried,
// because the ancestor creates that job again, and the work would run twice (Q26). It puts the oldest job first, because
// ids copied from a list are newest first, which would reverse the jobs of an ordered key (I14).

import type { Client } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { JobView } from "../../protocol/views.ts";

/**
 * Returns the ids oldest first. A job is dropped if the ids include one of its ancestors, or another run of an ancestor. An
 * unknown id is kept, so that its retry reports the error.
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

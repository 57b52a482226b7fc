// A retry by id that starts over releases all earlier claims (Q26). If one command did that for a job and for its
// ancestor, which creates the job again, the second retry would release what the first has just begun.

import type { Client } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { JobView } from "../../protocol/views.ts";

/** Drops each id that has any run of an ancestor among the others. An id that names no job stays, for its retry to report. */
export async function withoutDescendants(
  client: Pick<Client, "job">,
  ids: readonly string[],
  signal?: AbortSignal,
): Promise<readonly string[]> {
  if (ids.length < 2) return ids;
  const firstRuns = new Map<string, JobView | undefined>();
  const firstRunOf = async (id: string | null | undefined): Promise<JobView | undefined> => {
    if (!id) return undefined;
    if (!firstRuns.has(id)) {
      const job = await client.job(id, { signal }).catch(unlessRefused);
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
  return kept;
}

function unlessRefused(error: unknown): undefined {
  if (!(error instanceof SkeinError) || error.kind.retryable) throw error;
}

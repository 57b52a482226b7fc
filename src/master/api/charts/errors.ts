// GET /v1/jobs/:job/errors: a job's errors, grouped by similarity. Failed attempts count even if retried.

import { iso } from "../../../lib/clock.ts";
import type { ErrorGroupsView } from "../../../protocol/chart-views.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { checkArchived, findJob } from "../jobs/lookup.ts";
import { readLabel } from "../tasks/input-preview.ts";

/** The most attempts that one request scans. They take the archive's thread tens of milliseconds. */
const scanMax = 50_000;

export async function handleErrors(
  context: ApiContext,
  call: Call<"errors">,
): Promise<ErrorGroupsView> {
  const job = await findJob(context, call.params.job);
  await checkArchived(context, job);
  const { groups, looked, complete } = await context.searches.run(() =>
    context.master.archive.errors(job, scanMax),
  );
  const labelled = groups.map(async ({ first, ...group }) => {
    const { task, attempt, worker, at } = first;
    const label = await readLabel(context.master.archive, job, task);
    return { ...group, first: { task, ...label, attempt, worker, at: iso(at) ?? "" } };
  });
  return {
    groups: await Promise.all(labelled),
    looked,
    partial: complete ? null : `Only the first ${looked} failed attempts were scanned.`,
  };
}

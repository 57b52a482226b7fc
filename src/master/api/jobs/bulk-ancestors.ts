// What the ancestors of a job mean for a bulk retry. The retry of an ancestor continues its children or creates them
// again, so a job that was selected with one would run twice (Q14).

import { childName, stepLabel } from "../../../protocol/model/steps.ts";
import { ancestorsOf, originalsOf, runsOf, type Member } from "../../lineage/lineage.ts";
import { loadAbove, loadBelow, possibleLinks } from "../../lineage/load.ts";
import { CachedReads } from "../../lineage/task-calls.ts";
import type { ApiContext } from "../http/handler.ts";
import type { Match } from "./list.ts";
import { isNotFound, storedJob } from "./lookup.ts";

/** Drops each job that has an ancestor in the selection, which may extend beyond these jobs. */
export async function withoutDescendants(
  context: ApiContext,
  jobs: readonly Match[],
  isSelected: (job: number) => boolean | Promise<boolean>,
): Promise<Match[]> {
  const known = new Map<number, boolean>();
  const kept: Match[] = [];
  for (const job of jobs) {
    const above = await runsAbove(context, job);
    for (const { number } of above)
      if (!known.has(number)) known.set(number, await isSelected(number));
    if (!above.some(({ number }) => known.get(number))) kept.push(job);
  }
  return kept;
}

/** All runs of the job's ancestors. */
export async function runsAbove(context: ApiContext, job: Match): Promise<Member[]> {
  const found = await lineAbove(context, job);
  if (!found) return [];
  const { lineage } = found;
  const roots = found.ancestors.map((one) => one.job);
  const retries = (one: Member) => ({ retryOf: possibleLinks(one).retryOf });
  await loadBelow(context.master.archive, lineage, roots, retries);
  return roots.flatMap((root) => runsOf(lineage, root));
}

/** Warns if an ancestor has continued past the failure, as with a fallback to another provider. */
export async function handledWarning(context: ApiContext, match: Match): Promise<string[]> {
  const found = await lineAbove(context, match);
  if (!found) return [];
  const { lineage, ancestors } = found;
  const term = context.master.loop.peek((state) => state.term);
  const reads = CachedReads.of(context.master.archive, term);
  for (const { job, via } of ancestors) {
    if (via.state === "succeeded") break;
    const first = originalsOf(lineage, via).at(-1) ?? via;
    const step = lineage.rows.get(via.id)?.spec.labels[stepLabel] ?? childName(first.id);
    const { finished, passed } = await reads.calls(job, via.above?.task ?? 0);
    // `invokeAllSettled` records failures as a value.
    const hasContinued = finished.has(step) || passed.has(step);
    if (!hasContinued && job.state !== "succeeded") continue;
    return [
      `Job ${job.id} has handled this failure, so the retry may duplicate what it did instead. \`skein job recover\` skips children unless you select them.`,
    ];
  }
  return [];
}

/** An undo is not part of the work of the job that it undoes, so the line ends there. */
async function lineAbove(context: ApiContext, { number, mayHaveParent }: Match) {
  if (!mayHaveParent) return undefined;
  try {
    const lineage = await loadAbove(context.master.archive, await storedJob(context, number));
    return { lineage, ancestors: ancestorsOf(lineage).filter(({ isAboveUndo }) => !isAboveUndo) };
  } catch (error) {
    // The retry reports a job that was deleted meanwhile.
    if (isNotFound(error)) return undefined;
    throw error;
  }
}

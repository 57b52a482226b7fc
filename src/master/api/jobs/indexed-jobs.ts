// Finds the few unfinished jobs with a label, an id or a tenant through the archive's index. The state has no such
// index, and a scan of a large backlog would hold up the loop for each "cancel this order's reminder".

import { labelPrefix } from "../../../protocol/filter-fields.ts";
import type { Term } from "../../../protocol/filter.ts";
import { readState } from "../../deciding/loop/propose.ts";
import { isTrait } from "../../storage/archive/job-traits.ts";
import type { ApiContext } from "../http/handler.ts";

/** Reading a job from the archive costs about as much as scanning this many in the state. */
const scansPerRow = 100;
/** The first read is small, because its total may show that a scan is cheaper. */
const firstRows = 10;

/** Returns the numbers of candidate jobs, oldest first, which include all unfinished matches. Undefined means all jobs. */
export async function indexedJobs(
  { master }: ApiContext,
  filter: readonly Term[],
): Promise<readonly number[] | undefined> {
  const { archive } = master;
  const terms = filter.filter(isIndexed);
  if (terms.length === 0 || archive.lacks.length > 0 || archive.failure) return undefined;
  // This read also waits for the batch in flight, so the archive then has every job that the state had.
  const rowsMax = await readState(master, ({ jobs }) => Math.floor(jobs.size / scansPerRow));
  if (rowsMax < firstRows) return undefined;
  for (const limit of [firstRows, rowsMax]) {
    const query = { terms, states: ["unfinished"], order: "oldest", limit } as const;
    const { items, total } = await archive.jobs(query);
    if (items.length < limit) return items.map(({ number }) => number);
    if (total >= rowsMax) break;
  }
  return undefined;
}

/** None of these fields changes during a job's life. */
function isIndexed({ kind, not, field }: Term): boolean {
  if (kind !== "is" || not || field === "child") return false;
  return field.startsWith(labelPrefix) || field === "search" || isTrait(field);
}

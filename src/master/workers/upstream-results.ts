// Finds the results that a task's input may refer to, so that they travel with its order. Otherwise its slot would
// wait for a request to the leader, which takes longer than most such tasks run. This is only a short cut: the
// worker fetches whatever the order lacks.

import type { Job, State } from "../../core/state.ts";
import { unusableIn } from "../../values/unusable.ts";
import type { JobNumber } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { filesIn, isReferenceLine } from "../../protocol/lines.ts";
import type { KnownResults } from "../../protocol/messages.ts";
import { decodeOutcomes, outcomeItem } from "../../protocol/outcome-block.ts";

/** Returns those blocks of a job that are still in memory. */
export type RecentBlocks = (job: JobNumber) => readonly { readonly block: Uint8Array }[];

/**
 * Returns all results of this job's dependencies, or undefined unless they are few, short and in memory. The worker may
 * read them anyway (D7), so the input need not be parsed (K2).
 */
export function upstreamResults(
  state: State,
  { spec: { after }, tasks }: Job,
  input: Uint8Array,
  recent: RecentBlocks,
): KnownResults | undefined {
  if (after.length === 0 || tasks.count > 1 || !isReferenceLine(input)) return undefined;
  const known: [string, Uint8Array[]][] = [];
  let [count, bytes] = [0, 0];
  for (const { job: id } of after) {
    const other = state.jobs.get(state.jobNumbers.get(id) ?? 0);
    if (other?.ended !== "succeeded") return undefined;
    count += other.tasks.count;
    const values = count <= limits.smallJobTasksMax ? valuesOf(other, recent) : undefined;
    if (!values) return undefined;
    for (const value of values) bytes += value.length;
    if (bytes > limits.inlineBytesMax) return undefined;
    known.push([id, values]);
  }
  return known;
}

/** In task order. A stored result or a file must be fetched, and an empty result has a special encoding. */
function valuesOf(job: Job, recent: RecentBlocks): Uint8Array[] | undefined {
  const items = recent(job.number).flatMap(({ block }) => {
    const columns = decodeOutcomes(block);
    return Array.from(columns.tasks, (_, i) => outcomeItem(columns, i));
  });
  const isWhole = items.length === job.tasks.count;
  const arePlain = items.every(
    ({ code, value }) => code === 0 && value.length > 0 && filesIn(value).length === 0,
  );
  const areUsable = items.every(({ value }) => unusableIn(value) === undefined);
  if (!isWhole || !arePlain || !areUsable) return undefined;
  return items.toSorted((a, b) => a.task - b.task).map(({ value }) => value);
}

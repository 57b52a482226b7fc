// Finds where and when the inputs that a resumed map has skipped really ran (K17).

import type { Archive } from "../../../storage/archive/archive.ts";
import type { RanTask } from "../../../storage/archive/ran-tasks.ts";

/** A filtered page may be sparse, and should not read the facts of an entire job. */
const spanMax = 4_096;

/** A task whose earlier job is gone is returned unchanged. */
export async function withReusedRuns(
  archive: Pick<Archive, "facts" | "job" | "ranTasks">,
  job: number,
  ran: readonly RanTask[],
): Promise<readonly RanTask[]> {
  const unrun = new Set(
    ran.flatMap((one) => (one.worker === "" && one.micros > 0 ? one.task : [])),
  );
  if (unrun.size === 0) return ran;
  const first = Math.min(...unrun);
  const facts = await archive.facts(job, first, Math.min(Math.max(...unrun) + 1 - first, spanMax));
  /** By earlier job: which task of this job has the result of each of its tasks. */
  const sources = new Map<string, Map<number, number>>();
  for (const { task, reusedFrom: from } of facts) {
    if (!from || !unrun.has(task)) continue;
    sources.set(
      from.job,
      (sources.get(from.job) ?? new Map<number, number>()).set(from.task, task),
    );
  }
  const runs = new Map(ran.map((one) => [one.task, one]));
  for (const [id, positions] of sources) {
    const [row] = await archive.job(id);
    for (const run of row ? await archive.ranTasks(row.number, [...positions.keys()]) : []) {
      const task = positions.get(run.task);
      if (task !== undefined) runs.set(task, { ...run, task });
    }
  }
  return [...runs.values()];
}

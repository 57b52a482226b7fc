// Names the workers on which a job's tasks only failed. A machine that lacks a program fails its tasks quickly, and so
// takes most of them, which looks like a problem with the inputs.

import type { Client, TaskView } from "../../client/index.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { count, listed } from "../../text/format.ts";
import type { Cli } from "../invocation/cli.ts";
import type { TaskAddress } from "../task-output/follow-task.ts";

/** With fewer failures, they often all occur on one worker by chance. */
const failuresMin = 3;
const sampleTasks = 1_000;
const shownMax = 3;

/** In a large job, it looks only at the tasks around `failed`. */
export async function sayFailingWorkers(
  client: Client,
  failed: TaskAddress,
  cli: Cli,
  signal: AbortSignal,
): Promise<void> {
  const query = { from: Math.max(0, failed.task - sampleTasks / 2), limit: sampleTasks };
  // The output is complete, so a failure of this extra read is not an error.
  const page = await client.tasks(failed.job, query, { signal }).catch(() => undefined);
  const found = failingWorkers(page?.items ?? []);
  if (!page || !found[0]) return;
  const isWhole = query.from === 0 && page.nextCursor === null;
  const sample = isWhole ? "Tasks" : `In a sample of ${count(page.items.length)}, tasks`;
  const names = found.map(([worker, tasks]) => `${worker} (${count(tasks)} failed)`);
  cli.sayNext(
    `${cli.err.symbols.warn} ${sample} succeeded on other workers, but never on ${listed(names, shownMax)}.`,
    ["stop using it", `skein worker cordon ${shellWord(found[0][0])}`],
  );
}

/** Returns each worker with its number of failures, the highest first. */
function failingWorkers(tasks: readonly TaskView[]): [worker: string, failures: number][] {
  const succeeding = new Set<string>();
  const failures = new Map<string, number>();
  for (const { state, worker } of tasks) {
    if (worker && state === "succeeded") succeeding.add(worker);
    if (worker && state === "failed") failures.set(worker, (failures.get(worker) ?? 0) + 1);
  }
  if (succeeding.size === 0) return [];
  return [...failures]
    .filter(([worker, failed]) => failed >= failuresMin && !succeeding.has(worker))
    .sort(([, a], [, b]) => b - a);
}

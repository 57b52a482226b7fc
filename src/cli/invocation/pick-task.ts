// Resolves a JOB or JOB/TASK argument to one task.

import type { AnyItem, AnyView } from "../../client/index.ts";
import { usageError } from "../text/errors.ts";
import { count, shortId } from "../../text/format.ts";
import type { Reader } from "./cli.ts";
import { taskArgument } from "./id-arguments.ts";

interface CallOptions {
  readonly signal: AbortSignal;
}

/** Returns the named task. A job id is enough if the job has only one task. */
export async function oneTask(
  client: Reader,
  text: string,
  options: CallOptions,
): Promise<{ readonly job: string; readonly task: number }> {
  const name = taskArgument(text);
  if (name.task !== undefined) return { job: name.job, task: name.task };
  const job = await client.job(name.job, options);
  if (job.tasks === 1) return { job: job.id, task: 0 };
  const id = shortId(job.id);
  throw usageError(
    `Job ${id} has ${count(job.tasks)} tasks: specify one.`,
    `Use ${id}/NUMBER; \`skein task list ${id}\` lists the tasks.`,
  );
}

/**
 * Picks the most informative task: a held or parked one, a failed one, then a waiting one, then any. `like` counts the tasks in its
 * state.
 */
export async function mostRelevantTask(
  client: Reader,
  job: AnyView<"job">,
  options: CallOptions,
): Promise<{ readonly task: AnyItem<"tasks">; readonly like: number } | undefined> {
  if (job.asks) {
    const [task] = (await client.tasks(job.id, { filter: "asks:true", limit: 1 }, options)).items;
    if (task) return { task, like: job.asks.tasks };
  }
  if (job.parked) {
    const query = { filter: "state:parked", limit: 1 };
    const [task] = (await client.tasks(job.id, query, options)).items;
    if (task) return { task, like: job.parked.tasks };
  }
  const states = ["failed", "backoff", "ready", "waiting", "assigned", "cancelled", "succeeded"];
  const counts: Readonly<Record<string, number>> = job.counts;
  for (const state of states) {
    const like = counts[state] ?? 0;
    if (like === 0) continue;
    const first = async (states: string) =>
      (await client.tasks(job.id, { filter: `state:${states}`, limit: 1 }, options)).items[0];
    // The count of assigned tasks includes those that have started, but the filter does not.
    const task =
      (await first(state)) ?? (state === "assigned" ? await first("running,sleeping") : undefined);
    // The state `backoff` covers both retrying and suspended tasks.
    const suspended = state === "backoff" ? (job.suspended?.tasks ?? 0) : 0;
    if (task) return { task, like: task.suspended ? suspended : like - suspended };
  }
  return undefined;
}

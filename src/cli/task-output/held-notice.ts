// Tells a person who waits for a job that the job now waits for them.

import type { Client, JobView, TaskDetailView } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import { isTerm } from "../../protocol/filter-fields.ts";
import type { Cli } from "../invocation/cli.ts";
import { heldTaskSteps, heldJobSteps, heldText } from "../text/job-text.ts";
import { shortId } from "../../protocol/text.ts";
import { describeTaskError, taskError } from "../text/task-error.ts";

const lookMs = 1_000;

export function sayTaskHeld(task: TaskDetailView, cli: Cli): void {
  const last = task.attempts.at(-1);
  const error = taskError(last?.error);
  const why = error ? `: ${describeTaskError(error, last?.reason ?? null)}` : "";
  const name = `${shortId(task.job)}/${task.task}`;
  const text = `${cli.err.symbols.warn} Task ${name} failed and is held for a manual retry${why}`;
  cli.sayNext(text, ...heldTaskSteps(task));
}

/** Returns the job if it has held tasks, or else the oldest such job of its flow. */
export async function findHeldJob(
  client: Client,
  job: JobView,
  signal: AbortSignal,
): Promise<JobView | undefined> {
  if (job.asks) return job;
  if (!job.children) return undefined;
  const below = job.childOf
    ? isTerm("parent", job.id)
    : isTerm("label.flow", job.labels["flow"] ?? job.id);
  const query = { filter: `${below} asks:true`, sort: "created", limit: 1 } as const;
  return (await client.jobs(query, { signal })).items[0];
}

/** Returns a function to call with each result of `findHeldJob`. It speaks once until that job is retried. */
export function heldNotice(cli: Cli): (job: JobView | undefined) => void {
  let told: string | undefined;
  return (job) => {
    if (job?.asks && job.id !== told) {
      const name = `${shortId(job.id)} (${job.task})`;
      const text = `Job ${name} needs attention: ${heldText(job.asks.tasks)}.`;
      cli.sayNext(`${cli.err.symbols.warn} ${text}`, ...heldJobSteps(job));
    }
    told = job?.id;
  };
}

/** Polls a job until the signal aborts, because no outcome arrives for a held task. */
export async function noticeHeld(
  client: Client,
  id: string,
  cli: Cli,
  signal: AbortSignal,
): Promise<void> {
  const notice = heldNotice(cli);
  try {
    for (;;) {
      await delay(lookMs, signal);
      notice(await findHeldJob(client, await client.job(id, { signal }), signal));
    }
  } catch {
    // Only the notice is lost. The caller, which follows the job, reports any lasting error.
  }
}

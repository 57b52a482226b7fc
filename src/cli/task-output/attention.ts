// Notifies a user who is waiting for a job when it has held or parked tasks, which need manual action.

import type { Client, JobView, TaskDetailView } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import { prospectText } from "../../display/parked-text.ts";
import type { ParkedView } from "../../protocol/apps/parked-view.ts";
import { isTerm } from "../../protocol/filter-fields.ts";
import type { Cli } from "../invocation/cli.ts";
import { heldTaskSteps, heldJobSteps, heldText } from "../text/job-text.ts";
import { releaseStep } from "../text/parked-fields.ts";
import { shortId } from "../../text/format.ts";
import { describeTaskError, taskError } from "../text/task-error.ts";

const pollMs = 1_000;

/** The task is held or parked. */
export function sayTaskStuck(task: TaskDetailView, cli: Cli): void {
  const name = `${shortId(task.job)}/${task.task}`;
  if (task.parked) return sayParked(`Task ${name}`, { job: task.job, parked: task.parked }, cli);
  const last = task.attempts.at(-1);
  const error = taskError(last?.error);
  const why = error ? `: ${describeTaskError(error, last?.reason ?? null)}` : "";
  const text = `${cli.err.symbols.warn} Task ${name} failed and is held for a manual retry${why}`;
  cli.sayNext(text, ...heldTaskSteps(task));
}

/** Returns the job if it has held or parked tasks, or else the oldest such job of its flow. */
export async function findStuckJob(
  client: Client,
  job: JobView,
  signal: AbortSignal,
): Promise<JobView | undefined> {
  if (job.asks ?? job.parked) return job;
  return (
    (await firstBelow(client, job, "asks:true", signal)) ?? findParkedBelow(client, job, signal)
  );
}

export function findParkedBelow(
  client: Client,
  job: JobView,
  signal: AbortSignal,
): Promise<JobView | undefined> {
  // The previous release rejects this filter, and the caller's own requests report any other error.
  return firstBelow(client, job, "state:parked", signal).catch(() => undefined);
}

async function firstBelow(client: Client, job: JobView, term: string, signal: AbortSignal) {
  if (!job.children) return undefined;
  const below = job.childOf
    ? isTerm("parent", job.id)
    : isTerm("label.flow", job.labels["flow"] ?? job.id);
  const query = { filter: `${below} ${term}`, sort: "created", limit: 1 } as const;
  return (await client.jobs(query, { signal })).items[0];
}

/** Returns a function to call with each result of `findStuckJob`. It prints one notice per job, until that job is tried again. */
export function attentionNotice(cli: Cli): (job: JobView | undefined) => void {
  let lastKey: string | undefined;
  return (job) => {
    const key = job && [job.id, ...(job.parked?.versions ?? [])].join();
    if (job && key !== lastKey) sayStuck(job, cli);
    lastKey = key;
  };
}

function sayStuck(job: JobView, cli: Cli): void {
  const name = `Job ${shortId(job.id)} (${job.task})`;
  if (job.parked) sayParked(name, { job: job.id, parked: job.parked }, cli);
  if (!job.asks) return;
  const text = `${name} needs attention: ${heldText(job.asks.tasks)}.`;
  cli.sayNext(`${cli.err.symbols.warn} ${text}`, ...heldJobSteps(job));
}

function sayParked(
  name: string,
  { job, parked }: { readonly job: string; readonly parked: ParkedView },
  cli: Cli,
): void {
  const { message, hint } = parked.error;
  const lines = [message, ...(hint === undefined ? [] : [hint]), prospectText(parked)];
  const text = `${cli.err.symbols.warn} ${name} is parked: ${lines.join("\n  ")}`;
  cli.sayNext(text, ["why", `skein why ${shortId(job)}`], releaseStep(job));
}

/** Polls a job until the result is disposed, because no outcome arrives for a held or parked task. */
export function watchAttention(client: Client, id: string, cli: Cli) {
  const notice = attentionNotice(cli);
  const over = new AbortController();
  const signal = AbortSignal.any([cli.io.signal, over.signal]);
  const poll = async () => {
    for (;;) {
      await delay(pollMs, signal);
      notice(await findStuckJob(client, await client.job(id, { signal }), signal));
    }
  };
  // Only the notice is lost. The caller, which follows the job, reports any lasting error.
  const polling = poll().catch(() => {});
  return { notice, [Symbol.asyncDispose]: () => (over.abort(), polling) };
}

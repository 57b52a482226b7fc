// Tells a person who waits for a job that the job now waits for them.

import type { JobView, TaskDetailView } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import type { JobHandle } from "../../sdk/job-handle.ts";
import type { Cli } from "../invocation/cli.ts";
import { answerSteps, askingSteps, askingText } from "../text/flow-text.ts";
import { shortId } from "../text/format.ts";
import { describeTaskError, taskError } from "../text/task-error.ts";

const lookMs = 1_000;

export function sayTaskAsks(task: TaskDetailView, cli: Cli): void {
  const last = task.attempts.at(-1);
  const error = taskError(last?.error);
  const why = error ? `: ${describeTaskError(error, last?.reason ?? null)}` : "";
  const name = `${shortId(task.job)}/${task.task}`;
  const text = `${cli.err.symbols.warn} Task ${name} failed and asks what to do${why}`;
  cli.sayNext(text, ...answerSteps(task));
}

/** Returns a function to call with each view of a job. It speaks once until all tasks have been answered. */
export function askingNotice(cli: Cli): (job: JobView) => void {
  let told = false;
  return (job) => {
    if (job.asks && !told) {
      const text = `Job ${shortId(job.id)} waits for you: ${askingText(job.asks.tasks)} what to do.`;
      cli.sayNext(`${cli.err.symbols.warn} ${text}`, ...askingSteps(job));
    }
    told = job.asks !== undefined;
  };
}

/** Polls a job until the signal aborts, because no outcome arrives for a task that asks. */
export async function noticeAsking(
  job: JobHandle<unknown>,
  cli: Cli,
  signal: AbortSignal,
): Promise<void> {
  const notice = askingNotice(cli);
  try {
    for (;;) {
      await delay(lookMs, signal);
      notice(await job.view({ signal }));
    }
  } catch {
    // Only the notice is lost. The caller, which follows the outcomes, reports any lasting error.
  }
}

// Tells a person who waits for a job that the job now waits for them.

import type { JobView, TaskDetailView } from "../../client/index.ts";
import type { Cli } from "../invocation/cli.ts";
import { answerSteps, askingSteps, askingText } from "../text/flow-text.ts";
import { shortId } from "../text/format.ts";
import { describeTaskError, taskError } from "../text/task-error.ts";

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

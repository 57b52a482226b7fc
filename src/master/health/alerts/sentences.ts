// The sentences that several checks share, or that a check shares with an incident's report. The latter are built from
// the facts of their alert, and use the past tense if the alert is over.

import { timeOfDay } from "../../../core/explain/silence.ts";
import { who } from "../../../display/whom.ts";
import type { FactsOf } from "../../../protocol/model/alerts.ts";
import { count, listed, shortId } from "../../../text/format.ts";

export function failingTaskText(
  task: string,
  facts: FactsOf["TaskFailing"],
  isOver = false,
): string {
  const { job, hasNewCode, deploy, failing, workers, firstWorker } = facts;
  if (facts.isNamed) {
    if (!deploy) return `Task ${task} ${isOver ? "was" : "is"} failing.`;
    const failed = isOver ? "was failing after" : "has been failing since";
    return `Task ${task} ${failed} the deploy of ${deploy}.`;
  }
  const every = workers === 2 ? "both workers" : `all ${workers} workers`;
  const many = failing === workers ? every : `${failing} of ${workers} workers`;
  const where = workers === 1 ? `${firstWorker}, the only worker that ran it,` : many;
  const [failed, has] = isOver ? ["failed", "had"] : ["has failed", "has"];
  const since = deploy ? `after the deploy of ${deploy}` : `although its code ${has} not changed`;
  const code = hasNewCode ? "which brought new code" : since;
  return `Task ${task} ${failed} on ${where} since job ${shortId(job)}, ${code}.`;
}

/** For a failing worker that cannot be compared with another. */
export function uncomparedWorkerText(
  worker: string,
  facts: FactsOf["WorkerFailing"],
  isOver = false,
): string {
  const { taskNames, taskCount, failed } = facts;
  const tasks = `${taskCount === 1 ? "Task" : "Tasks"} ${taskNames}`;
  const finished = isOver ? "finished one meanwhile" : "has finished one since";
  return `${tasks} failed ${count(failed)} times, always on ${worker}. No other worker ${finished}.`;
}

export function pausedQueueText(
  queue: string,
  facts: FactsOf["QueuePaused"],
  isOver = false,
): string {
  const { reason, wall, by } = facts;
  const why = reason && `: ${JSON.stringify(reason)}`;
  if (wall === undefined) return `Queue ${queue} ${isOver ? "was" : "is"} paused${why}.`;
  const what = by ? `${who(by)} paused queue ${queue}` : `Queue ${queue} was paused`;
  return `${what} at ${timeOfDay(wall)}${why}.`;
}

export function restoredText(kind: "Schedule" | "Hook", names: readonly string[]): string {
  const subject =
    names.length === 1 ? `${kind} ${listed(names)} is` : `${kind}s ${listed(names)} are`;
  const resume = `skein ${kind.toLowerCase()} resume --restored`;
  return `${subject} still paused after a restore. Once the old cluster is shut down, run \`${resume}\`.`;
}

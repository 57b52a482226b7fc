// Finds tasks that wait for something other than a busy worker: for a worker that does not exist, or in a paused
// queue. Waiting for busy workers is normal, however long it takes (X13).

import { explain } from "../../../core/explain/explain.ts";
import { timeOfDay } from "../../../core/explain/silence.ts";
import { isStuck, stuckTasks, type StuckTasks } from "../../../core/explain/stuck.ts";
import { regularWorkers } from "../../../core/on-worker.ts";
import { couldEverRun } from "../../../core/placement/filters.ts";
import type { Queue, State } from "../../../core/state.ts";
import { troubleKey } from "../../../core/troubles/trouble.ts";
import { whom } from "../../../protocol/access/whom.ts";
import { servicesQueue, taskState } from "../../../protocol/model.ts";
import { pastLimits } from "../../../protocol/past/past-limits.ts";
import { asTrouble, shortId, tasksWait, warn, type Problem } from "./problem.ts";

/** Reports tasks that no worker will take, however long they wait. `isScaled` is as for `ofWorkers`. */
export function ofStuck(
  state: State,
  time: number,
  ailing: ReadonlyMap<number, string>,
  isScaled = false,
): Problem[] {
  const workers = regularWorkers(state);
  // A cluster without active workers has already been reported.
  if (!workers.some((worker) => worker.state === "active")) return [];
  const resting = workers.filter(({ state: is }) => is === "draining" || is === "drained");
  // Omit why the workers are ailing: an earlier problem in the list gives that reason.
  const said = new Map([...ailing.keys()].map((number) => [number, ""]));
  return stuckTasks(state, ailing)
    .slice(0, pastLimits.troublesEachMax)
    .map((stuck) => {
      const { job } = stuck;
      const { state: states, readyFrom } = job.tasks;
      const first = Math.max(0, states.indexOf(taskState.ready, readyFrom));
      const { verdict } = explain(state, job, first, time, { ailing: said });
      const hint = `skein why ${shortId(job.id)}`;
      // One job with wrong needs must not fail a health check of the whole cluster.
      const problem = warn(`${waitsText(stuck)}: ${verdict}`, hint, `/jobs/${job.id}`);
      // If an ailing worker would fit, that worker is the trouble.
      if (ailing.size > 0 && !isStuck(state, job, new Map())) return problem;
      const isPlanned = isScaled || resting.some((worker) => couldEverRun(state, job, worker));
      const patienceMs = isPlanned ? pastLimits.troublePlannedMs : pastLimits.troubleReturnMs;
      return asTrouble(problem, {
        name: "NothingFits",
        about: job.spec.task,
        level: "bad",
        patienceMs,
      });
    });
}

function waitsText({ job, jobs, tasks }: StuckTasks): string {
  const name = `job ${shortId(job.id)} (${job.spec.task})`;
  const count = tasks === 1 ? "1 task" : `${tasks} tasks`;
  const more = jobs === 1 ? "" : ` and ${jobs - 1} more`;
  return `${count} of ${name}${more} cannot start`;
}

/** The state does not say when a queue was paused, or by whom. `by` is empty in a cluster without an audit. */
export interface Pause {
  readonly wall: number;
  readonly by: string;
}

export function ofQueues(state: State, pauses?: ReadonlyMap<string, Pause>): Problem[] {
  return [...state.queues.values()]
    .filter(({ name, paused, waiting }) => paused && waiting > 0 && name !== servicesQueue)
    .map((queue) => {
      const { name, waiting } = queue;
      const line = `Queue "${name}" is paused, and ${tasksWait(waiting)} in it.`;
      const text = `${pausedText(state, queue, pauses?.get(name))} ${tasksWait(waiting)}.`;
      const patienceMs = pastLimits.troubleReturnMs;
      const problem = warn(line, `skein queue resume ${name}`, "/queues");
      return asTrouble(problem, { name: "QueuePaused", about: name, text, patienceMs });
    });
}

function pausedText(state: State, { name, pausedReason }: Queue, pause?: Pause): string {
  const why = pausedReason && `: ${JSON.stringify(pausedReason)}`;
  if (pause) {
    const what = pause.by ? `${whom(pause.by)} paused queue ${name}` : `Queue ${name} was paused`;
    return `${what.replace(/^the /, "The ")} at ${timeOfDay(pause.wall)}${why}.`;
  }
  // This master has started since the pause, but an earlier leader may have recorded who asked for it.
  const open = state.troubles.get(troubleKey({ name: "QueuePaused", about: name }));
  return open?.text.replace(/ \d+ tasks? waits?\.$/, "") ?? `Queue ${name} is paused${why}.`;
}

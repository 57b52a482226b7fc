// Finds tasks that wait for something other than a busy worker: for a worker that does not exist, or in a paused
// or full queue. Waiting for busy workers is normal for as long as their work makes progress (X29).

import { peekFirstReady } from "../../../core/columns.ts";
import { isPausedFor } from "../../../core/environments/failed-builds.ts";
import { explain } from "../../../core/explain/explain.ts";
import { isStuck, stuckTasks, type StuckTasks } from "../../../core/explain/stuck.ts";
import { frontOf } from "../../../core/wait-queue.ts";
import { isQueueFull } from "../../../core/jobs/queue.ts";
import { regularWorkers } from "../../../core/on-worker.ts";
import { couldEverRun } from "../../../core/placement/filters.ts";
import type { Queue, State } from "../../../core/state.ts";
import { alertKey } from "../../../core/alerts/alert.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { alertTable } from "../../../protocol/alerts.ts";
import type { Facts } from "../../../protocol/model/cluster.ts";
import { servicesQueue } from "../../../protocol/model/services.ts";
import { rewordOldAlert } from "../../old-messages.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { plural, shortId, listed } from "../../../text/format.ts";
import { raise, tasksWait, warn } from "./raise.ts";
import { pausedQueueText } from "./sentences.ts";
import { workInQueue } from "../../../core/jobs/phases.ts";

/** Reports tasks that no worker will take, however long they wait. `isScaled` is as for `checkWorkers`. */
export function checkStuck(
  state: State,
  time: number,
  unhealthy: ReadonlyMap<number, string>,
  isScaled = false,
): Alert[] {
  const workers = regularWorkers(state);
  // A cluster without active workers has already been reported.
  if (!workers.some((worker) => worker.state === "active")) return [];
  const resting = workers.filter(({ state: is }) => is === "draining" || is === "drained");
  // Omit why the workers are unhealthy: an earlier alert in the list gives that reason.
  const said = new Map([...unhealthy.keys()].map((number) => [number, ""]));
  return stuckTasks(state, unhealthy)
    .slice(0, pastLimits.alertsEachMax)
    .map((stuck) => {
      const { job } = stuck;
      const first = peekFirstReady(job.tasks);
      const { verdict } = explain(state, job, first, time, { unhealthy: said });
      const hint = `skein why ${shortId(job.id)}`;
      // One job with wrong needs must not fail a health check of the whole cluster.
      const alert = warn(`${waitsText(stuck)}: ${verdict}`, hint, `/jobs/${job.id}`);
      // If an unhealthy worker would fit, that worker's alert is enough.
      if (unhealthy.size > 0 && !isStuck(state, job, new Map())) return alert;
      const isPlanned = isScaled || resting.some((worker) => couldEverRun(state, job, worker));
      return raise("NothingFits", alert.text, {
        ...alert,
        about: job.spec.task,
        recordAs: [{ level: alertTable.NothingFits.level }],
        ...(isPlanned && { pendingMs: pastLimits.alertPlannedMs }),
      });
    });
}

/** Reports workers that are paused for an environment while tasks with it wait (S13). */
export function checkBuilds(state: State): Alert[] {
  const failing = regularWorkers(state).filter(
    (one) => one.state === "active" && one.failedBuilds?.some(({ isPaused }) => isPaused),
  );
  if (failing.length === 0) return [];
  return [...state.classes.values()].flatMap((own) => {
    const job = frontOf(own);
    if (!job?.spec.environment) return [];
    const ids = failing.filter((one) => isPausedFor(job, one)).map(({ info }) => info.id);
    if (ids.length === 0) return [];
    const text = `The environment of job ${shortId(job.id)} (${job.spec.task}) could not be built on ${listed(ids)}.`;
    return [warn(text, `skein why ${shortId(job.id)}`, `/jobs/${job.id}`)];
  });
}

function waitsText({ job, jobs, tasks }: StuckTasks): string {
  const name = `job ${shortId(job.id)} (${job.spec.task})`;
  const count = plural(tasks, "task");
  const more = jobs === 1 ? "" : ` and ${jobs - 1} more`;
  return `${count} of ${name}${more} cannot start`;
}

/** A full queue that is draining is healthy, because a large map is meant to keep it at its limit. */
export function checkFullQueues(state: State): Alert[] {
  const stalled = [...state.queues.values()].filter(isQueueFull).filter(({ name }) => {
    const { ready, running } = workInQueue(state, name).tasks;
    return ready + running === 0;
  });
  return stalled.map(({ name, settings }) => {
    const text = `Queue "${name}" has reached its limit of ${plural(settings.queuedMax, "waiting task")} and refuses new jobs, but none of its tasks can start yet.`;
    return warn(text, `skein queue get ${name}`, "/queues");
  });
}

/** The state does not record when a queue was paused, or by whom. `by` is empty in a cluster without an audit log. */
export interface Pause {
  readonly wall: number;
  readonly by: string;
}

export function checkQueues(state: State, pauses?: ReadonlyMap<string, Pause>): Alert[] {
  // A pause does not hold back the tasks that are delayed or suspended anyway.
  const readyIn = (queue: string) => workInQueue(state, queue).tasks.ready;
  return [...state.queues.values()]
    .filter(({ name, paused }) => paused && readyIn(name) > 0 && name !== servicesQueue)
    .map((queue) => {
      const { name } = queue;
      const waiting = readyIn(name);
      const line = `Queue "${name}" is paused, and ${tasksWait(waiting)} in it.`;
      const { summary, facts } = pauseOf(state, queue, pauses?.get(name));
      const recordAs = [{ text: `${summary} ${tasksWait(waiting)}.` }];
      const alert = warn(line, `skein queue resume ${name}`, "/queues");
      // Not `raise`, because a pause that an older version recorded has no facts.
      return { ...alert, name: "QueuePaused", about: name, ...(facts && { facts }), recordAs };
    });
}

/** A pause that an older version has recorded keeps its sentence, and has no facts. */
function pauseOf(
  { alerts }: State,
  { name, pausedReason: reason }: Queue,
  pause?: Pause,
): { readonly summary: string; readonly facts?: Facts } {
  // If this master has started since the pause, an earlier leader may have recorded who asked for it.
  const open = pause ? undefined : alerts.get(alertKey({ name: "QueuePaused", about: name }));
  if (open && !open.facts) return { summary: rewordOldAlert(open.text, false) };
  const facts = { reason, ...open?.facts, ...pause };
  return { summary: pausedQueueText(name, facts), facts };
}

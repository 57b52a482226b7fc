// A hosted worker runs inside an application's own process. It has no resource amounts, and limits its attempts with
// permits instead. The leader and the worker's agent both use this file, so they agree on which permit an attempt takes.

import { limits } from "../limits.ts";
import type { Hosted } from "../model/workers.ts";
import { undoneName } from "./undos.ts";

/** The permits that one limit provides. */
export interface Permits {
  readonly of: "queue" | "task";
  readonly name: string;
  /** "task NAME" or "queue NAME". Attempts with the same key compete for the same permits. */
  readonly key: string;
  readonly limit: number;
}

/** An attempt takes a permit of its task if that has a limit, and otherwise of its queue. An undo counts as its task. */
export function permitsFor(
  { queues, tasks }: Hosted,
  job: { readonly task: string; readonly queue: string },
): Permits {
  const task = undoneName(job.task) ?? job.task;
  const ofTask = limitIn(tasks, task);
  if (ofTask !== undefined) return { of: "task", name: task, key: `task ${task}`, limit: ofTask };
  const limit = limitIn(queues, job.queue) ?? limits.placesPerQueue;
  return { of: "queue", name: job.queue, key: `queue ${job.queue}`, limit };
}

/** A queue or a task may be named "constructor". */
function limitIn(all: Hosted["queues"], name: string): number | undefined {
  return Object.hasOwn(all, name) ? all[name] : undefined;
}

/** The sums over several limits. */
export function countPermits(all: readonly { readonly used: number; readonly limit: number }[]) {
  return {
    used: all.reduce((sum, { used }) => sum + used, 0),
    total: all.reduce((sum, { limit }) => sum + limit, 0),
  };
}

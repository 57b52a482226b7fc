// A hosted worker runs inside an application's own process. It has no amounts, and counts its attempts in places
// instead. The leader and the worker's agent both use this file, so they agree on which place an attempt takes.

import { limits } from "../limits.ts";
import type { Hosted } from "../model/workers.ts";
import { undoneName } from "./undos.ts";

/** The first version of the session protocol whose masters know hosted workers. */
export const hostedProtocol = 6;

/** The places that one limit provides. */
export interface Places {
  /** "task NAME" or "queue NAME". Attempts with the same key compete for the same places. */
  readonly key: string;
  readonly limit: number;
}

/** An attempt takes a place of its task if that has a limit, and otherwise of its queue. An undo counts as its task. */
export function placesFor(
  { queues, tasks }: Hosted,
  job: { readonly task: string; readonly queue: string },
): Places {
  const task = undoneName(job.task) ?? job.task;
  const ofTask = limitIn(tasks, task);
  if (ofTask !== undefined) return { key: `task ${task}`, limit: ofTask };
  return { key: `queue ${job.queue}`, limit: limitIn(queues, job.queue) ?? limits.placesPerQueue };
}

/** A queue or a task may be named "constructor". */
function limitIn(all: Hosted["queues"], name: string): number | undefined {
  return Object.hasOwn(all, name) ? all[name] : undefined;
}

// Warns when a request names a queue or a task that nobody uses. The name is then probably misspelled, so the intended
// queue is not paused, or the hook never fires. The request still succeeds, because the first job may come later.

import type { State } from "../../../core/state.ts";
import { maySetQueue, type AppScope } from "../../../protocol/access/app-scope.ts";
import { fieldIs } from "../../../protocol/filter.ts";
import { nearest } from "../../../text/format.ts";
import { readState } from "../../deciding/loop/propose.ts";
import { jobQueues } from "../../health/metrics/series.ts";
import type { ApiContext } from "../http/handler.ts";

export async function unusedQueueWarning(
  context: ApiContext,
  name: string,
  scope: AppScope | undefined,
): Promise<string | undefined> {
  const others = await readState(context.master, (state) => {
    const used = usedQueues(state);
    // Another queue that is paused and unused may be an earlier misspelling.
    const idle = jobQueues(state).flatMap((queue) => (queue.paused ? [] : queue.name));
    return used.has(name) ? undefined : [...used, ...idle].filter((other) => other !== name);
  });
  if (!others || (await hasJobs(context, "queue", name))) return undefined;
  const known = scope ? others.filter((other) => maySetQueue(scope, other)) : others;
  return `No job, task or schedule uses queue ${name}.${guessText(name, known)}`;
}

function usedQueues(state: State): Set<string> {
  return new Set([
    ...jobQueues(state).flatMap(({ name, jobs }) => (jobs > 0 ? name : [])),
    ...[...state.definitions.values()].flatMap(({ task, isOffered }) =>
      isOffered ? task.queue : [],
    ),
    ...[...state.schedules.values()].map(({ settings }) => settings.spec.queue),
  ]);
}

/** Reports the first of these tasks that nobody uses. */
export async function unusedTaskWarning(
  context: ApiContext,
  names: readonly string[],
): Promise<string | undefined> {
  if (names.length === 0) return undefined;
  const used = await readState(context.master, usedTasks);
  for (const name of names) {
    if (used.includes(name) || (await hasJobs(context, "task", name))) continue;
    return `No app, job or schedule has a task named ${name}.${guessText(name, used)}`;
  }
  return undefined;
}

function usedTasks({ definitions, schedules }: State): string[] {
  return [
    ...[...definitions.values()].flatMap(({ task, isOffered }) => (isOffered ? task.name : [])),
    ...[...schedules.values()].map(({ settings }) => settings.spec.task),
  ];
}

async function hasJobs(
  { master, searches }: ApiContext,
  field: "queue" | "task",
  name: string,
): Promise<boolean> {
  const query = { terms: [fieldIs(field, name)], order: "newest", limit: 1 } as const;
  try {
    return (await searches.run(() => master.archive.jobs(query))).items.length > 0;
  } catch {
    // The change is already made, so a busy archive must not fail the request. A needless warning does no harm.
    return false;
  }
}

function guessText(name: string, known: readonly string[]): string {
  const meant = nearest(name, known);
  return meant === undefined ? "" : ` Did you mean ${meant}?`;
}

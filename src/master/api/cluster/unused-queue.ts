// Warns when a queue that nobody uses is paused. Its name is then probably misspelled, and the intended queue still runs.

import type { State } from "../../../core/state.ts";
import { maySetQueue, type AppScope } from "../../../protocol/access/app-scope.ts";
import { fieldIs } from "../../../protocol/filter.ts";
import { endStates } from "../../../protocol/model.ts";
import { nearest } from "../../../protocol/text.ts";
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
  if (!others || (await hasHadJobs(context, name))) return undefined;
  const meant = nearest(name, scope ? others.filter((other) => maySetQueue(scope, other)) : others);
  const guess = meant === undefined ? "" : ` Did you mean ${meant}?`;
  return `No job, task or schedule uses queue ${name}.${guess}`;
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

async function hasHadJobs({ master, searches }: ApiContext, name: string): Promise<boolean> {
  const query = {
    terms: [fieldIs("queue", name)],
    states: endStates,
    order: "newest",
    limit: 1,
  } as const;
  try {
    return (await searches.run(() => master.archive.jobs(query))).items.length > 0;
  } catch {
    // The queue is already paused, so a busy archive must not fail the request. A needless warning does no harm.
    return false;
  }
}

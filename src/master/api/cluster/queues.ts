// The routes under /v1/queues: list queues, show one, and change its settings.

import { pauseReason } from "../../../core/explain/retry-later.ts";
import type { QueueChange } from "../../../core/jobs/queue.ts";
import type { Queue, State } from "../../../core/state.ts";
import { parseRate } from "../../../protocol/units/rate.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { holds } from "../../../protocol/filter.ts";
import type { QueueDetailView, QueueView } from "../../../protocol/views.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import { jobQueues } from "../../health/metrics/series.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { changeOnce } from "../resends/request-facts.ts";
import { pageOf, readListing, type ListPage, type ListQuery } from "../http/list-query.ts";
import { workInQueue } from "../../../core/jobs/phases.ts";
import { unusedQueueWarning } from "../jobs/unused-names.ts";
import { aheadInQueue } from "../../../core/explain/running.ts";

export async function handleQueues(
  { master, clock }: ApiContext,
  { query }: Call<"queues">,
): Promise<RouteResponse<"queues">> {
  return readState(master, (state) => queuesPage(state, query, clock.wall()));
}

/** Sorts by code unit, so that the order does not depend on the master's locale. */
export function queuesPage(state: State, query: ListQuery, wall: number): ListPage<QueueView> {
  const listing = readListing(query, { resource: "queues", wall, position: /^.{1,128}$/s });
  const fitting = jobQueues(state)
    .filter(({ paused }) => holds(listing.terms, () => (paused ? "paused" : "open")))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  return pageOf(fitting, listing, {
    isAfter: ({ name }, position) => name > position,
    positionOf: ({ name }) => name,
    view: (queue) => queueView(state, queue),
  });
}

export async function handleQueue(
  { master }: ApiContext,
  { params }: Call<"queue">,
): Promise<QueueDetailView> {
  return readState(master, (state, time) => queueDetail(state, params.queue, time));
}

export function queueDetail(state: State, name: string, time: number): QueueDetailView {
  const found = state.queues.get(name);
  if (!found) throw noSuchQueue(name);
  const ready = [...state.classes.values()]
    .filter((one) => one.queue === found.name && one.ready > 0)
    .map(({ shape, priority, ready: tasks, headSince }) => ({
      needs: shape,
      priority,
      tasks,
      idleMs: headSince < 0 ? 0 : Math.max(0, time - headSince),
    }));
  const { by, namespace, used } = found;
  // An attempt in a shared slot uses a fraction of a thousandth.
  const whole = [...used].map(([amount, value]) => [amount, Math.ceil(value)] as const);
  return { ...queueView(state, found), by, namespace, used: Object.fromEntries(whole), ready };
}

function noSuchQueue(name: string): SkeinError {
  return new SkeinError("not_found", `There is no queue ${name}.`, {
    hint: "`skein queue list` shows them; a queue is created by its first job.",
  });
}

export async function handleSetQueue(
  context: ApiContext,
  call: Call<"setQueue">,
): Promise<QueueView> {
  const { master } = context;
  const { bearer, params, body } = call;
  const { paused, pausedReason = "", rate, ...others } = body;
  const settings = { ...others, rate: typeof rate === "string" ? parseRate(rate) : rate };
  const request = {
    kind: "setQueue",
    name: params.queue,
    namespace: "default",
    by: bearer.name,
    actor: bearer,
    settings: given(settings),
    paused: paused ?? null,
    pausedReason,
  } as const;
  await changeOnce(master, call, () => propose(master, request));
  const view = await readState(master, (state) => {
    const queue = state.queues.get(params.queue);
    return queue && queueView(state, queue);
  });
  if (!view) throw noSuchQueue(params.queue);
  const warning = paused && (await unusedQueueWarning(context, params.queue, bearer.scope));
  return warning ? { ...view, warning } : view;
}

/** Omits the settings that were not sent, so that they keep their values. */
function given(settings: {
  readonly [Key in keyof QueueChange]?: QueueChange[Key] | undefined;
}): QueueChange {
  return Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== undefined));
}

function queueView(state: State, queue: Queue): QueueView {
  const { paused, retryPause } = queue;
  const [ahead, { asleep }] = [aheadInQueue(state, queue.name), queue];
  return {
    name: queue.name,
    paused: paused || retryPause !== null,
    pausedReason: paused ? queue.pausedReason || null : retryPause && pauseReason(retryPause),
    ...queue.settings,
    waiting: queue.waiting,
    assigned: queue.assigned,
    ...(ahead > 0 && { ahead }),
    ...(asleep > 0 && { asleep }),
    jobs: queue.jobs,
    phases: workInQueue(state, queue.name),
  };
}

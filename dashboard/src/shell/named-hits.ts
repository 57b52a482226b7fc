// Finds everything that has a name and a screen, other than jobs.

import { useQuery } from "@tanstack/react-query";
import { isTerm } from "../../../src/protocol/filter-fields.ts";
import { servicesQueue } from "../../../src/protocol/model/services.ts";
import { client } from "../api/client.ts";
import { useIsHistorical } from "../api/point-in-time.ts";
import { useQueues, useWorkers } from "../api/queries.ts";
import { useRead } from "../api/reads.ts";
import { useServices } from "../api/services.ts";

export interface Hit {
  readonly to: string;
  readonly kind: string;
  readonly text: string;
}

const byPrefixMax = 5;

const listOf = (field: string, name: string) =>
  `/jobs?filter=${encodeURIComponent(isTerm(field, name))}`;

/** Schedules and stored values may be too many to list, so the master searches them by the beginning of their names. */
export function useNamedHits(text: string, isSettled: boolean) {
  const isNow = !useIsHistorical();
  const query = { prefix: text, limit: byPrefixMax };
  const asks = text !== "" && isSettled;
  const [workers, queues, services] = [useWorkers(), useQueues(), useServices()];
  const schedules = useRead({
    key: ["schedules to search", text],
    enabled: asks,
    ask: (options) => client.schedules(query, options),
  });
  const names = usePresent(["names to search", text], isNow && asks, () => client.names(query));
  const apps = usePresent(["apps to search"], isNow, () => client.apps());
  const masters = usePresent(["masters to search"], isNow, () => client.masters());
  const incidents = usePresent(["incidents to search"], isNow, () => client.incidents({}));
  const hits: Hit[] = [
    ...itemsOf(services).map(({ name, state, routes, functions }) => ({
      to: `/services/${name}`,
      kind: `service, ${state}`,
      text: [name, ...routes, ...functions.filter((one) => one !== name)].join(" "),
    })),
    ...itemsOf(workers).map(({ id, state }) => hit(id, `worker, ${state}`, `/workers/${id}`)),
    ...itemsOf(queues)
      .filter(({ name }) => name !== servicesQueue)
      .map(({ name }) => hit(name, "queue", listOf("queue", name))),
    ...itemsOf(masters).map(({ id, state }) => hit(id, `master, ${state}`, "/masters")),
    ...itemsOf(apps).flatMap(({ name, tasks }) => [
      hit(name, "app", `/apps/${encodeURIComponent(name)}`),
      ...tasks.map((task) => hit(task.name, `task of ${name}`, listOf("task", task.name))),
    ]),
    ...itemsOf(schedules).map(({ name }) => hit(name, "schedule", inList("/schedules", name))),
    ...itemsOf(names).map(({ name }) => hit(name, "stored value", inList("/data", name))),
    ...itemsOf(incidents).map(({ id }) => hit(String(id), "incident", `/incidents/${id}`)),
  ];
  const all = [workers, queues, services, schedules, names, apps, masters, incidents];
  return {
    hits,
    tasks: itemsOf(apps).flatMap((app) => app.tasks.map(({ name }) => name)),
    knowsTasks: !apps.isLoading,
    isLoading: all.some(({ isLoading }) => isLoading),
  };
}

/** For the screens that have no historical view. */
function usePresent<View>(queryKey: readonly string[], enabled: boolean, ask: () => Promise<View>) {
  const { data, isLoading } = useQuery({ queryKey, enabled, queryFn: ask });
  return { data: enabled ? data : undefined, isLoading };
}

function itemsOf<Item>(query: { readonly data: { readonly items: readonly Item[] } | undefined }) {
  return query.data?.items ?? [];
}

const hit = (text: string, kind: string, to: string): Hit => ({ text, kind, to });
const inList = (path: string, name: string) => `${path}?name=${encodeURIComponent(name)}`;

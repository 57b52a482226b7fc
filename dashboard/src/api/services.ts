// The queries of the screens for services. Events tell of changes to the record (live.ts). Calls and output
// are not journaled and produce no events, so these queries also poll while the tab is visible.

import { useQuery } from "@tanstack/react-query";
import { orFromLeader } from "../../../src/client/from-leader.ts";
import type { JobView } from "../../../src/client/index.ts";
import { servicesQueue } from "../../../src/protocol/model/services.ts";
import { client } from "./client.ts";
import { masterNow } from "./clock.ts";
import { isRefused } from "./lists.ts";
import { readNewest, type NewestLines } from "./newest-lines.ts";
import { useRead } from "./reads.ts";

const pollMs = 2_000;

export const useServices = () =>
  useRead({
    key: ["services"],
    ask: (first) =>
      orFromLeader(
        first,
        (options) => client.services(options),
        ({ items }) => items.every(({ calls }) => calls !== null),
      ),
    pollMs,
  });

export const useService = (name: string) =>
  useRead({
    key: ["service", name],
    ask: (first) =>
      orFromLeader(
        first,
        (options) => client.service(name, options),
        ({ calls }) => calls !== null,
      ),
    pollMs,
  });

export const useServiceWhy = (name: string) =>
  useRead({
    key: ["service why", name],
    ask: (options) => client.serviceWhy(name, options),
    pollMs,
  });

/** The newest lines of all replicas of one version. Each poll fetches only what is new. */
export const useVersionLines = (job: string, grep: string) =>
  useQuery<NewestLines>({
    queryKey: ["version lines", job, grep],
    queryFn: ({ signal, queryKey, client: queries }) =>
      readNewest(
        (query) => client.jobLogs(job, { ...query, ...(grep !== "" && { grep }) }, { signal }),
        masterNow(),
        queries.getQueryData(queryKey),
      ),
    structuralSharing: false,
    gcTime: 0,
    refetchInterval: ({ state }) => (isRefused(state.error) ? false : pollMs),
  });

/** The service and version that a job stands for. Such a job is named "web@3". */
export function versionOfJob({ queue, task }: Pick<JobView, "queue" | "task">) {
  if (queue !== servicesQueue) return undefined;
  const [service = "", version] = task.split("@");
  return { service, version: Number(version) };
}

// The queries of the screens for services. Events tell of changes to the record (live.ts). Calls and output
// are not journaled and produce no events, so these queries also poll while the tab is visible.

import { useQuery } from "@tanstack/react-query";
import type { CallOptions, JobView } from "../../../src/client/index.ts";
import { servicesQueue } from "../../../src/protocol/model.ts";
import { client } from "./client.ts";
import { masterNow } from "./clock.ts";
import { isRefused } from "./lists.ts";
import { readNewest, type NewestLines } from "./newest-lines.ts";

const pollMs = 2_000;

export const useServices = () =>
  useQuery({
    queryKey: ["services"],
    queryFn: ({ signal }) =>
      withCalls(
        (options) => client.services({ ...options, signal }),
        ({ items }) => items.every(({ calls }) => calls !== null),
      ),
    refetchInterval: pollMs,
  });

export const useService = (name: string) =>
  useQuery({
    queryKey: ["service", name],
    queryFn: ({ signal }) =>
      withCalls(
        (options) => client.service(name, { ...options, signal }),
        ({ calls }) => calls !== null,
      ),
    refetchInterval: pollMs,
  });

/** Only the leader counts calls. If it cannot be reached, the view of a standby will do. */
async function withCalls<View>(
  ask: (options: CallOptions) => Promise<View>,
  hasCalls: (view: View) => boolean,
): Promise<View> {
  const view = await ask({});
  return hasCalls(view) ? view : ask({ strong: true, retryMs: 1_000 }).catch(() => view);
}

export const useServiceWhy = (name: string) =>
  useQuery({
    queryKey: ["service why", name],
    queryFn: ({ signal }) => client.serviceWhy(name, { signal }),
    refetchInterval: pollMs,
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

// The queries that sum up many jobs. The archive answers them, so they are not asked in a historical view.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { client } from "./client.ts";
import { useIsHistorical } from "./point-in-time.ts";

/** Jobs can leave the archive without an event. */
const fallbackMs = 15_000;
/** A step of the shortest span has 10 s. */
const activityMs = 5_000;

export function useJobCounts(filter: string, enabled: boolean) {
  return useQuery({
    queryKey: ["job counts", filter],
    enabled: !useIsHistorical() && enabled,
    queryFn: ({ signal }) => client.jobCounts({ filter, phases: "true" }, { signal }),
    placeholderData: keepPreviousData,
    refetchInterval: fallbackMs,
  });
}

/** Grouping is costly, so jobs that succeed do not make the page ask again. */
export const useJobErrors = (filter: string, failed: number) =>
  useQuery({
    queryKey: ["job errors", filter, failed],
    queryFn: ({ signal }) => client.jobErrors({ filter }, { signal }),
    placeholderData: keepPreviousData,
    gcTime: 0,
    // The cancel of a failed job changes its group, but not the number of failed jobs.
    refetchInterval: fallbackMs,
  });

/** The newest job that matches, with its error. */
export const useNewestJob = (filter: string) =>
  useQuery({
    queryKey: ["newest job", filter],
    queryFn: ({ signal }) => client.jobs({ filter, limit: 1, preview: "true" }, { signal }),
    select: ({ items }) => items[0],
    staleTime: activityMs,
    refetchInterval: activityMs,
  });

export type Span = "15m" | "24h";

/** Without `queue`, a master answers for as many queues as it can. */
export function useQueueActivity(span: Span, queue?: string) {
  return useQuery({
    queryKey: ["queue activity", span, queue],
    enabled: !useIsHistorical(),
    queryFn: ({ signal }) => client.queueActivity({ span, queues: queue }, { signal }),
    placeholderData: keepPreviousData,
    refetchInterval: activityMs,
  });
}

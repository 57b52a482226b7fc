// The figures of named tasks. The archive has them, so they are not asked in the past.

import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { client } from "./client.ts";
import type { Span } from "./summaries.ts";

const activityMs = 5_000;
/** The Overview shows this many tasks. */
const worstMax = 5;

function useActivity(query: { span: Span; app?: string; limit?: number }) {
  return useQuery({
    queryKey: ["app activity", query],
    queryFn: ({ signal }) => client.appActivity(query, { signal }),
    placeholderData: keepPreviousData,
    refetchInterval: activityMs,
  });
}

export const useAppActivity = (span: Span, app: string) => useActivity({ span, app });

/** The worst tasks of all apps. */
export const useWorstTasks = (span: Span) => useActivity({ span, limit: worstMax });

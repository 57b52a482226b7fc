// The figures of named tasks. The archive has them, so they are not asked in a historical view.

import { keepPreviousData, queryOptions, useQuery, useQueryClient } from "@tanstack/react-query";
import { client } from "./client.ts";
import type { Span } from "./summaries.ts";

const activityMs = 5_000;
/** The Overview shows this many tasks. */
const worstMax = 5;

function activityQuery(query: { span: Span; app?: string; limit?: number }) {
  return queryOptions({
    queryKey: ["app activity", query],
    queryFn: ({ signal }) => client.appActivity(query, { signal }),
    placeholderData: keepPreviousData,
    refetchInterval: activityMs,
  });
}

export const useAppActivity = (span: Span, app: string) => useQuery(activityQuery({ span, app }));

/** Asks for the figures of the app in the address while the list of apps is still loading. */
export function usePrefetchAppActivity(span: Span, app: string | undefined): void {
  const queries = useQueryClient();
  if (app === undefined) return;
  const query = activityQuery({ span, app });
  if (!queries.getQueryState(query.queryKey)) void queries.prefetchQuery(query);
}

/** The worst tasks of all apps. */
export const worstTasksQuery = (span: Span) => activityQuery({ span, limit: worstMax });

export const useWorstTasks = (span: Span) => useQuery(worstTasksQuery(span));

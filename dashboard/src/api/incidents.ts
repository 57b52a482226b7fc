// The queries of incidents and reports.

import { useQuery } from "@tanstack/react-query";
import { client } from "./client.ts";

const pollMs = 15_000;

export const useIncidents = () =>
  useQuery({
    queryKey: ["incidents"],
    queryFn: ({ signal }) => client.incidents({}, { signal }),
    refetchInterval: pollMs,
  });

export type Reported =
  | { readonly incident: string }
  | { readonly since?: string; readonly until?: string };

/** A master reads all batches of the span for a report, so the page repeats it only when the user asks. */
export const useReport = (reported: Reported) =>
  useQuery({
    queryKey: ["report", reported],
    queryFn: ({ signal }) => client.report(reported, { signal }),
    staleTime: pollMs,
    refetchOnWindowFocus: false,
    refetchOnReconnect: false,
  });

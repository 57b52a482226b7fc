// The queries of routes that answer for a point in time, too. In a historical view they send it, and they ask only once,
// because the answer cannot change. Their keys then begin with the point in time, so no cached answer about another
// time is shown, and no event makes them stale.

import {
  keepPreviousData,
  useInfiniteQuery,
  usePrefetchQuery,
  useQuery,
} from "@tanstack/react-query";
import type { CallOptions } from "../../../src/client/index.ts";
import { usePointInTime } from "./point-in-time.ts";

export type ReadOptions = CallOptions & { readonly at: string | undefined };

/** A page of a list, about now or about a point in time. */
export interface Page<Row> {
  readonly items: readonly Row[];
  readonly total: number;
  readonly nextCursor: string | null;
  readonly partial?: string | undefined;
}

interface Read<Data> {
  readonly key: readonly unknown[];
  readonly enabled?: boolean;
  /** Do not ask again when the window gets the focus. */
  readonly once?: boolean;
  /** The polling interval in the present. */
  readonly pollMs?:
    | number
    | ((state: { data: Data | undefined; error: Error | null }) => number | false);
}

export type ViewRead<View> = Read<View> & { ask(options: ReadOptions): Promise<View> };

export function useRead<View>(read: ViewRead<View>) {
  return useQuery(useViewOptions(read));
}

/** Sends the request of a component that is mounted only when another response has arrived. */
export function usePrefetchRead<View>(read: ViewRead<View>): void {
  usePrefetchQuery(useViewOptions(read));
}

function useViewOptions<View>(read: ViewRead<View>) {
  const at = usePointInTime()?.at;
  return {
    ...optionsOf(read, at),
    queryFn: ({ signal }: { readonly signal: AbortSignal }) => read.ask({ signal, at }),
  };
}

/** The rows stay visible while those of another filter are loaded. */
export function usePagedRead<Row>(
  read: Read<unknown> & {
    ask(cursor: string | undefined, options: ReadOptions): Promise<Page<Row>>;
  },
) {
  const at = usePointInTime()?.at;
  return useInfiniteQuery({
    ...optionsOf(read, at),
    queryFn: ({ signal, pageParam }) => read.ask(pageParam, { signal, at }),
    initialPageParam: undefined as string | undefined,
    getNextPageParam: (last: Page<Row>) => last.nextCursor ?? undefined,
    // The shell remounts a screen for each point in time, so these are never the rows of another time.
    placeholderData: keepPreviousData,
  });
}

export const historicalKey = "past";

function optionsOf<Data>(
  { key, enabled = true, once, pollMs }: Read<Data>,
  at: string | undefined,
) {
  if (at !== undefined)
    return { queryKey: [historicalKey, at, ...key], enabled, staleTime: Infinity };
  const refetchInterval = ({ state }: { state: { data: Data | undefined; error: Error | null } }) =>
    typeof pollMs === "function" ? pollMs(state) : (pollMs ?? false);
  return { queryKey: key, enabled, refetchInterval, ...(once && { refetchOnWindowFocus: false }) };
}

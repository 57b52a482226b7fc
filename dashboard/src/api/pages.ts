// Flattens a paged query into the rows loaded so far, the total, and a function that loads more.

import type { InfiniteData, UseInfiniteQueryResult } from "@tanstack/react-query";
import { useCallback, useMemo } from "react";
import type { Page } from "./reads.ts";

export function usePages<Row>(
  list: UseInfiniteQueryResult<InfiniteData<Page<Row>>>,
  keyOf: (row: Row) => string,
) {
  const { data, hasNextPage, isFetchingNextPage, fetchNextPage } = list;
  const rows = useMemo(() => {
    const all = data?.pages.flatMap(({ items }) => items) ?? [];
    // A row may have moved to the next page between two responses.
    return [...new Map(all.map((row) => [keyOf(row), row])).values()];
  }, [data, keyOf]);
  const more = useCallback(() => {
    if (hasNextPage && !isFetchingNextPage) void fetchNextPage();
  }, [hasNextPage, isFetchingNextPage, fetchNextPage]);
  return { rows, total: data?.pages[0]?.total ?? 0, more };
}

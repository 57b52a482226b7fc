// Helpers for requesting and refetching paged lists.

import { SkeinError } from "../../../src/client/index.ts";

export interface ListQuery {
  readonly limit: number;
  readonly cursor?: string;
  readonly filter?: string;
}

export function listQuery(filter: string, limit: number, cursor: string | undefined): ListQuery {
  return {
    limit,
    ...(cursor === undefined ? {} : { cursor }),
    ...(filter.trim() === "" ? {} : { filter }),
  };
}

/** The minimum refetch interval of a list. It grows with the loaded pages, since all of them are refetched. */
export function refetchMsOfPages(data: unknown): number {
  const { pages = [] } = (data ?? {}) as { readonly pages?: readonly unknown[] };
  return pages.length > 3 ? pages.length * refetchMsPerPage : 0;
}

const refetchMsPerPage = 1_500;

/** Whether the master rejected the query as invalid, so that repeating it is pointless. */
export function isRefused(error: unknown): error is SkeinError {
  return error instanceof SkeinError && error.code === "bad_request";
}

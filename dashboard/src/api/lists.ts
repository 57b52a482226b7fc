// Helpers for requesting and refetching paged lists.

import { SkeinError, type JobView } from "../../../src/client/index.ts";
import { masterNow } from "./clock.ts";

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

/** Reads a list to its end, for screens that show all of it. */
export async function allPages<
  Page extends { items: readonly unknown[]; nextCursor: string | null },
>(ask: (query: ListQuery) => Promise<Page>): Promise<Page> {
  let all = await ask({ limit: pageMax });
  while (all.nextCursor !== null) {
    const page = await ask({ limit: pageMax, cursor: all.nextCursor });
    all = { ...page, items: [...all.items, ...page.items] };
  }
  return all;
}

const pageMax = 1_000;

/** The minimum refetch interval of a list. It grows with the loaded pages, since all of them are refetched. */
export function refetchMsOfPages(data: unknown): number {
  const { pages = [] } = (data ?? {}) as { readonly pages?: readonly unknown[] };
  return pages.length > 3 ? pages.length * refetchMsPerPage : 0;
}

const refetchMsPerPage = 1_500;

/** The minimum refetch interval of a task or its steps. These views are not paged, and a long one keeps a master busy. */
export function refetchMsOfHistory(data: unknown): number {
  // These are the lists of `StepsView` and `TaskDetailView`.
  const { items, attempts } = (data ?? {}) as Partial<Record<"items" | "attempts", unknown[]>>;
  return ((items ?? attempts)?.length ?? 0) * refetchMsPerRow;
}

const refetchMsPerRow = 1;

/** Whether new jobs push the others out of view faster than anybody can read them. */
export function isHighChurn(newestFirst: readonly JobView[]): boolean {
  const job = newestFirst[rushJobs];
  return job !== undefined && masterNow() - Date.parse(job.created) < rushMs;
}

const rushJobs = 50;
const rushMs = 10_000;

/** Whether the master rejected the query as invalid, so that repeating it is pointless. */
export function isRefused(error: unknown): error is SkeinError {
  return error instanceof SkeinError && (error.code === "bad_request" || error.code === "invalid");
}

/** Whether something that the page has shown no longer exists. A query keeps its data after an error. */
export function isGone({ data, error }: { readonly data: unknown; readonly error: unknown }) {
  return data !== undefined && error instanceof SkeinError && error.code === "not_found";
}

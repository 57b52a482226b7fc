// The oracle for the longest wait of a debounce.

import type { JobView } from "../../src/protocol/views.ts";
import type { Report } from "./report.ts";

export const debounce = { delay: 1_000, delayMax: 1_500 };

/** `jobs` were enqueued one after another. The wait counts from the first job that has not started. */
export function checkDebounce(jobs: readonly JobView[], report: Report): void {
  let since: number | undefined;
  for (const job of jobs) {
    const [created, due] = [Date.parse(job.created), Date.parse(job.due ?? job.created)];
    since ??= created;
    if (due > Math.max(since + debounce.delayMax, created))
      report.fault("starved", `${job.id} is due ${due - since} ms after the first edit`);
    if (job.state !== "cancelled" || job.started !== null) since = undefined;
  }
}

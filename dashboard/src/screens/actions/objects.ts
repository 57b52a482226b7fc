// Names what an action applies to, so that nobody confirms it for something else.

import type { JobView } from "../../../../src/client/index.ts";
import { callerIdOf } from "../../../../src/display/summary-text.ts";
import { count, listed, plural, shortId } from "../../../../src/text/format.ts";

/** "job 4f2a91c0 (order 595)". */
export function jobName(job: Pick<JobView, "id" | "task" | "callerId">): string {
  return `job ${shortId(job.id)} (${[job.task, callerIdOf(job)].filter(Boolean).join(" ")})`;
}

/** Names the tenants of the jobs that a bulk action changes. Undefined if no job has one. */
export function tenantsText(jobs: readonly { readonly tenant?: string | undefined }[]) {
  const counts = new Map<string, number>();
  for (const { tenant } of jobs)
    if (tenant !== undefined) counts.set(tenant, (counts.get(tenant) ?? 0) + 1);
  if (counts.size === 0) return undefined;
  const names = [...counts]
    .toSorted((a, b) => b[1] - a[1])
    .map(([tenant, n]) => `“${tenant}” (${plural(n, "job")})`);
  const others = jobs.filter(({ tenant }) => tenant === undefined).length;
  const rest = others === 0 ? "" : `, and ${plural(others, "job")} without a tenant`;
  const tenants = counts.size === 1 ? "the tenant" : `${count(counts.size)} tenants:`;
  const text = `This affects ${tenants} ${listed(names)}${rest}.`;
  return { text, isMixed: counts.size > 1 || others > 0 };
}

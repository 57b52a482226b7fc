// Counts the successes of a map by the versions of the local scripts that produced them (K17).

import { type ScriptOrigin, scriptsLabel } from "../../../../protocol/compute/resume.ts";
import type { JobView } from "../../../../protocol/views.ts";
import type { JobJson } from "../../../storage/archive/job-json.ts";
import type { ApiContext } from "../../http/handler.ts";
import { storedJob } from "../lookup.ts";

const tasksAtOnce = 1_000;

export async function scriptCounts(context: ApiContext, { number, tasks, counts }: JobView) {
  const job = await storedJob(context, number);
  const groups = new Map<string, ScriptOrigin & { results: number }>();
  const add = (origin: ScriptOrigin | undefined, results: number) => {
    if (!origin || results <= 0) return;
    const key = JSON.stringify(origin);
    groups.set(key, { ...origin, results: results + (groups.get(key)?.results ?? 0) });
  };
  let own = counts.succeeded;
  for (let from = 0; job.spec.resumes && from < tasks; from += tasksAtOnce) {
    const facts = await context.master.archive.facts(number, from, tasksAtOnce);
    const reused = facts.filter(({ reusedFrom }) => reusedFrom);
    for (const { scripts } of reused) add(scripts, 1);
    own -= reused.length;
  }
  add(scriptOrigin(job), own);
  return [...groups.values()];
}

/** A retry has the labels of its job, although the script has often been fixed in between. */
export function scriptOrigin({ spec, retryOf, ended }: JobJson): ScriptOrigin | undefined {
  const versions = spec.labels[scriptsLabel];
  if (versions === undefined) return undefined;
  return { versions, ...((retryOf !== null || ended === null) && { mayBeNewer: true }) };
}

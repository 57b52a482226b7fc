// The filter fields that only some jobs have. The archive indexes them as it does labels, so they need no
// columns, and a job without them costs nothing.

import type { JobSpec, Labels } from "../../../protocol/model.ts";
import { shortId } from "../../../text/format.ts";
import { decodeJob, type JobJson } from "./job-json.ts";

const traitFields = [
  "child",
  "callerId",
  "parent",
  "undoOf",
  "unique",
  "tenant",
  "schedule",
] as const;
export type Traits = { [Field in (typeof traitFields)[number]]?: string };

export function isTrait(field: string): field is keyof Traits {
  return traitFields.some((one) => one === field);
}

/** `child` is "true" or absent, so the archive takes `child:false` as `!child:true`. */
export function traitsOf({
  callerId,
  childOf,
  undoOf,
  unique,
  tenant,
  scheduled,
}: Pick<JobSpec, "childOf" | "undoOf" | "unique" | "tenant" | "scheduled"> & {
  readonly callerId?: string | undefined;
}): Traits {
  return {
    ...(callerId !== undefined && { callerId }),
    ...(childOf && { child: "true", parent: childOf.job }),
    ...(undoOf && { undoOf: undoOf.job }),
    ...(unique !== undefined && { unique }),
    ...(tenant !== undefined && { tenant }),
    ...(scheduled && { schedule: scheduled.name }),
  };
}

/** The values of `search:` that match a job. A shorter prefix of its id would match by chance. */
export function searchWords(
  { id, callerId, spec }: Pick<JobJson, "id" | "callerId"> & { spec: Pick<JobSpec, "tenant"> },
  labels: Labels,
): string[] {
  return [id, shortId(id), callerId || id, spec.tenant ?? id, ...Object.values(labels)];
}

const hasTrait = /"(?:callerId|childOf|undoOf|unique|tenant|scheduled)":/;

/** The traits in `JobFacts.own`. Most jobs have none, and their JSON is not parsed. */
export function ownTraits(own: string): Traits {
  return hasTrait.test(own) ? traitsOf(JSON.parse(own) as Partial<JobSpec>) : {};
}

/** As much of `JobFacts.own` as the traits need, from a job's whole JSON. */
export function ownOfStored(json: string): string {
  if (!hasTrait.test(json) && retryOfIn(json) === undefined) return "{}";
  const { childOf, unique, tenant, scheduled, retryOf } = decodeJob(json).spec;
  return JSON.stringify({ childOf, unique, tenant, scheduled, retryOf: retryOf ?? undefined });
}

/** The job that this one retries. It is indexed for deletions, and users cannot filter on it. */
export function retryOfIn(own: string): string | undefined {
  if (!own.includes('"retryOf":"')) return undefined;
  // `JobFacts.own` and a job's whole JSON both have this field.
  return (JSON.parse(own) as Partial<JobSpec>).retryOf ?? undefined;
}

// The filter fields that only some jobs have. The archive indexes them as it does labels, so they need no
// columns, and a job without them costs nothing.

import type { JobSpec } from "../../../protocol/model.ts";
import { decodeJob } from "./job-json.ts";

export const traitFields = ["child", "parent", "unique", "schedule"] as const;
export type Traits = { [Field in (typeof traitFields)[number]]?: string };

export function isTrait(field: string): field is keyof Traits {
  return traitFields.some((one) => one === field);
}

/** `child` is "true" or absent, so the archive takes `child:false` as `!child:true`. */
export function traitsOf({
  childOf,
  unique,
  scheduled,
}: Pick<JobSpec, "childOf" | "unique" | "scheduled">): Traits {
  return {
    ...(childOf && { child: "true", parent: childOf.job }),
    ...(unique !== undefined && { unique }),
    ...(scheduled && { schedule: scheduled.name }),
  };
}

/** The traits in a job's stored JSON. Most jobs have none, and their JSON is not parsed. */
export function storedTraits(json: string): Traits {
  return /"(?:childOf|unique|scheduled)":/.test(json) ? traitsOf(decodeJob(json).spec) : {};
}

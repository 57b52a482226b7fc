// What a new job takes over from an earlier one. The page has only the master's view of that job, which does not
// show every input exactly.

import type { JobView } from "../../../../src/client/index.ts";
import { isRounded } from "../../../../src/text/exact-json.ts";
import { mayHaveTags } from "../../../../src/protocol/data/values.ts";
import { hookInputStart } from "../../../../src/protocol/model/hooks.ts";
import { isStoredApart, textOfView } from "./json-view.ts";

export type CopiedOptions = Pick<JobView, "queue" | "priority" | "tenant" | "labels">;

export function copiedOptions(
  job: CopiedOptions & Pick<JobView, "schedule" | "tenantFrom">,
): CopiedOptions {
  const { queue, priority } = job;
  // The user may edit the input, and the new job must then get the tenant from that.
  const tenant = job.tenantFrom === undefined ? job.tenant : undefined;
  // The copy is not a run of the schedule, whose name may also be too long for a caller's label.
  const { schedule: _name, scheduled: _time, ...own } = job.labels;
  const labels = job.schedule === undefined ? job.labels : own;
  return { queue, priority, labels, ...(tenant !== undefined && { tenant }) };
}

/** Returns undefined if the CLI cannot express a label, because it splits and trims them. */
export function flagsOf({ queue, priority, tenant, labels }: CopiedOptions): string[] | undefined {
  const pairs = Object.entries(labels);
  if (pairs.some(([, value]) => value.includes(",") || value !== value.trim())) return undefined;
  return [
    ["--queue", queue],
    ["--priority", String(priority)],
    tenant === undefined ? [] : ["--tenant", tenant],
    ...pairs.map(([name, value]) => ["--label", `${name}=${value}`]),
  ].flat();
}

export type CopiedInput =
  | { readonly kind: "copied"; readonly text: string }
  /** `why` continues the words "because it". */
  | { readonly kind: "omitted"; readonly why: string };

/** The master adds `inputJson` if the view has turned a date into a string. */
export function copiedInput(input: unknown, inputJson?: string): CopiedInput {
  if (input === undefined) return omitted("is no longer available");
  const json = JSON.stringify(input);
  if (json.startsWith(hookInputStart)) return omitted("refers to the event of a hook");
  if (isStoredApart(input)) return omitted("is stored separately");
  const text = inputJson ?? textOfView(input);
  if (mayHaveTags(text))
    return omitted("contains a value that JSON lacks, such as a Map or a file");
  // A view shows such a number as a string, so the page cannot tell which of the two the job has.
  const fractions = json.match(/(?<=")-?\d+\.\d+(?:e[-+]?\d+)?(?=")/gi) ?? [];
  if (fractions.some(isRounded)) return omitted("may contain a number that would be rounded");
  return { kind: "copied", text };
}

const omitted = (why: string): CopiedInput => ({ kind: "omitted", why });

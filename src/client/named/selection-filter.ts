// Translates a selection of jobs into a filter. A mistake is an error, because ignoring it would select more jobs.

import { checkNames } from "../../options/checker/check-call.ts";
import { parseDuration } from "../../protocol/units/duration.ts";
import { invalid } from "../../protocol/errors.ts";
import { isTerm, labelPrefix } from "../../protocol/filter-fields.ts";
import { namePattern } from "../../protocol/ids.ts";
import type { jobPhases } from "../../protocol/model.ts";
import type { JobSelection } from "./queue-types.ts";
import { selectionNames } from "./signatures.ts";

// Importing these lists would add the entire model to the producer's bundle.
// oxfmt-ignore
export const phases: typeof jobPhases = ["ready", "running", "delayed", "retrying", "suspended", "held", "parked", "blocked", "open"];
const endStates = ["failed", "cancelled", "succeeded"];
export const allStates: readonly string[] = [...phases, ...endStates];

const fields = Object.keys(selectionNames);

/** The fields that may be undefined. */
type Optional = "task" | "state" | "queue" | "olderThan";
export type Selection = Omit<JobSelection, Optional> & {
  readonly [Field in Optional]?: JobSelection[Field] | undefined;
};

export function filterOf(selection: Selection, states = allStates, usual?: "failed"): string {
  const { tenant, labels, task, state = usual, queue, olderThan } = selection;
  checkNames("", selection, fields);
  // A retry replaces its original, which would otherwise count as failed regardless of the retry's outcome.
  const terms = ["retried:false"];
  if (queue !== undefined) terms.unshift(isTerm("queue", textOf(queue, "The queue")));
  if ("tenant" in selection) terms.push(isTerm("tenant", textOf(tenant, "The tenant")));
  if ("labels" in selection) terms.push(...labelTerms(labels));
  const hasEnded = endStates.some((one) => one === state);
  if (state !== undefined) {
    if (!states.includes(state)) throw invalid(`Invalid state ${state}.`, oneOf(states));
    terms.push(isTerm(hasEnded ? "state" : "phase", state));
  }
  if (task !== undefined) terms.push(`task:${JSON.stringify(task)}`);
  if (olderThan !== undefined)
    terms.push(`${hasEnded ? "ended" : "created"}<${parseDuration(olderThan, "olderThan")}ms`);
  return terms.join(" ");
}

/** Rejects a selection that would change more jobs than its author probably meant. */
export function checkForChange(selection: Selection): void {
  const given = Object.entries(selection);
  if (given.length === 0) throw invalid("An empty selection would change all jobs.", oneOf(fields));
  for (const [field, value] of given) if (field !== "labels") textOf(value, `The ${field}`);
}

const omitIt = "Pass a value. To select jobs with any value, leave the field out.";

function labelTerms(labels: Selection["labels"]): string[] {
  const isObject = typeof labels === "object" && labels !== null && !Array.isArray(labels);
  const entries = isObject ? Object.entries(labels) : [];
  if (entries.length === 0)
    throw invalid(
      'labels must be an object with at least one label, such as { team: "film" }.',
      omitIt,
    );
  return entries.map(([name, value]) => {
    if (!namePattern.test(name))
      throw invalid(`Invalid label name ${JSON.stringify(name)}.`, nameHint);
    return isTerm(labelPrefix + name, textOf(value, `The label ${name}`));
  });
}

export const nameHint = "Use letters, digits and _ . : @ # -.";

function textOf(value: unknown, what: string): string {
  if ((typeof value === "string" && value !== "") || Number.isFinite(value)) return String(value);
  const isMissing = value === undefined || value === null || Number.isNaN(value);
  const is = isMissing ? String(value) : value === "" ? "empty" : "neither a string nor a number";
  throw invalid(`${what} is ${is}.`, omitIt);
}

export function oneOf(words: readonly string[]): string {
  return `Use one of ${words.join(", ")}.`;
}

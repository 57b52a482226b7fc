// Keeps a retry from continuing the branches that a function has left behind when it handled an error (Q37).

import { branchesLeftBehind, hasHandledError } from "../../core/steps/left-behind.ts";
import { isOfSubmit, type StepRecord } from "../../protocol/model/steps.ts";
import { listed } from "../../text/format.ts";
import type { Risk } from "../lineage/verdict.ts";
import type { Master } from "../wiring/parts.ts";
import { failureOf } from "../records/replay-advice.ts";
import { lastRunOf } from "./chain.ts";

export interface LeftBranch {
  readonly name: string;
  readonly handled: string;
  /** Set if the retry replays the call's failure. Any other branch would continue. */
  readonly finalError?: StepRecord | undefined;
}

/** `from` is the call that the retry goes back to. */
export async function leftBranchesOf(
  master: Master,
  { job, task }: { readonly job: number; readonly task: number },
  records: readonly StepRecord[],
  from?: string,
): Promise<LeftBranch[]> {
  if (!hasHandledError(records)) return [];
  const ending =
    from === undefined
      ? { endedBy: (await failureOf(master.archive, job, task))?.endedBy }
      : { from };
  const branches: LeftBranch[] = [];
  for (const { name, handled, record, ...how } of branchesLeftBehind(records, ending)) {
    const child = record?.type === "invoked" ? await lastRunOf(master, record) : undefined;
    const isSubmit = record !== undefined && isOfSubmit(record);
    if (child?.state === "succeeded" && (isSubmit || !how.isBesideReaction)) continue;
    const error =
      child?.state === "failed" && !isSubmit
        ? JSON.stringify({ name: "Error", message: `Job ${child.id} has failed.` })
        : record?.type === "exhausted" && record.value;
    const isFinal = error && how.isBesideReaction && !how.isReaction;
    branches.push({
      name,
      handled,
      finalError: isFinal ? { type: "error", name, value: error } : undefined,
    });
  }
  return branches;
}

/** `whose` is "its", or names a child. */
export function risksOfBranches(branches: readonly LeftBranch[], whose = "its"): Risk[] {
  if (branches.length === 0) return [];
  const quoted = (field: "name" | "handled") =>
    listed([...new Set(branches.map((one) => JSON.stringify(one[field])))]);
  const what = `The retry continues branches that were open when ${whose} code handled the error of ${quoted("handled")}: ${quoted("name")}.`;
  return [{ what, check: "Check that the code has not compensated for those branches." }];
}

// What `run` and `map` do differently in a flow, or with a unique name.

import type { Client } from "../../client/index.ts";
import { isInCommand, submitsChildren } from "../../sdk/submit/parent.ts";
import { shortId } from "../../text/format.ts";
import type { JobOptions } from "./job-options.ts";

/**
 * `--detach` means `detached` inside a task. Elsewhere the job has no parent to be detached from. Nor has it without a task
 * token, but there the option makes the command's next attempt find the job, unless --key or --resume does.
 */
export function detachedOption(
  flags: Pick<JobOptions, "key"> & { readonly detach?: boolean; readonly resume?: boolean },
  client: Client,
): { readonly detached?: true } {
  const mayBeRepeat = isInCommand() && flags.key === undefined && !flags.resume;
  return flags.detach && (submitsChildren(client) || mayBeRepeat) ? { detached: true } : {};
}

/** Whether the submit returned an earlier job. Ctrl-C must leave that job alone. */
export function wasSkipped(job: { readonly isNew: boolean }, { overlap }: JobOptions): boolean {
  return overlap === "skip" && !job.isNew;
}

export function skippedText(id: string, { unique }: JobOptions): string {
  return `Nothing was submitted, because job ${shortId(id)} already has the name ${JSON.stringify(unique)}.`;
}

export function replacedText(id: string): string {
  return `job ${shortId(id)} was cancelled, because a newer job with the same unique name replaced it.`;
}

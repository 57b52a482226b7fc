// What `run` and `map` do differently in a flow, or with a unique name.

import { parseToken } from "../../protocol/access/token.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import { shortId } from "../text/format.ts";
import type { JobOptions } from "./job-options.ts";

/** Whether this process is part of a task's command, so that its jobs become children. */
export function isInsideTask({ tokenFile }: ClusterOptions, { io: { env } }: Cli): boolean {
  // A replica has a pass too, but no children.
  if (tokenFile !== undefined || env["SKEIN_SERVICE"] !== undefined) return false;
  return parseToken(env["SKEIN_TOKEN"] ?? "")?.pass !== undefined;
}

/** `--detach` means `outlive` inside a task. Elsewhere the field is left out, since older masters reject it. */
export function outliveOption(
  options: ClusterOptions & { readonly detach?: boolean },
  cli: Cli,
): { readonly outlive?: true } {
  return options.detach && isInsideTask(options, cli) ? { outlive: true } : {};
}

/** Whether the submit returned an earlier job. Ctrl-C must leave that job alone. */
export function wasSkipped(job: { readonly isNew: boolean }, { overlap }: JobOptions): boolean {
  return overlap === "skip" && !job.isNew;
}

export function skippedText(id: string, { unique }: JobOptions): string {
  return `Nothing was submitted, because job ${shortId(id)} already has the name ${JSON.stringify(unique)}.`;
}

export function replacedText(id: string): string {
  return `job ${shortId(id)} was cancelled, because a newer job with its name took its place.`;
}

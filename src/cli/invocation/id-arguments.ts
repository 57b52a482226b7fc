// Reads the arguments that name a job or a task.

import { parseTaskName } from "../../protocol/ids.ts";
import { usageError } from "../text/errors.ts";

/** Parses a job id or prefix, and rejects a task name. */
export function jobArgument(text: string): string {
  const name = parseTaskName(text.toLowerCase());
  if (!name) throw badId(text);
  if (name.task === undefined) return name.job;
  throw usageError(`"${text}" is a task id, but a job id is expected.`, `Omit "/${name.task}".`);
}

/** Parses JOB or JOB/TASK. */
export function taskArgument(text: string): { readonly job: string; readonly task?: number } {
  const name = parseTaskName(text.toLowerCase());
  if (!name) throw badId(text);
  return name;
}

function badId(text: string) {
  return usageError(
    `"${text}" is not a job or task id.`,
    "An id has 4 to 16 hex digits, followed by /NUMBER for a task: 4f2a91c0 or 4f2a91c0/17.",
  );
}

// A slot's own control over the processes that it starts: through process groups, or a job object on Windows.

import { asError } from "../../../lib/as-error.ts";
import { isWindows } from "../../../lib/platform.ts";
import { JobObject } from "../../../lib/platform/job-object.ts";
import { cookieName, hasGroup, killGroup, markProcess, terminateAll } from "./process-tree.ts";

/** Set in a slot on Windows. A slot runs one command at a time, so all its descendants are that command's. */
let ownJob: JobObject | undefined;
let whyNoJob: string | undefined;

/** Call this before the slot starts any process. */
export function trackDescendants(cookie: string): void {
  if (!isWindows) return markProcess(cookie);
  try {
    ownJob = new JobObject();
  } catch (error) {
    whyNoJob = asError(error).message;
  }
}

/** A slot without a job object still runs functions, because Node ends their direct children with the slot. */
export function commandRefusal(): string | undefined {
  return (
    whyNoJob &&
    `this worker runs no commands, because it could not end their processes: ${whyNoJob}`
  );
}

/**
 * Sends SIGTERM to all processes of this slot's command, including those that a wrapper such as `timeout` has moved to
 * another group. Windows has no signal that a program could handle, so there they are killed.
 *
 * @param before the pids from before the command's start
 */
export function terminateCommand(leader: number, before: ReadonlySet<string>): void {
  if (ownJob) ownJob.killDescendants();
  else terminateAll(leader, process.env[cookieName] ?? "0", before);
}

export function killCommand(leader: number): void {
  if (ownJob) ownJob.killDescendants();
  else killGroup(leader);
}

/** Whether a process of this slot's command is left. */
export function isCommandLeft(leader: number): boolean {
  return ownJob ? ownJob.descendants().length > 0 : hasGroup(leader);
}

// How the masters, the dashboard and the command line describe a parked job.

import { listed } from "../text/format.ts";
import type { ParkedView } from "../protocol/apps/parked-view.ts";

type Refusers = Pick<ParkedView, "versions">;

/** A stored bundle is the same on every worker, so it has no versions. */
export function isOfBundle({ versions }: Refusers): boolean {
  return versions.length === 0;
}

/** "version 3f2a, worker web-1". */
export function refusersText(parked: Refusers): string {
  if (isOfBundle(parked)) return "the code that was submitted with it";
  const names = parked.versions.map((one) => (one.startsWith("worker ") ? one : `version ${one}`));
  return listed(names, Infinity);
}

/** What happens next, or what a person must do. */
export function prospectText(parked: ParkedView): string {
  if (parked.error.code === "too_large") return "It continues once you release it.";
  if (isOfBundle(parked))
    return "A deploy cannot change its code. Release it if you can remove the cause elsewhere. Otherwise cancel it, which runs its undo, and submit the corrected code.";
  return parked.stuck
    ? "No live version is left to try it. Deploy a fix or roll back, and it continues automatically."
    : "Another live version has yet to try it.";
}

/** The first line of the refusal's message. */
export function causeLine({ message }: Pick<ParkedView["error"], "message">): string {
  return message.split("\n", 1)[0] ?? "";
}

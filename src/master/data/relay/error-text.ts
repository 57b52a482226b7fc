// The phrases about blobs that errors, `skein why` and `skein status` share.

import { lasting, listed } from "../../../text/format.ts";
import type { UnavailableCopies } from "../blobs/blobs.ts";

/** Says where the copies of a blob are, when none of them can be read. */
export function whereText({ workers, awayMs }: UnavailableCopies): string {
  if (workers.length === 0) return "No worker is known to have a copy.";
  const start = `Restart ${anyOf(workers)}.`;
  if (awayMs === undefined) return `No connected worker has a copy. ${start}`;
  const isOne = workers.length === 1;
  const where = `${isOne ? "The only copy is" : "The copies are"} on ${listed(workers)}`;
  if (awayMs === 0) return `${where}, which ${isOne ? "is" : "are"} not serving it.`;
  return `${where}, which ${isOne ? "was" : "were"} lost ${lasting(awayMs)} ago. ${start}`;
}

/** "b", "b or c", "a, b or c". */
export function anyOf(ids: readonly string[]): string {
  const shown = ids.length > 6 ? [...ids.slice(0, 5), `one of ${ids.length - 5} more`] : ids;
  return [shown.slice(0, -1).join(", "), ...shown.slice(-1)].filter(Boolean).join(" or ");
}

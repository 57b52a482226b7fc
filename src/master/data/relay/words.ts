// The phrases about blobs that errors, `skein why` and `skein status` share.

import { listed } from "../../../core/explain/explain.ts";
import { lasting } from "../../../core/explain/forecast.ts";
import type { Whereabouts } from "../blobs/blobs.ts";

/** "80 GB", "2.1 GB", "512 B". */
export function sizeText(bytes: number): string {
  const units = ["B", "KB", "MB", "GB", "TB", "PB"];
  const power = units.findLastIndex((_, i) => i === 0 || bytes >= 0.9995 * 1_000 ** i);
  const value = bytes / 1_000 ** power;
  return `${Number(value.toFixed(value < 10 ? 1 : 0))} ${units[power]}`;
}

export function numberText(n: number): string {
  return n.toLocaleString("en-US");
}

/** Says where the copies of a blob are, when none of them can be read. */
export function whereText({ workers, awayMs }: Whereabouts): string {
  if (workers.length === 0) return "No worker is known to have a copy.";
  const start = `Start ${anyOf(workers)} again.`;
  if (awayMs === undefined) return `No connected worker has a copy. ${start}`;
  const isOne = workers.length === 1;
  const where = `${isOne ? "The only copy is" : "The copies are"} on ${listed(workers)}`;
  if (awayMs === 0) return `${where}, which ${isOne ? "does" : "do"} not send it.`;
  return `${where}, which ${isOne ? "was" : "were"} lost ${lasting(awayMs)} ago. ${start}`;
}

/** "b", "b or c", "a, b or c". */
export function anyOf(ids: readonly string[]): string {
  const shown = ids.length > 6 ? [...ids.slice(0, 5), `one of ${ids.length - 5} more`] : ids;
  return [shown.slice(0, -1).join(", "), ...shown.slice(-1)].filter(Boolean).join(" or ");
}

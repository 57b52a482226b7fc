// The phrases about blobs that errors, `skein why` and `skein status` share.

import { listed } from "../../core/explain/explain.ts";
import { lasting } from "../../core/explain/forecast.ts";
import type { KeeperFacts } from "../blobs/blobs.ts";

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
export function whereText(copies: readonly KeeperFacts[]): string {
  const [only] = copies;
  if (!only) return "No connected worker has a copy.";
  const isOne = copies.length === 1;
  const where = isOne
    ? `The only copy is on ${only.id}`
    : `The copies are on ${listed(copies.map(({ id }) => id).toSorted())}`;
  const awayMs = Math.min(...copies.map((copy) => copy.awayMs));
  if (awayMs === 0) return `${where}, which ${isOne ? "does" : "do"} not send it.`;
  return `${where}, which ${isOne ? "was" : "were"} lost ${lasting(awayMs)} ago.`;
}

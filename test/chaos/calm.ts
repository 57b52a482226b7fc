/** Finds out whether an interval was free of faults. A delay counts as a violation only in such an interval. */
import type { Harm } from "./history.ts";

/** `harms` must be sorted by time. */
export function calmBetween(harms: readonly Harm[], from: number, to: number): boolean {
  const open = new Set<string>();
  for (const harm of harms) {
    const { kind, name, pid, at, goneAt = at } = harm;
    if (at > to) break;
    const repairs = kind === "healed" || kind === "continued";
    if (!repairs && goneAt >= from) return false;
    // Track the faults that were still active when the interval began.
    if (at >= from) continue;
    if (kind === "cut") open.add(`cut ${name}`);
    if (kind === "stopped") open.add(`stopped ${pid}`);
    if (kind === "continued") open.delete(`stopped ${pid}`);
    if (kind === "healed") for (const one of open) if (one.startsWith("cut")) open.delete(one);
  }
  return open.size === 0;
}

// Says why a point in time cannot be rebuilt, and names the nearest points in time that can.

import { SkeinError } from "../../protocol/errors.ts";
import type { HistoryPoint } from "../storage/history/reach.ts";
import type { HistoryFiles } from "./history-files.ts";
import type { ReplayBases } from "./starts.ts";

export interface Sources {
  readonly master: string;
  readonly files: HistoryFiles;
  readonly starts: ReplayBases;
}

const elsewhere = "query another master with --url";

/** The error for the point in time of a batch. Index 0 stands for a time before all batches. */
export async function outOfReach(sources: Sources, index: number): Promise<SkeinError> {
  const before = await nearest(sources, (spans) => lastBefore(spans, index));
  const after = await firstAfter(sources, index);
  const gone = (what: string, hint: string) =>
    new SkeinError("history_gone", `The history on ${sources.master} ${what}.`, { hint });
  if (before && after) {
    const gap = `has a gap between ${named(before)} and ${named(after)}`;
    return gone(gap, `Specify one of these batches, or ${elsewhere}.`);
  }
  if (after) return gone(`begins at ${named(after)}`, `Specify a later time, or ${elsewhere}.`);
  if (before) {
    const hint = `Specify that batch or an earlier time, or ${elsewhere}.`;
    return gone(`has a gap after ${named(before)}`, hint);
  }
  return gone("has no state that can be rebuilt", `Wait for its next snapshot, or ${elsewhere}.`);
}

/** The first point in time at or after a batch that can be rebuilt, as far as is known. */
export function firstAfter(sources: Sources, index: number): Promise<HistoryPoint | undefined> {
  return nearest(sources, (spans) => spans.find(({ first }) => first >= index)?.first);
}

/** The points in time that can be rebuilt from one start. */
interface Span {
  readonly first: number;
  readonly last: number;
}

function lastBefore(spans: readonly Span[], index: number): number | undefined {
  const ends = spans.map(({ last }) => last).filter((last) => last < index);
  return ends.length > 0 ? Math.max(...ends) : undefined;
}

async function nearest(
  { files, starts }: Sources,
  choose: (spans: readonly Span[]) => number | undefined,
): Promise<HistoryPoint | undefined> {
  for (;;) {
    const spans = (await starts.all())
      .map(({ index }) => ({
        first: files.has(index) ? index : index + 1,
        last: files.reach(index),
      }))
      .filter(({ first, last }) => first <= last);
    const index = choose(spans);
    if (index === undefined) return undefined;
    // If that segment turns out to be damaged too, the next round has one file less.
    const batch = await files.batch(index);
    if (batch) return { index, wall: batch.wall };
  }
}

function named({ index, wall }: HistoryPoint): string {
  return `${new Date(wall).toISOString()} (batch ${index})`;
}

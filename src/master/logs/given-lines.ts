// Finds which of the given lines had already arrived at a follower's last read. Runs in the log thread.

import type { GivenQuery } from "./log-calls.ts";
import type { LogSegments } from "./log-segments.ts";
import { linesOf } from "./piece-lines.ts";

export function givenLines(
  segments: LogSegments,
  { job, lines, came }: GivenQuery,
): readonly string[] {
  /** Caches the last piece, because consecutive lines often end in the same one. */
  let last: { readonly of: string; readonly ends: ReadonlySet<number> } | undefined;
  return lines.filter((id) => {
    const [task = 0, attempt = 0, behind = 0] = id.split(".").map(Number);
    return segments.all.some((segment) => {
      const piece = segment.ending({ job, task, attempt }, behind, came);
      if (!piece?.sound) return false;
      const of = `${segment.number} ${task} ${attempt} ${piece.start}`;
      if (last?.of !== of) {
        const ends = new Set(linesOf(segments, job, piece).map((line) => line.behind));
        last = { of, ends };
      }
      return last.ends.has(behind);
    });
  });
}

// Merges the pages of a job's lines that kept-logs.ts fetches from several masters.

import type {
  GivenQuery,
  LinePosition,
  LinesPage,
  LinesQuery,
  LogLine,
  DamagedRange,
} from "./log-calls.ts";
import { compareLinePositions, lineId } from "./log-calls.ts";

/** The id of the most recent piece on each master, by master id. */
export type Arrivals = Readonly<Record<string, number>>;

export interface GatherQuery extends Omit<LinesQuery, "pieceIds"> {
  /** Pieces up to these ids have already been read. */
  readonly from: Arrivals;
  /** All pages of a query read up to these ids. Null on the first page, which reads up to the newest. */
  readonly to: Arrivals | null;
}

/** A page with the id of the master that it came from. */
export interface MasterLines extends LinesPage {
  readonly master: string;
}

export interface GivenAsk extends Omit<GivenQuery, "pieceIdMax"> {
  readonly from: Arrivals;
}

export type Lines = Pick<LinesPage, "lines" | "upTo">;

export interface GatheredLines extends Lines {
  /** The `to` for the next page. It omits silent masters, so their lines count as new when they return. */
  readonly to: Arrivals;
  /** Masters that did not answer. */
  readonly silent: readonly string[];
  /** One sentence for each damaged range that no master has intact. */
  readonly missing: readonly string[];
}

/** Merges the pages in order and removes duplicates. */
export function merge(pages: readonly Lines[], limit: number): Lines {
  const ends = pages.flatMap(({ upTo }) => (upTo ? [upTo] : []));
  const [bound] = ends.toSorted(compareLinePositions);
  const all = pages
    .flatMap(({ lines }) => lines)
    .filter(({ place }) => !bound || compareLinePositions(place, bound) <= 0)
    .toSorted((a, b) => compareLinePositions(a.place, b.place));
  const lines: LogLine[] = [];
  let last: LinePosition | undefined;
  for (const line of all) {
    if (last && compareLinePositions(line.place, last) === 0) continue;
    last = line.place;
    if (lines.length === limit) return { lines, upTo: lines.at(-1)?.place ?? null };
    lines.push(line);
  }
  return { lines, upTo: bound ?? null };
}

/** Returns the ids of the lines that appear in only one master's page. */
export function idsOnOneMaster(
  lines: readonly LogLine[],
  pages: readonly Lines[],
): readonly string[] {
  const counts = new Map<string, number>();
  for (const { place } of pages.flatMap((page) => page.lines)) {
    const id = lineId(place);
    counts.set(id, (counts.get(id) ?? 0) + 1);
  }
  return lines.map(({ place }) => lineId(place)).filter((id) => counts.get(id) === 1);
}

export function describeDamage({ task, attempt, from, length }: DamagedRange): string {
  const what = `${length} bytes of task ${task}, attempt ${attempt}, at offset ${from}`;
  return `${what} are corrupt, and no reachable master has an intact copy`;
}

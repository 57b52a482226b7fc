// Follows the end of a job's merged output. The API reads forward from a time, and a service may have printed
// for months. So the reader tries ever shorter spans until one is small enough, and then follows its cursor.

import type { JobLogsView, LogLineView } from "../../../src/client/index.ts";

export interface NewestLines {
  readonly items: readonly LogLineView[];
  /** The time from which the master was asked. 0 is the beginning. */
  readonly since: number;
  readonly cursor: string | undefined;
  /** Whether earlier lines may have been left out. */
  readonly isCut: boolean;
  /** Whether the master had more lines than one turn reads. */
  readonly isBehind: boolean;
  /** What the master said of output that is lost or out of reach. */
  readonly partial: string | undefined;
}

type AskLines = (query: { limit: number; since: number; cursor?: string }) => Promise<JobLogsView>;

const pageLines = 1_000;
const pagesMax = 3;
const linesMax = 5_000;
/** The last span is longer than output takes to reach a master. */
const spansMs = [Infinity, 86_400_000, 3_600_000, 300_000, 30_000, 5_000];

export async function readNewest(
  ask: AskLines,
  now: number,
  before: NewestLines | undefined,
): Promise<NewestLines> {
  if (before) {
    const next = await readOn(ask, before);
    return next.isBehind ? readSpan(ask, now, spansMs.at(-1) ?? 0) : next;
  }
  let read = await readSpan(ask, now, Infinity);
  for (const spanMs of spansMs.slice(1)) {
    if (!read.isBehind) break;
    // oxlint-disable-next-line no-await-in-loop -- a span is tried only if the one before was too long
    read = await readSpan(ask, now, spanMs);
  }
  return read;
}

function readSpan(ask: AskLines, now: number, spanMs: number): Promise<NewestLines> {
  const since = Math.max(0, Math.floor(now - spanMs));
  const start = { items: [], cursor: undefined, isBehind: true, partial: undefined };
  return readOn(ask, { ...start, since, isCut: since > 0 });
}

async function readOn(ask: AskLines, from: NewestLines): Promise<NewestLines> {
  let read = from;
  for (let pages = 0; pages < pagesMax; pages++) {
    const { since, cursor } = read;
    // oxlint-disable-next-line no-await-in-loop -- each page gives the cursor of the next
    const page = await ask({ limit: pageLines, since, ...(cursor !== undefined && { cursor }) });
    const all = [...read.items, ...page.items];
    read = {
      items: page.items.length === 0 ? read.items : all.slice(-linesMax),
      since,
      cursor: page.cursor,
      isCut: read.isCut || all.length > linesMax,
      isBehind: page.nextCursor !== null,
      partial: page.partial,
    };
    if (!read.isBehind) break;
  }
  return read;
}

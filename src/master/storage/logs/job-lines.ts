// Reads the lines of all attempts of a job from one master's segments. Runs in the log thread.
//
// Lines are ordered by piece (time, task, attempt, position) and then by position within the piece. The order
// is the same on every master, so their pages can be merged (merged-lines.ts).

import type {
  GivenQuery,
  LinePosition,
  LinesPage,
  LinesQuery,
  LogLine,
  DamagedRange,
} from "./log-calls.ts";
import { compareLinePositions } from "./log-calls.ts";
import { contains, lineText } from "./log-lines.ts";
import type { CheckedPiece, LogSegment, PiecesQuery, StoredPiece } from "./log-segment.ts";
import type { LogSegments } from "./log-segments.ts";
import { linesOfPiece } from "./piece-lines.ts";

/** Limits on the bytes that one call scans and returns, so that other calls get a turn. */
const scanBytesMax = 8 * 1024 * 1024;
const answerBytesMax = 4 * 1024 * 1024;
/** One large piece can fill a page, so the first batch is small. */
const batchPieces = { first: 2, max: 32 };
/** Each damaged piece costs a request to the other masters. */
const damagedMax = 16;
const begin: LinePosition = [0, 0, 0, 0, -1];

export function jobLines(segments: LogSegments, query: LinesQuery): LinesPage {
  const { job, after, since, limit, stream } = query;
  const came = query.pieceIds.upTo ?? segments.newest;
  const wanted = { job, since, pieceIds: { ...query.pieceIds, upTo: came } };
  const text = Buffer.from(query.grep);
  const lines: LogLine[] = [];
  let scanned = 0;
  let answered = 0;
  const damaged: DamagedRange[] = [];
  let upTo: LinePosition = after ?? begin;
  for (const piece of inOrder(segments, wanted, upTo)) {
    scanned += piece.bytes.length;
    if (!piece.sound) {
      const { task, attempt, start, bytes } = piece;
      damaged.push({ task, attempt, from: start, length: bytes.length });
      if (damaged.length < damagedMax) continue;
      return { lines, upTo: afterPiece(piece), damaged, came };
    }
    for (const line of linesOfPiece(segments, job, piece)) {
      const place: LinePosition = [piece.at, piece.task, piece.attempt, piece.start, line.behind];
      if (compareLinePositions(place, upTo) <= 0) continue;
      upTo = place;
      const at = line.at ?? piece.at;
      if (at < since || (stream !== "both" && line.stream !== stream)) continue;
      if (!contains(line, text)) continue;
      lines.push({ place, at, stream: line.stream, text: lineText(line) });
      answered += line.bytes.length;
      if (lines.length >= limit || answered > answerBytesMax) return { lines, upTo, damaged, came };
    }
    upTo = afterPiece(piece);
    if (scanned > scanBytesMax) return { lines, upTo, damaged, came };
  }
  return { lines, upTo: null, damaged, came };
}

/** Returns which of the given lines had already arrived at a follower's last read. */
export function givenLines(
  segments: LogSegments,
  { job, lines, pieceIdMax }: GivenQuery,
): readonly string[] {
  /** Caches each segment's last piece, because consecutive lines often end in the same one. */
  const lasts = new Map<LogSegment, { readonly of: string; readonly ends: ReadonlySet<number> }>();
  const withJob = segments.of(job);
  return lines.filter((id) => {
    const [task = 0, attempt = 0, behind = 0] = id.split(".").map(Number);
    return withJob.some((segment) => {
      const start = segment.endingStart({ job, task, attempt }, behind, pieceIdMax);
      if (start === undefined) return false;
      const of = `${task} ${attempt} ${start}`;
      let last = lasts.get(segment);
      if (last?.of !== of) {
        const piece = segment.ending({ job, task, attempt }, behind, pieceIdMax);
        const found = piece?.sound ? linesOfPiece(segments, job, piece) : [];
        last = { of, ends: new Set(found.map((line) => line.behind)) };
        lasts.set(segment, last);
      }
      return last.ends.has(behind);
    });
  });
}

function afterPiece({ at, task, attempt, start }: StoredPiece): LinePosition {
  return [at, task, attempt, start, Number.MAX_SAFE_INTEGER];
}

function* inOrder(
  segments: LogSegments,
  query: PiecesQuery,
  from: LinePosition,
): Generator<CheckedPiece> {
  const heads = segments
    .of(query.job)
    .filter((segment) => segment.newest > query.pieceIds.after)
    .map((segment) => new SegmentCursor(segment, query, from));
  let last: LinePosition | undefined;
  for (;;) {
    const first = heads
      .filter(({ piece }) => piece !== undefined)
      .toSorted((a, b) => compareLinePositions(a.place, b.place))[0];
    const piece = first?.piece;
    if (!first || !piece) return;
    const { place } = first;
    // The same piece may be stored in two segments.
    if (!last || compareLinePositions(last, place) !== 0) yield piece;
    if (piece.sound) last = place;
    first.go();
  }
}

/** A cursor over the pieces of one segment. */
class SegmentCursor {
  readonly #segment: LogSegment;
  readonly #query: PiecesQuery;
  #from: LinePosition;
  #pieces: readonly CheckedPiece[] = [];
  #index = 0;
  #batch = batchPieces.first;

  constructor(segment: LogSegment, query: PiecesQuery, from: LinePosition) {
    this.#segment = segment;
    this.#query = query;
    this.#from = from;
    this.#load();
  }

  get piece(): CheckedPiece | undefined {
    return this.#pieces[this.#index];
  }

  get place(): LinePosition {
    return positionOf(this.piece);
  }

  go(): void {
    this.#index++;
    if (this.#index < this.#pieces.length || this.#pieces.length < this.#batch) return;
    const [at, task, attempt, start] = positionOf(this.#pieces.at(-1));
    this.#from = [at, task, attempt, start + 1, 0];
    this.#batch = Math.min(batchPieces.max, 4 * this.#batch);
    this.#load();
  }

  #load(): void {
    this.#index = 0;
    this.#pieces = this.#segment.pieces(this.#query, this.#from, this.#batch);
  }
}

function positionOf(piece: StoredPiece | undefined): LinePosition {
  if (!piece) return begin;
  return [piece.at, piece.task, piece.attempt, piece.start, 0];
}

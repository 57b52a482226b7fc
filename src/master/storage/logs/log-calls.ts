// The calls from a master to its log thread, with their queries and results.

export interface LogAddress {
  readonly job: string;
  readonly task: number;
  readonly attempt: number;
}

export interface LogRead extends LogAddress {
  readonly from: number;
}

/** Contiguous bytes of a log. */
export interface LogBytes {
  /** The output before `offset` was dropped on purpose. Responses from other masters never set this. */
  readonly isAfterGap?: true;
  /** The position of the first byte. It is later than requested if this master has a gap there. */
  readonly offset: number;
  readonly bytes: Uint8Array;
  /** Where the log ends, if that is known. */
  readonly end: number | null;
}

export interface LogExtent {
  /** This master has every byte before this position. */
  readonly whole: number;
  readonly end: number | null;
}

export interface TailQuery extends LogAddress {
  readonly lines: number;
  readonly stream: "stdout" | "stderr" | "both";
}

/** A line's sort key within a job: the time, task, attempt and start of its last piece, then its own end. */
export type LinePosition = readonly [
  at: number,
  task: number,
  attempt: number,
  piece: number,
  behind: number,
];

export interface LogLine {
  readonly place: LinePosition;
  readonly at: number;
  readonly stream: "stdout" | "stderr";
  readonly text: string;
}

/** A range of one master's piece ids, which rise in order of arrival. A null `upTo` means the newest. */
export interface PieceIdRange {
  readonly after: number;
  readonly upTo: number | null;
}

export interface LinesQuery {
  readonly job: string;
  /** Only lines after this one. */
  readonly after: LinePosition | null;
  /** Only lines printed at or after this time, by the worker's wall clock. */
  readonly since: number;
  /** Only lines that contain this plain text. "" matches all lines. */
  readonly grep: string;
  readonly stream: "stdout" | "stderr" | "both";
  readonly limit: number;
  readonly pieceIds: PieceIdRange;
}

/** A byte range of an attempt's log that failed the CRC check. */
export interface DamagedRange {
  readonly task: number;
  readonly attempt: number;
  readonly from: number;
  readonly length: number;
}

export interface LinesPage {
  readonly lines: readonly LogLine[];
  /** How far the scan got, or null if it reached the end. */
  readonly upTo: LinePosition | null;
  /** Ranges that were skipped because they failed the CRC check. */
  readonly damaged: readonly DamagedRange[];
  /** The id of the newest piece that this page and the following pages cover. */
  readonly came: number;
}

/** A line's id is the same on every master, regardless of how the log was split into pieces. */
export function lineId([, task, attempt, , behind]: LinePosition): string {
  return `${task}.${attempt}.${behind}`;
}

export interface GivenQuery {
  readonly job: string;
  /** Line ids. */
  readonly lines: readonly string[];
  /** Only pieces up to this id count. */
  readonly pieceIdMax: number;
}

export interface PruneAsk {
  /** Removes segments whose last piece arrived before this wall time. */
  readonly before: number;
  readonly bytesMax: number;
}

export interface LogUsage {
  readonly segments: number;
  readonly bytes: number;
}

export interface LogCalls {
  /** Returns the files that could not be opened, each with the reason. */
  open(dir: string, segmentBytes: number): readonly string[];
  add(body: Uint8Array, wall: number): { readonly pieces: number };
  read(ask: LogRead): LogBytes | null;
  extent(address: LogAddress): LogExtent;
  tailStart(query: TailQuery): number;
  lines(query: LinesQuery): LinesPage;
  given(query: GivenQuery): readonly string[];
  /** Returns how much was removed. */
  prune(ask: PruneAsk): LogUsage;
  usage(): LogUsage;
  close(): void;
}

export interface LogFailure {
  readonly code: "invalid" | "full" | "failed";
  readonly why: string;
}

export function compareLinePositions(a: LinePosition, b: LinePosition): number {
  for (const [i, own] of a.entries()) {
    const other = b[i] ?? 0;
    if (own !== other) return own - other;
  }
  return 0;
}

// Pages of the ended attempts of a job or a worker, newest first. Attempts that became their task's outcome
// are stored in blocks, and the others in rows. This file merges the two by the wall clock time of their
// batches, and filters them. It does no I/O.

import { holds, type Term } from "../../../protocol/filter.ts";
import { endReason, endReasons, type EndState } from "../../../protocol/model.ts";
import { decodeOutcomes, outcomeItem, storedBit } from "../../../protocol/outcome-block.ts";
import type { OutcomeColumns } from "../../../protocol/outcome-block.ts";

export interface AttemptsQuery {
  readonly of: { readonly job: number } | { readonly worker: string };
  /** Filter terms on state, worker and reason. All must match. */
  readonly terms: readonly Term[];
  readonly limit: number;
  /** Where the previous page ended. */
  readonly before?: AttemptsCursor | undefined;
}

/** A cursor. Earlier pages covered this block from `item` on, all later blocks, and the rows from `seq` on. */
export interface AttemptsCursor {
  readonly index: number;
  readonly n: number;
  readonly item: number;
  readonly seq: number;
}

export interface EndedAttempt {
  readonly job: number;
  readonly task: number;
  readonly attempt: number;
  readonly worker: string;
  /** An end reason's code. */
  readonly code: number;
  readonly charged: boolean;
  /** Wall clock time. 0 if the attempt never started or the time is unknown. */
  readonly started: number;
  readonly ended: number;
  readonly micros: number;
  readonly logBytes: number;
  /** JSON of the error, where there is one. */
  readonly error: Uint8Array | null;
}

export interface EndedAttempts {
  readonly items: readonly EndedAttempt[];
  /** Undefined on the last page. */
  readonly next: AttemptsCursor | undefined;
}

export interface AttemptBlock {
  readonly index: number;
  readonly n: number;
  readonly job: number;
  readonly wall: number;
  readonly worker: string;
  readonly block: Uint8Array;
}

export interface AttemptRow extends EndedAttempt {
  readonly seq: number;
}

/** Both iterators start at the cursor and run from newest to oldest. */
export interface AttemptSources {
  readonly blocks: Iterator<AttemptBlock>;
  readonly rows: Iterator<AttemptRow>;
  /** The rows of one task. */
  readonly rowsOf: (job: number, task: number) => readonly Numbered[];
}

type Numbered = Pick<EndedAttempt, "attempt">;

/** One page examines at most this many attempts, even if few of them match. */
const scannedMax = 50_000;

export const newestCursor: AttemptsCursor = {
  index: Number.MAX_SAFE_INTEGER,
  n: 0,
  item: 0,
  seq: Number.MAX_SAFE_INTEGER,
};

export function pageOfAttempts(query: AttemptsQuery, sources: AttemptSources): EndedAttempts {
  const { terms, limit, before = newestCursor } = query;
  const outcomes = outcomesDown(sources.blocks, before);
  const items: EndedAttempt[] = [];
  let cursor = before;
  let outcome = next(outcomes);
  let row = next(sources.rows);
  for (let scanned = 0; outcome !== undefined || row !== undefined; scanned++) {
    if (items.length >= limit || scanned >= scannedMax) return { items, next: cursor };
    const isRow = outcome === undefined || (row !== undefined && row.ended > outcome.item.ended);
    const item = isRow ? row : outcome?.item;
    if (isRow && row !== undefined) {
      cursor = { ...cursor, seq: row.seq };
      row = next(sources.rows);
    } else if (outcome !== undefined) {
      cursor = { ...cursor, ...outcome.cursor };
      outcome = next(outcomes);
    }
    if (!item || !holds(terms, (field) => valueOf(item, field))) continue;
    // The outcome that a worker has reported always ends its attempt.
    const isByLeader = !isRow && item.worker === "";
    if (!isByLeader || endsAttempt(item, sources.rowsOf(item.job, item.task)))
      items.push(plain(item));
  }
  return { items, next: undefined };
}

/**
 * Whether a task's outcome also ended an attempt. If the leader ends a task between two attempts, for example by a
 * cancellation during a backoff, the outcome has the number of an attempt that had already ended and has its own row.
 */
export function endsAttempt(outcome: Numbered, rows: readonly Numbered[]): boolean {
  return outcome.attempt > 0 && rows.every(({ attempt }) => attempt !== outcome.attempt);
}

/** Whether the attempt was recorded as lost before its worker reported the task's outcome (K5). */
export function succeededLate(
  { attempt, code, worker }: Pick<EndedAttempt, "attempt" | "code" | "worker">,
  outcome: Pick<EndedAttempt, "attempt" | "worker">,
): boolean {
  return (
    attemptStateOf(code) === "lost" && attempt === outcome.attempt && worker === outcome.worker
  );
}

function next<T>(from: Iterator<T>): T | undefined {
  const { done, value } = from.next();
  return done ? undefined : value;
}

interface PlacedOutcome {
  readonly item: EndedAttempt;
  readonly cursor: Omit<AttemptsCursor, "seq">;
}

function* outcomesDown(
  blocks: Iterator<AttemptBlock>,
  before: AttemptsCursor,
): Generator<PlacedOutcome, undefined> {
  for (let found = next(blocks); found !== undefined; found = next(blocks)) {
    const { index, n, block } = found;
    const columns = decodeOutcomes(block);
    const isFirst = index === before.index && n === before.n;
    for (let item = (isFirst ? before.item : columns.count) - 1; item >= 0; item--) {
      // Attempt 0 means that the master ended the task without an attempt.
      if ((columns.attempts[item] ?? 0) === 0) continue;
      yield { item: fromOutcome(found, columns, item), cursor: { index, n, item } };
    }
  }
}

function fromOutcome(
  { job, wall, worker }: AttemptBlock,
  columns: OutcomeColumns,
  item: number,
): EndedAttempt {
  const { task, attempt, code: raw, micros, logBytes, value } = outcomeItem(columns, item);
  const code = raw & ~storedBit;
  const { state, charged } = endReason(code);
  const failed = state !== "succeeded" && raw === code && value.length > 0;
  return {
    job,
    task,
    attempt,
    worker,
    code,
    charged,
    started: Math.round(wall - micros / 1_000),
    ended: wall,
    micros,
    logBytes,
    // Copy the value, so that it does not keep a reference to the entire block.
    error: failed ? value.slice() : null,
  };
}

/** The state of an ended attempt. Unlike a task, an attempt can also be lost or given back. */
export function attemptStateOf(code: number): EndState | "lost" | "given_back" {
  if (code === endReasons.workerLost.code) return "lost";
  if (code === endReasons.givenBack.code || code === endReasons.drained.code) return "given_back";
  // No existing state fits better, and programs would not recognize a new one. The end reason has the details.
  if (code === endReasons.suspended.code || code === endReasons.parked.code) return "given_back";
  return endReason(code).state;
}

function valueOf({ code, worker }: EndedAttempt, field: string): string | null {
  if (field === "state") return attemptStateOf(code);
  if (field === "worker") return worker;
  return code === endReasons.succeeded.code ? null : endReason(code).name;
}

function plain(item: EndedAttempt): EndedAttempt {
  const { seq: _, ...rest } = item as AttemptRow;
  return rest;
}

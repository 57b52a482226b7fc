// The SQL that reads a job's blocks, results, inputs and attempts. A job's first block and first part may be in
// its own row instead of the tables for blocks and inputs.

import { ranTasksOf, type RanTask } from "../ran-tasks.ts";
import type { StatementSync } from "node:sqlite";
import { decodeOutcomes, outcomeCount, outcomeItem } from "../../../../protocol/outcome-block.ts";
import type { OutcomeItem } from "../../../../protocol/outcome-block.ts";
import type { Position } from "../../../../protocol/outcome-stream.ts";
import { splitLines } from "../../../../protocol/lines.ts";
import { archiveLimits, type AttemptRecord, type EndedTask, type EndedTasks } from "../archive.ts";
import type {
  EndedTasksQuery,
  InputLines,
  RecordedBlock,
  ResultsPage,
  TaskSpan,
} from "../archive.ts";
import type { ResultsQuery, TaskOutcomes, TaskRecord } from "../archive.ts";
import { newestCursor, pageOfAttempts } from "../ended-attempts.ts";
import type {
  AttemptBlock,
  AttemptRow,
  AttemptsCursor,
  AttemptsQuery,
  EndedAttempts,
} from "../ended-attempts.ts";
import { binsOver } from "./bins.ts";
import { bitOf, stateBit } from "../block-scan.ts";
import { endsOf, type EndRows, type Ends } from "../charts/ends.ts";
import type { EndsCursor } from "../charts/ends-cache.ts";
import { isBefore } from "../timeline/timeline-order.ts";
import type { ArchiveConnection } from "./connection.ts";
import { firstBlockOf, type Row, type StoredBlock } from "./job-row.ts";

/** Row ids pack a position (see layouts.ts). They are BigInts because they can exceed 2^53. */
export function blockAt({ index, n }: Position): bigint {
  return (BigInt(index) << 20n) | BigInt(n);
}

export function inputAt(job: number, first: number): bigint {
  return (BigInt(job) << 24n) | BigInt(first);
}

/** The limit on value bytes held in memory while one page of results is built. */
const pageBytesMax = 16 * 1024 * 1024;

/** A set of tasks is sparse when its numbers are further apart than this on average. */
const sparseFrom = 32;

export class TaskReads {
  readonly #statements: ReturnType<typeof prepareAll>;
  readonly #rowOf: (job: number) => Row | undefined;

  constructor(connection: ArchiveConnection, rowOf: (job: number) => Row | undefined) {
    this.#statements = prepareAll(connection);
    this.#rowOf = rowOf;
  }

  blocks(job: number, after: Position, bytesMax: number): RecordedBlock[] {
    const blocks: RecordedBlock[] = [];
    let bytes = 0;
    for (const { idx, n, block } of this.#after(this.#statements.blocksAfter, job, after)) {
      bytes += block.length;
      if (blocks.length > 0 && bytes > bytesMax) break;
      blocks.push({ index: idx, n, block });
    }
    return blocks;
  }

  /** The blocks that a statement finds after a position, and before them the block in the job's row. */
  *#after(statement: StatementSync, job: number, after: Position): Generator<StoredBlock> {
    const first = firstBlockOf(this.#rowOf(job));
    if (first && isBefore(after, { index: first.idx, n: first.n })) yield first;
    for (const row of statement.iterate(job, blockAt(after))) yield row as unknown as StoredBlock;
  }

  results(job: number, query: ResultsQuery): ResultsPage {
    const count = Math.max(1, Math.min(query.count, archiveLimits.resultsMax));
    const found: (OutcomeItem | undefined)[] = Array.from({ length: count });
    let bytes = 0;
    for (const { block } of this.#over(job, query.from, query.from + count - 1)) {
      const columns = decodeOutcomes(block);
      for (let i = 0; i < columns.count; i++) {
        const position = (columns.tasks[i] ?? 0) - query.from;
        // If a task appears in two blocks, the outcome that was recorded first wins (K3).
        if (position < 0 || position >= count || found[position]) continue;
        const item = outcomeItem(columns, i);
        found[position] = query.values === false ? { ...item, value: nothing } : item;
        bytes += found[position].value.length;
      }
      // The values are too large to hold at once, so retry with half as many tasks.
      if (bytes > pageBytesMax && count > 1) {
        return this.results(job, { ...query, count: Math.ceil(count / 2) });
      }
    }
    return page(found, query);
  }

  /** Blocks that may hold one of these tasks, in the order recorded. */
  #over(job: number, first: number, last: number): StoredBlock[] {
    const row = this.#rowOf(job);
    const own = firstBlockOf(row);
    const rows = own ? [own] : [];
    if (row?.spilled === 0) return rows;
    for (const { from, to } of binsOver(first, last)) {
      rows.push(...(this.#statements.blocksInBins.all(job, from, to) as unknown as StoredBlock[]));
    }
    return rows.sort((a, b) => a.idx - b.idx || a.n - b.n);
  }

  task(job: number, task: number): TaskRecord {
    const attempts = this.#statements.attempts.all(job, task) as unknown as StoredAttempt[];
    for (const { block, idx, n, wall, worker } of this.#over(job, task, task)) {
      const columns = decodeOutcomes(block);
      const position = columns.tasks.indexOf(task);
      if (position < 0) continue;
      const item = outcomeItem(columns, position);
      // Copy the value, so that the whole block is not sent to the main thread with it.
      const outcome = { ...item, value: item.value.slice(), index: idx, n, wall, worker };
      return { outcome, attempts: attempts.map(toAttempt) };
    }
    return { outcome: undefined, attempts: attempts.map(toAttempt) };
  }

  /** The blocks that may have one task also have its neighbors, so those need no read of their own. */
  taskOutcomes(job: number, tasks: readonly number[]): TaskOutcomes {
    const open = new Set(tasks);
    const found = new Map<number, OutcomeItem>();
    for (const next of open) {
      for (const { block } of this.#over(job, next, next)) {
        const columns = decodeOutcomes(block);
        for (const [position, task] of columns.tasks.entries()) {
          if (!open.delete(task)) continue;
          const item = outcomeItem(columns, position);
          found.set(task, { ...item, value: item.value.slice() });
        }
      }
    }
    return found;
  }

  ranTasks(job: number, tasks: readonly number[]): RanTask[] {
    const [first, last] = [Math.min(...tasks), Math.max(...tasks)];
    // Sparse tasks come from a filter, usually for failures, and few blocks contain failures.
    const isSparse = last - first > sparseFrom * tasks.length;
    const found = isSparse ? ranTasksOf(this.failures(job).blocks(), tasks) : [];
    const known = new Set(found.map(({ task }) => task));
    const rest = tasks.filter((task) => !known.has(task));
    if (rest.length === 0) return found;
    return [...found, ...ranTasksOf(this.#over(job, Math.min(...rest), Math.max(...rest)), rest)];
  }

  inputs(job: number, first: number, count: number): InputLines {
    const parts: Uint8Array[] = [];
    let next = first;
    let bytes = 0;
    while (next < first + count) {
      const part = this.#partAt(job, next);
      if (!part || part.first + part.count <= next) break;
      const lines = splitLines(part.bytes, part.count);
      const from = lines[next - part.first] ?? 0;
      let until = Math.min(part.count, first + count - part.first);
      const room = archiveLimits.inputsBytesMax - bytes + from;
      while (until > next - part.first + 1 && (lines[until] ?? 0) > room) until--;
      const piece = part.bytes.subarray(from, lines[until]);
      if (parts.length > 0 && bytes + piece.length > archiveLimits.inputsBytesMax) break;
      parts.push(piece);
      bytes += piece.length;
      next = part.first + until;
      if (until < part.count) break;
    }
    return { first, count: next - first, bytes: joined(parts, bytes) };
  }

  /** The last part that begins at or before a task. */
  #partAt(job: number, task: number): InputLines | undefined {
    const part = this.#statements.input.get(inputAt(job, task), inputAt(job, 0));
    if (part) return part as unknown as InputLines;
    const row = this.#rowOf(job);
    return row?.input ? { first: 0, count: row.lines, bytes: row.input } : undefined;
  }

  /** Reads a job's attempt ends after `cursor`, and advances `cursor` past them. See `EndsReader`. */
  endsAfter(
    job: number,
    cursor: EndsCursor,
    ends: number,
    wants = (_worker: string) => true,
  ): Ends {
    const { blocksAfter, attemptsAfter } = this.#statements;
    const later = () => this.#after(blocksAfter, job, cursor.block);
    cursor.isEnd = true;
    return endsOf({
      *blocks() {
        let left = ends;
        for (const block of later()) {
          cursor.block = { index: block.idx, n: block.n };
          const isWanted = wants(block.worker);
          if (isWanted) yield block;
          left -= isWanted ? outcomeCount(block.block) : endsSkipped;
          if (left > 0) continue;
          cursor.isEnd = false;
          return;
        }
      },
      *attempts() {
        let left = ends;
        for (const row of attemptsAfter.iterate(job, cursor.attempt)) {
          const stored = row as unknown as StoredAttempt & {
            readonly seq: number;
            readonly task: number;
          };
          cursor.attempt = stored.seq;
          yield { task: stored.task, ...toAttempt(stored) };
          if (--left > 0) continue;
          cursor.isEnd = false;
          return;
        }
      },
    });
  }

  /** The job's attempt rows, and at least those of its blocks in which some task did not succeed. */
  failures(job: number): EndRows {
    const { unsuccessfulAfter, attemptsAfter } = this.#statements;
    return {
      blocks: () => this.#after(unsuccessfulAfter, job, start),
      *attempts() {
        for (const row of attemptsAfter.iterate(job, 0)) {
          const stored = row as unknown as StoredAttempt & { readonly task: number };
          yield { task: stored.task, ...toAttempt(stored) };
        }
      },
    };
  }

  endedTasks(job: number, { states, after, limit }: EndedTasksQuery): EndedTasks {
    const wanted = states.reduce((mask, state) => mask | stateBit(state), 0);
    const { unsuccessfulAfter, blocksAfter } = this.#statements;
    const statement = (wanted & stateBit("succeeded")) === 0 ? unsuccessfulAfter : blocksAfter;
    const tasks: EndedTask[] = [];
    for (const { idx, n, block } of this.#after(statement, job, after ?? start)) {
      const columns = decodeOutcomes(block);
      for (let i = 0; i < columns.count; i++) {
        const code = columns.codes[i] ?? 0;
        if ((bitOf(code) & wanted) === 0) continue;
        tasks.push({ task: columns.tasks[i] ?? 0, attempt: columns.attempts[i] ?? 0, code });
      }
      if (tasks.length >= limit) return { tasks, next: { index: idx, n } };
    }
    return { tasks, next: undefined };
  }

  endedAttempts(query: AttemptsQuery): EndedAttempts {
    const { before = newestCursor } = query;
    return pageOfAttempts(query, {
      blocks: this.#blocksDown(query, before),
      rows: this.#rowsDown(query, before.seq),
      rowsOf: (job, task) => this.#statements.attempts.all(job, task) as unknown as StoredAttempt[],
    });
  }

  /** Reads in pages, because a driver iterator that is left open would block writes. */
  *#blocksDown(query: AttemptsQuery, before: AttemptsCursor): Generator<AttemptBlock> {
    for (let upTo: Position = before.index === newestCursor.index ? end : before; ;) {
      const rows = this.#blocksUpTo(query, upTo)
        .sort((a, b) => b.idx - a.idx || b.n - a.n)
        .slice(0, blocksAtOnce);
      for (const { idx, ...row } of rows) yield { index: idx, ...row };
      const last = rows.at(-1);
      if (!last || rows.length < blocksAtOnce) return;
      upTo = last.n > 0 ? { index: last.idx, n: last.n - 1 } : { index: last.idx - 1, n: end.n };
    }
  }

  /** The newest blocks up to a position: a page from the table of blocks, and one from the rows of jobs. */
  #blocksUpTo({ of, terms }: AttemptsQuery, upTo: Position): JobBlock[] {
    const { workerBlocks, workerFirstBlocks, jobBlocks, unsuccessfulBlocks } = this.#statements;
    if ("worker" in of) {
      return [
        ...workerBlocks.all(of.worker, blockAt(upTo), blocksAtOnce),
        ...workerFirstBlocks.all(of.worker, upTo.index, upTo.n, blocksAtOnce),
      ] as unknown as JobBlock[];
    }
    const failed = terms.some(
      (term) =>
        term.kind === "is" &&
        term.field === "state" &&
        !term.not &&
        !term.values.includes("succeeded"),
    );
    const ofJob = failed ? unsuccessfulBlocks : jobBlocks;
    const rows = ofJob.all(of.job, blockAt(upTo), blocksAtOnce) as unknown as JobBlock[];
    const first = firstBlockOf(this.#rowOf(of.job));
    const isLater = !first || isBefore(upTo, { index: first.idx, n: first.n });
    return isLater ? rows : [...rows, { ...first, job: of.job }];
  }

  *#rowsDown({ of }: AttemptsQuery, before: number): Generator<AttemptRow> {
    const { workerAttempts, jobAttempts } = this.#statements;
    for (let below = before; ;) {
      const found =
        "job" in of
          ? jobAttempts.all(of.job, below, rowsAtOnce)
          : workerAttempts.all(of.worker, below, rowsAtOnce);
      const rows = found as unknown as (StoredAttempt & JobTask)[];
      for (const row of rows)
        yield { seq: row.seq, job: row.job, task: row.task, ...toAttempt(row) };
      const last = rows.at(-1);
      if (!last || rows.length < rowsAtOnce) return;
      below = last.seq;
    }
  }
}

type JobBlock = StoredBlock & { readonly job: number };

interface JobTask {
  readonly seq: number;
  readonly job: number;
  readonly task: number;
}

/** Skipping a block takes about as long as reading this many ends. */
const endsSkipped = 16;
const blocksAtOnce = 32;
const rowsAtOnce = 256;
const start = { index: 0, n: 0 };
/** The position of the highest row id. */
const end = { index: 2 ** 43 - 1, n: 2 ** 20 - 1 };

const nothing = new Uint8Array(0);

function joined(parts: readonly Uint8Array[], length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  let offset = 0;
  for (const part of parts) {
    bytes.set(part, offset);
    offset += part.length;
  }
  return bytes;
}

function page(found: readonly (OutcomeItem | undefined)[], query: ResultsQuery): ResultsPage {
  const bytesMax = query.bytesMax ?? archiveLimits.resultsBytesDefault;
  const items: OutcomeItem[] = [];
  const missing: TaskSpan[] = [];
  let bytes = 0;
  for (const [position, item] of found.entries()) {
    const task = query.from + position;
    if (item) {
      bytes += item.value.length;
      if (items.length > 0 && bytes > bytesMax) return { items, missing, next: task };
      items.push(item);
      continue;
    }
    const last = missing.at(-1);
    if (last && last.first + last.count === task) {
      missing[missing.length - 1] = { first: last.first, count: last.count + 1 };
    } else missing.push({ first: task, count: 1 });
  }
  return { items, missing, next: query.from + found.length };
}

interface StoredAttempt {
  readonly attempt: number;
  readonly code: number;
  readonly charged: number;
  readonly started: number;
  readonly ended: number;
  readonly micros: number;
  readonly log_bytes: number;
  readonly worker: string;
  readonly error: Uint8Array | null;
}

function toAttempt(row: StoredAttempt): AttemptRecord {
  const { attempt, code, started, ended, micros, worker } = row;
  return {
    attempt,
    worker,
    code,
    charged: row.charged === 1,
    started,
    ended,
    micros,
    logBytes: row.log_bytes,
    error: row.error,
  };
}

function prepareAll({ db }: ArchiveConnection) {
  const prepare = (sql: string): StatementSync => db.prepare(sql);
  const block = "SELECT at >> 20 AS idx, at & 1048575 AS n, wall, worker, block FROM blocks";
  const down = "SELECT at >> 20 AS idx, at & 1048575 AS n, job, wall, worker, block FROM blocks";
  const downTo = "AND at <= ? ORDER BY at DESC LIMIT ?";
  return {
    blocksAfter: prepare(`${block} INDEXED BY blocks_job WHERE job = ? AND at > ? ORDER BY at`),
    unsuccessfulAfter: prepare(
      `${block} INDEXED BY blocks_unsuccessful WHERE job = ? AND at > ? AND states > 1 ORDER BY at`,
    ),
    blocksInBins: prepare(
      `${block} INDEXED BY blocks_bin WHERE job = ? AND bin BETWEEN ? AND ? ORDER BY bin, at`,
    ),
    input: prepare(
      "SELECT at & 16777215 AS first, count, bytes FROM inputs WHERE at <= ? AND at >= ? " +
        "ORDER BY at DESC LIMIT 1",
    ),
    attempts: prepare("SELECT * FROM attempts WHERE job = ? AND task = ? ORDER BY seq"),
    attemptsAfter: prepare(
      "SELECT * FROM attempts INDEXED BY attempts_job WHERE job = ? AND seq > ? ORDER BY seq",
    ),
    jobBlocks: prepare(`${down} INDEXED BY blocks_job WHERE job = ? ${downTo}`),
    unsuccessfulBlocks: prepare(
      `${down} INDEXED BY blocks_unsuccessful WHERE job = ? AND states > 1 ${downTo}`,
    ),
    workerBlocks: prepare(
      `${down} INDEXED BY blocks_worker WHERE worker = ? AND worker <> '' ${downTo}`,
    ),
    workerFirstBlocks: prepare(
      "SELECT block_index AS idx, block_n AS n, number AS job, block_wall AS wall, worker, block " +
        "FROM job_rows INDEXED BY job_rows_worker WHERE worker = ? AND worker <> '' " +
        "AND (block_index, block_n) <= (?, ?) ORDER BY block_index DESC, block_n DESC LIMIT ?",
    ),
    jobAttempts: prepare(
      "SELECT * FROM attempts INDEXED BY attempts_job WHERE job = ? AND seq < ? " +
        "ORDER BY seq DESC LIMIT ?",
    ),
    workerAttempts: prepare(
      "SELECT * FROM attempts INDEXED BY attempts_worker WHERE worker = ? AND seq < ? " +
        "ORDER BY seq DESC LIMIT ?",
    ),
  };
}

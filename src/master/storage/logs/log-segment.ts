// One segment of a master's logs: an SQLite file of pieces that is deleted as a whole. Only the old output of replicas is
// deleted earlier. Runs in the log thread.

import { renameSync, rmSync, statSync } from "node:fs";
import { crc32 } from "node:zlib";
import { DatabaseSync } from "node:sqlite";
import { sqliteCode, sqliteCodes } from "../../../lib/files/sqlite-code.ts";
import type { LogPiece } from "../../../protocol/log-push.ts";
import { cutRecords, logStart, pieceFlags } from "../../../protocol/log-push.ts";
import { type Bundle, bundlesSchema, LogBundles, type NumberedPiece } from "./log-bundles.ts";
import type { LinePosition, LinesQuery, LogAddress } from "./log-calls.ts";

export interface StoredPiece {
  readonly task: number;
  readonly attempt: number;
  readonly start: number;
  readonly at: number;
  readonly flags: number;
  readonly bytes: Uint8Array;
}

export type PiecesQuery = Pick<LinesQuery, "job" | "since" | "pieceIds">;

/** A stored piece with the result of its CRC check. */
export interface CheckedPiece extends StoredPiece {
  /** False if the piece is damaged. */
  readonly sound: boolean;
}

/** The position and flags of a piece, without its bytes. */
export interface PieceSpan {
  readonly start: number;
  readonly length: number;
  readonly flags: number;
}

const applicationId = 0x534b4c47; // "SKLG"
/** A segment has this number with or without the tables of bundles. */
const layout = 1;

const schema = `
  CREATE TABLE jobs (number INTEGER PRIMARY KEY, id TEXT NOT NULL UNIQUE) STRICT;
  -- at, last: wall times of the worker at the first and the last record.
  -- id: in the order in which they arrived, over all segments.
  CREATE TABLE pieces (
    id INTEGER PRIMARY KEY, job INTEGER NOT NULL, task INTEGER NOT NULL, attempt INTEGER NOT NULL,
    start INTEGER NOT NULL, length INTEGER NOT NULL, flags INTEGER NOT NULL, at INTEGER NOT NULL,
    last INTEGER NOT NULL, crc INTEGER NOT NULL, bytes BLOB NOT NULL
  ) STRICT;
  CREATE UNIQUE INDEX place ON pieces (job, task, attempt, start);
  CREATE INDEX times ON pieces (job, at, task, attempt, start, last);
  CREATE TABLE meta (key TEXT PRIMARY KEY, value INTEGER NOT NULL) STRICT, WITHOUT ROWID;
  INSERT INTO meta (key, value) VALUES ('came', 0);
  ${bundlesSchema}
  PRAGMA application_id = ${applicationId};
  PRAGMA user_version = ${layout};
`;

// A duplicate piece is ignored; new-parts.ts has already handled pieces that were split differently. Only an
// empty end marker is replaced, because a process may print after its attempt has ended.
const insertSql = `
  INSERT INTO pieces (id, job, task, attempt, start, length, flags, at, last, crc, bytes)
  VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
  ON CONFLICT (job, task, attempt, start) DO UPDATE SET
    id = excluded.id, length = excluded.length, flags = excluded.flags, at = excluded.at, last = excluded.last,
    crc = excluded.crc, bytes = excluded.bytes
  WHERE length = 0 AND excluded.length > 0`;

const fewPieces = 500;
const knownJobsMax = 1_000;
const cacheKiB = { written: 2_048, sealed: 256 };
const columns = "task, attempt, start, at, flags, crc, bytes";
const ofAttempt = "job = ? AND task = ? AND attempt = ?";

export class LogSegment {
  readonly file: string;
  readonly number: number;
  readonly #db: DatabaseSync;
  readonly #jobs = new Map<string, number>();
  readonly #sql: ReturnType<typeof prepare>;
  readonly #bundles: LogBundles | undefined;
  #bytes = 0;
  /** When the last piece arrived, by this master's wall clock. */
  lastWriteAt: number;
  /** The id of the last piece. */
  newest: number;

  constructor(file: string, number: number) {
    this.file = file;
    this.number = number;
    this.#db = new DatabaseSync(file, { timeout: 1_000 });
    try {
      configure(this.#db);
      this.#sql = prepare(this.#db);
      const lastWriteAt = this.#sql.lastWriteAt.get() as { value: number } | undefined;
      this.lastWriteAt = lastWriteAt?.value ?? 0;
      this.#bundles = LogBundles.of(this.#db);
      this.newest = this.#newestStored();
      this.#cache(this.takesMore ? cacheKiB.written : cacheKiB.sealed);
    } catch (error) {
      this.#db.close();
      throw error;
    }
    this.#bytes = fileBytes(file);
  }

  get bytes(): number {
    return this.#bytes;
  }

  get takesMore(): boolean {
    return this.#bundles?.isSealed === false;
  }

  /** Adds the pieces and the bundle atomically, with ids starting at `first`. */
  add(pieces: readonly LogPiece[], bundle: Bundle, wall: number, first: number): void {
    const last = first + pieces.length + bundle.pieces.length - 1;
    this.#inTransaction(() => {
      for (const [i, piece] of pieces.entries()) this.#insert(first + i, piece);
      if (bundle.pieces.length > 0) this.#bundles?.add(bundle, last);
      this.#sql.setLastWriteAt.run(Math.trunc(wall));
    });
    this.lastWriteAt = wall;
    this.newest = last;
    this.#bytes = fileBytes(this.file);
  }

  /** Releases the memory and disk space that only writing needs. */
  seal(): void {
    if (!this.takesMore) return;
    this.#inTransaction(() => this.#bundles?.seal());
    this.#db.exec("PRAGMA wal_checkpoint(TRUNCATE)");
    this.#cache(cacheKiB.sealed);
    this.#bytes = fileBytes(this.file);
  }

  /** The other methods do not see these pieces. */
  bundled(job: string): readonly NumberedPiece[] {
    return this.#bundles?.piecesOf(job) ?? [];
  }

  /** Includes the bundled and the damaged ones. */
  *everyPiece(): Generator<LogPiece> {
    yield* this.#bundles?.everyPiece() ?? [];
    yield* this.#sql.every.iterate() as Iterable<LogPiece>;
  }

  /** Replaces all that a segment in memory holds. */
  fill(pieces: readonly NumberedPiece[]): void {
    this.#jobs.clear();
    this.#inTransaction(() => {
      this.#db.exec("DELETE FROM pieces; DELETE FROM jobs");
      for (const piece of pieces) this.#insert(piece.id, piece);
    });
    this.newest = this.#newestStored();
  }

  #inTransaction(change: () => void): void {
    this.#db.exec("BEGIN IMMEDIATE");
    try {
      change();
      this.#db.exec("COMMIT");
    } catch (error) {
      this.#jobs.clear();
      if (this.#db.isTransaction) this.#db.exec("ROLLBACK");
      this.#bundles?.reload();
      throw error;
    }
  }

  #cache(kiB: number): void {
    this.#db.exec(`PRAGMA cache_size = -${kiB}`);
  }

  #newestStored(): number {
    const { id } = this.#sql.newest.get() as { id: number | null };
    return Math.max(id ?? 0, this.#bundles?.newest ?? 0);
  }

  #insert(id: number, { job, task, attempt, from, at, flags, crc, bytes }: LogPiece): void {
    const number = this.#jobNumber(job) ?? this.#newJob(job);
    const kept = flags & ~pieceFlags.again;
    const last = lastTime(bytes, at);
    const length = bytes.length;
    const times = [Math.trunc(at), Math.trunc(last)] as const;
    this.#sql.insert.run(id, number, task, attempt, from, length, kept, ...times, crc, bytes);
  }

  #newJob(job: string): number {
    return this.#know(job, Number(this.#sql.newJob.run(job).lastInsertRowid));
  }

  #jobNumber(job: string): number | undefined {
    const known = this.#jobs.get(job);
    if (known !== undefined) return known;
    const row = this.#sql.job.get(job) as { number: number } | undefined;
    return row && this.#know(job, row.number);
  }

  #know(job: string, number: number): number {
    if (this.#jobs.size >= knownJobsMax) this.#jobs.clear();
    this.#jobs.set(job, number);
    return number;
  }

  /** Removes the pieces of a log that end before `position`. Returns whether there were any. */
  dropBefore({ job, task, attempt }: LogAddress, position: number): boolean {
    const number = this.#jobNumber(job);
    if (number === undefined) return false;
    if (this.#sql.drop.run(number, task, attempt, position, position).changes === 0) return false;
    this.#db.exec("PRAGMA incremental_vacuum; PRAGMA wal_checkpoint(TRUNCATE)");
    this.#bytes = fileBytes(this.file);
    return true;
  }

  /** Notes in the piece that holds `position` that the output before it was dropped. */
  markGap({ job, task, attempt }: LogAddress, position: number): void {
    const number = this.#jobNumber(job);
    if (number !== undefined) this.#sql.markGap.run(number, task, attempt, position);
  }

  get isEmpty(): boolean {
    return this.#newestStored() === 0;
  }

  has(job: string): boolean {
    return this.#jobNumber(job) !== undefined;
  }

  /** Returns the intact piece that contains the byte at `from`, or otherwise the next intact piece. */
  at(address: LogAddress, from: number): StoredPiece | undefined {
    const { job, task, attempt } = address;
    const number = this.#jobNumber(job);
    if (number === undefined) return undefined;
    const before = this.#sql.before.get(number, task, attempt, from) as Row | undefined;
    if (before && before.start + before.bytes.length > from) {
      if (isSound(before)) return before;
    }
    for (const row of this.#sql.behind.all(number, task, attempt, from) as unknown as Row[]) {
      if (row.bytes.length > 0 && isSound(row)) return row;
    }
    return undefined;
  }

  spans({ job, task, attempt }: LogAddress): readonly PieceSpan[] {
    const number = this.#jobNumber(job);
    if (number === undefined) return [];
    return this.#sql.spans.all(number, task, attempt) as unknown as PieceSpan[];
  }

  /** Returns the span of an attempt's last piece, whose flags show whether the log ends there. */
  lastSpan({ job, task, attempt }: LogAddress): PieceSpan | undefined {
    const number = this.#jobNumber(job);
    if (number === undefined) return undefined;
    return this.#sql.lastSpan.get(number, task, attempt) as PieceSpan | undefined;
  }

  /** Returns a job's pieces in time order, starting at `from`. Fewer than `count` means there are no more. */
  pieces(
    { job, since, pieceIds }: PiecesQuery,
    from: LinePosition,
    count: number,
  ): readonly CheckedPiece[] {
    const number = this.#jobNumber(job);
    if (number === undefined) return [];
    const [at, task, attempt, start] = from;
    const { after, upTo } = pieceIds;
    const position = [at, task, attempt, start] as const;
    const { few } = this.#sql.few.get(after) as { few: number };
    const sql = few === fewPieces ? this.#sql.pieces : this.#sql.fewPieces;
    const rows = sql.all(number, since, after, upTo ?? this.newest, ...position, count);
    return (rows as unknown as Row[]).map((row) => ({ ...row, sound: isSound(row) }));
  }

  /** Returns the piece in which the line before position `behind` ends, among the pieces up to `pieceIdMax`. */
  ending(
    { job, task, attempt }: LogAddress,
    behind: number,
    pieceIdMax: number,
  ): CheckedPiece | undefined {
    const number = this.#jobNumber(job);
    if (number === undefined) return undefined;
    const row = this.#sql.ending.get(number, task, attempt, behind, pieceIdMax) as Row | undefined;
    return row && { ...row, sound: isSound(row) };
  }

  /** Returns where the piece of `ending` starts, without reading its bytes. */
  endingStart(
    { job, task, attempt }: LogAddress,
    behind: number,
    pieceIdMax: number,
  ): number | undefined {
    const number = this.#jobNumber(job);
    if (number === undefined) return undefined;
    const row = this.#sql.endingStart.get(number, task, attempt, behind, pieceIdMax);
    return (row as Pick<Row, "start"> | undefined)?.start;
  }

  close(): void {
    if (this.#db.isOpen) this.#db.close();
  }

  remove(): void {
    this.close();
    removeSegment(this.file);
  }
}

function removeSegment(database: string): void {
  for (const suffix of ["", "-wal", "-shm"]) rmSync(`${database}${suffix}`, { force: true });
}

/** Keeps a damaged segment for inspection. */
export function setAside(file: string): void {
  renameSync(file, `${file}.damaged`);
  for (const suffix of ["-wal", "-shm"]) rmSync(`${file}${suffix}`, { force: true });
}

interface Row extends StoredPiece {
  readonly crc: number;
}

function isSound({ crc, bytes }: Row): boolean {
  return crc32(bytes) === crc;
}

function prepare(db: DatabaseSync) {
  return {
    lastWriteAt: db.prepare("SELECT value FROM meta WHERE key = 'came'"),
    setLastWriteAt: db.prepare("UPDATE meta SET value = ? WHERE key = 'came'"),
    newest: db.prepare("SELECT max(id) AS id FROM pieces"),
    job: db.prepare("SELECT number FROM jobs WHERE id = ?"),
    newJob: db.prepare("INSERT INTO jobs (id) VALUES (?)"),
    every: db.prepare(
      `SELECT jobs.id AS job, start AS "from", ${columns} FROM pieces JOIN jobs ON number = job ORDER BY pieces.id`,
    ),
    insert: db.prepare(insertSql),
    drop: db.prepare(`DELETE FROM pieces WHERE ${ofAttempt} AND start < ? AND start + length <= ?`),
    markGap: db.prepare(
      `UPDATE pieces SET flags = flags | ${pieceFlags.afterGap} WHERE ${ofAttempt} AND start <= ?`,
    ),
    before: db.prepare(
      `SELECT ${columns} FROM pieces WHERE ${ofAttempt} AND start <= ? ORDER BY start DESC LIMIT 1`,
    ),
    behind: db.prepare(
      `SELECT ${columns} FROM pieces WHERE ${ofAttempt} AND start > ? ORDER BY start LIMIT 4`,
    ),
    ending: db.prepare(
      `SELECT ${columns} FROM pieces WHERE ${ofAttempt} AND start < ? AND id <= ?
       ORDER BY start DESC LIMIT 1`,
    ),
    endingStart: db.prepare(
      `SELECT start FROM pieces WHERE ${ofAttempt} AND start < ? AND id <= ?
       ORDER BY start DESC LIMIT 1`,
    ),
    spans: db.prepare(`SELECT start, length, flags FROM pieces WHERE ${ofAttempt} ORDER BY start`),
    lastSpan: db.prepare(
      `SELECT start, length, flags FROM pieces WHERE ${ofAttempt} ORDER BY start DESC LIMIT 1`,
    ),
    pieces: db.prepare(piecesSql("INDEXED BY times")),
    // A follower needs only the last few pieces, so it is faster to find them by id and then sort.
    fewPieces: db.prepare(piecesSql("NOT INDEXED")),
    few: db.prepare(
      `SELECT count(*) AS few FROM (SELECT 1 FROM pieces WHERE id > ? LIMIT ${fewPieces})`,
    ),
  };
}

function piecesSql(how: string): string {
  return `SELECT ${columns} FROM pieces ${how}
    WHERE job = ? AND last >= ? AND id > ? AND id <= ? AND (at, task, attempt, start) >= (?, ?, ?, ?)
    ORDER BY at, task, attempt, start LIMIT ?`;
}

function configure(db: DatabaseSync): void {
  db.exec("PRAGMA page_size = 16384");
  db.exec("PRAGMA auto_vacuum = INCREMENTAL");
  db.exec("PRAGMA journal_mode = WAL");
  // A process crash loses nothing. docs/internals/logs.md describes what a power failure can lose.
  db.exec("PRAGMA synchronous = NORMAL");
  db.exec("PRAGMA wal_autocheckpoint = 500");
  db.exec("PRAGMA journal_size_limit = 16777216");
  const version = db.prepare("PRAGMA user_version").get() as { user_version: number };
  if (version.user_version === layout) return;
  if (version.user_version !== 0) throw new Error(`its layout is ${version.user_version}`);
  db.exec(`BEGIN; ${schema} COMMIT`);
}

/** Whether the error means that the file is damaged rather than temporarily unavailable. */
export function isDamage(error: unknown): boolean {
  const code = sqliteCode(error);
  return code === sqliteCodes.corrupt || code === sqliteCodes.notADatabase;
}

/** The wall time of the last record. */
function lastTime(bytes: Uint8Array, first: number): number {
  return cutRecords(bytes, bytes.length, { ...logStart, at: first }).after.at;
}

function fileBytes(file: string): number {
  const size = (name: string) => statSync(name, { throwIfNoEntry: false })?.size ?? 0;
  return size(file) + size(`${file}-wal`);
}

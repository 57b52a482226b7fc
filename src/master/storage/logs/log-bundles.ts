// Stores the logs of small jobs in one segment. All their pieces from one push share one row, called a *bundle*. A row
// and three index entries per piece would cost more than the rest of storing such a job's output.
//
// Job ids are random, so each push would rewrite most pages of an index of them. Therefore the index is in
// memory while the segment is written, and goes to the disk once, when the segment is sealed.

import type { DatabaseSync } from "node:sqlite";
import { hashOfJob, type LogPiece, pieceFlags, piecesOfJob } from "../../../protocol/log-push.ts";
import { uncheckedPieces } from "../../../protocol/log-push.ts";

export const bundlesSchema = `
  -- last: the highest of the ids that its pieces have, as in the table of pieces. bytes: as they are pushed.
  CREATE TABLE bundles (number INTEGER PRIMARY KEY, last INTEGER NOT NULL, bytes BLOB NOT NULL) STRICT;
  -- entries: JSON of [a job's hash, a bundle's number][], for the hashes that leave this remainder.
  CREATE TABLE buckets (remainder INTEGER PRIMARY KEY, entries TEXT NOT NULL) STRICT;
`;

const buckets = 4_096;
/** A reader unpacks all bundled pieces of a job, so there must be few. */
const bundledBytesMax = 2_048;

/** The result does not depend on a piece's length, so that two pieces for the same position end up in the same table. */
export function isBundled({ task, from, flags }: LogPiece): boolean {
  return task === 0 && from < bundledBytesMax && (flags & pieceFlags.rolls) === 0;
}

export interface Bundle {
  readonly pieces: readonly LogPiece[];
  readonly bytes: Uint8Array;
}

export interface NumberedPiece extends LogPiece {
  readonly id: number;
}

interface BundleRow {
  readonly number: number;
  readonly last: number;
  readonly bytes: Uint8Array;
}

/** Two columns with a row for each piece. */
interface Index {
  readonly hashes: number[];
  readonly bundles: number[];
}

type Entry = readonly [hash: number, bundle: number];

export class LogBundles {
  readonly #sql: ReturnType<typeof prepare>;
  #isSealed: boolean;
  /** It is loaded when it is first needed. */
  #index: Index | undefined;

  /** Undefined for a segment of 0.6.0 or earlier. */
  static of(db: DatabaseSync): LogBundles | undefined {
    const table = db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'bundles'").get();
    return table === undefined ? undefined : new LogBundles(db);
  }

  private constructor(db: DatabaseSync) {
    this.#sql = prepare(db);
    this.#isSealed = this.#sql.anyBucket.get() !== undefined;
  }

  get isSealed(): boolean {
    return this.#isSealed;
  }

  /** The id of the last piece, or 0. */
  get newest(): number {
    return (this.#sql.newest.get() as Pick<BundleRow, "last"> | undefined)?.last ?? 0;
  }

  add({ pieces, bytes }: Bundle, last: number): void {
    const index = this.#loaded();
    enter(index, pieces, Number(this.#sql.add.run(last, bytes).lastInsertRowid));
  }

  /** Writes the index. Nothing may be added afterward. */
  seal(): void {
    const { hashes, bundles } = this.#loaded();
    const rows = Array.from({ length: buckets }, (): number[] => []);
    for (const [row, hash] of hashes.entries()) rows[hash % buckets]?.push(row);
    for (const [remainder, some] of rows.entries()) {
      const entries = some.map((row) => [hashes[row], bundles[row]]);
      if (entries.length > 0) this.#sql.addBucket.run(remainder, JSON.stringify(entries));
    }
    this.#isSealed = true;
    this.#index = undefined;
  }

  /** Discards the in-memory changes of a transaction that was rolled back. */
  reload(): void {
    this.#index = undefined;
    this.#isSealed = this.#sql.anyBucket.get() !== undefined;
  }

  /** A job's pieces in the order of their arrival, also those whose bytes are damaged. */
  piecesOf(job: string): NumberedPiece[] {
    return [...new Set(this.#bundlesWith(hashOfJob(job)))].flatMap((number) => {
      const row = this.#sql.bundle.get(number) as BundleRow | undefined;
      const pieces = row ? piecesOfJob(row.bytes, job) : [];
      return pieces.map((piece, i) => ({ ...piece, id: (row?.last ?? 0) - i }));
    });
  }

  *everyPiece(): Generator<LogPiece> {
    for (const { bytes } of this.#sql.all.iterate() as Iterable<BundleRow>)
      yield* uncheckedPieces(bytes);
  }

  #bundlesWith(hash: number): number[] {
    if (this.#isSealed) {
      const row = this.#sql.bucket.get(hash % buckets) as { entries: string } | undefined;
      const entries = JSON.parse(row?.entries ?? "[]") as Entry[];
      return entries.filter(([own]) => own === hash).map(([, bundle]) => bundle);
    }
    const { hashes, bundles } = this.#loaded();
    const found: number[] = [];
    for (let row = hashes.indexOf(hash); row >= 0; row = hashes.indexOf(hash, row + 1)) {
      found.push(bundles[row] ?? 0);
    }
    return found;
  }

  #loaded(): Index {
    if (this.#index) return this.#index;
    const index: Index = { hashes: [], bundles: [] };
    for (const { number, bytes } of this.#sql.all.iterate() as Iterable<BundleRow>) {
      enter(index, uncheckedPieces(bytes), number);
    }
    return (this.#index = index);
  }
}

function enter({ hashes, bundles }: Index, pieces: Iterable<LogPiece>, bundle: number): void {
  for (const { job } of pieces) {
    hashes.push(hashOfJob(job));
    bundles.push(bundle);
  }
}

function prepare(db: DatabaseSync) {
  return {
    add: db.prepare("INSERT INTO bundles (last, bytes) VALUES (?, ?)"),
    newest: db.prepare("SELECT last FROM bundles ORDER BY number DESC LIMIT 1"),
    bundle: db.prepare("SELECT last, bytes FROM bundles WHERE number = ?"),
    all: db.prepare("SELECT number, bytes FROM bundles"),
    addBucket: db.prepare("INSERT INTO buckets (remainder, entries) VALUES (?, ?)"),
    bucket: db.prepare("SELECT entries FROM buckets WHERE remainder = ?"),
    anyBucket: db.prepare("SELECT 1 FROM buckets LIMIT 1"),
  };
}

// The SQLite engine: one file, one row per batch, every commit fsynced.
//
//     this thread ──appends, trims, short calls──────▶ writer thread
//                 ──a leader's long reads, copyLog───▶ reader thread, started on demand
//
// This file maps the threads' results to the journal contract. See `sqlite/threads.ts` for the threads,
// `sqlite/store.ts` for the SQL, and `sqlite/connection.ts` and `sqlite/preflight.ts` for the startup checks.
//
// - The writer thread stays free for appends. In a leader, it reads no ranges, and checkpoints a few MiB at most.
// - The WAL is checkpointed and restarted every 16 MiB, unless a reader is using it (`sqlite/wal.ts`).
// - Several masters on one machine may open the same file. SQLite's locks order their appends.
// - `usage` also detects files that were deleted, moved or replaced.

import { statSync } from "node:fs";
import { statfs } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { asError } from "../lib/as-error.ts";
import { systemClock, type Clock } from "../lib/clock.ts";
import { lockHolders } from "../lib/files/lock-holders.ts";
import { decodeChecked } from "./batch.ts";
import { checkExpected, foreignJournal, headWentBack } from "./chain.ts";
import { JournalHalt } from "./halt.ts";
import { readBytesDefault, type AppendResult, type Head, type Journal } from "./journal.ts";
import type {
  EncodedBatch,
  EngineWarning,
  Identity,
  JournalUsage,
  StoredBatch,
} from "./journal.ts";
import type { SqliteSettings } from "./sqlite/calls.ts";
import { fileIdentity } from "./sqlite/identity.ts";
import { indexOf, SqliteThreads } from "./sqlite/threads.ts";
import { checkLocation } from "./sqlite/preflight.ts";
import { WalKeeper } from "./sqlite/wal.ts";

export interface SqliteJournalOptions {
  /** The file; it and its directory are created if they are missing. */
  readonly path: string;
  /** The id to assign to a new journal, or the id that an existing journal must have. */
  readonly journalId?: string;
  /** The journal's quota. Default: unlimited. */
  readonly bytesMax?: number;
  /** Defaults to the system's clock. */
  readonly clock?: Clock;
  /** Only for testing the engine. */
  readonly testing?: {
    readonly synchronous?: "OFF" | "NORMAL";
    readonly fileSystemType?: number;
  };
}

const batchBytesMax = 4 * 1024 * 1024;
const inlineBytesMax = 16 * 1024;
/** WAL_WRITE_LOCK in SQLite's file format (walformat.html, "WAL Locks"). It is held during an append. */
const writeLockByte = 120;

/** Opens or creates a journal in one file on a local disk. */
export async function openSqliteJournal(options: SqliteJournalOptions): Promise<SqliteJournal> {
  const path = resolve(options.path);
  const fileSystem = checkLocation(path, options.testing?.fileSystemType);
  const { clock = systemClock, journalId, bytesMax, testing } = options;
  const ask = { path, journalId, bytesMax, unsafeSynchronous: testing?.synchronous };
  const threads = await SqliteThreads.open(ask, clock);
  return new SqliteJournal({
    path,
    clock,
    threads,
    shared: await indexOf(path),
    identity: fileIdentity(path),
    bytesMax,
    inMemory: fileSystem.kind === "memory" ? fileSystem.name : undefined,
  });
}

interface Parts {
  readonly path: string;
  readonly clock: Clock;
  readonly threads: SqliteThreads;
  readonly bytesMax: number | undefined;
  readonly shared: string;
  readonly identity: Identity;
  readonly inMemory: string | undefined;
}

export class SqliteJournal implements Journal {
  readonly engine = "sqlite";
  readonly batchBytesMax = batchBytesMax;
  readonly inlineBytesMax = inlineBytesMax;
  readonly journalId: string;
  /** The settings read back from the writer's connection. */
  readonly settings: SqliteSettings;
  readonly #parts: Parts;
  readonly #threads: SqliteThreads;
  readonly #wal: WalKeeper;
  #seen = 0;
  #closed: Promise<void> | undefined;

  constructor(parts: Parts) {
    const { threads, clock, shared } = parts;
    this.#parts = parts;
    this.#threads = threads;
    this.journalId = threads.opened.journalId;
    this.settings = threads.opened.settings;
    this.#wal = new WalKeeper({ threads, clock, shared, pageBytes: threads.opened.pageBytes });
  }

  async append(expected: number, batch: EncodedBatch): Promise<AppendResult> {
    checkExpected(expected, batch);
    const { bytes, journalId } = batch;
    if (journalId !== this.journalId) throw foreignJournal(this.journalId, journalId);
    if (bytes.length > batchBytesMax) return tooLarge(bytes.length);
    try {
      const result = await this.#threads.append(batch);
      if (result.kind === "appended") this.#appended(batch);
      return result;
    } catch (error) {
      if (error instanceof JournalHalt) throw error;
      return { kind: "unknown", cause: asError(error) };
    }
  }

  async read(index: number): Promise<StoredBatch | undefined> {
    const raw = await this.#threads.call("read", index);
    return raw ? decodeChecked(raw.bytes, raw.hash) : undefined;
  }

  async readAfter(index: number, limitBytes: number = readBytesDefault): Promise<StoredBatch[]> {
    const raws = await this.#threads.call("readAfter", index, limitBytes);
    return raws.map(({ bytes, hash }) => decodeChecked(bytes, hash));
  }

  async head(): Promise<Head> {
    const head = await this.#threads.call("head");
    if (head.index < this.#seen) throw headWentBack(head.index, this.#seen);
    this.#seen = head.index;
    return head;
  }

  trimmed(): Promise<number> {
    return this.#threads.call("trimmed");
  }

  async trim(below: number): Promise<void> {
    await this.#threads.call("trim", below);
  }

  async usage(): Promise<JournalUsage> {
    const { path, bytesMax } = this.#parts;
    await this.#threads.poll();
    const { bytes } = await this.#threads.call("usage");
    this.#wal.poll();
    const { bavail, bsize } = await statfs(dirname(path));
    return { bytes, bytesMax: bytesMax ?? Number.MAX_SAFE_INTEGER, diskFree: bavail * bsize };
  }

  async verify(from?: number): Promise<void> {
    await this.#threads.call("verify", from);
  }

  get inMemory(): string | undefined {
    return this.#parts.inMemory;
  }

  get notes(): readonly string[] {
    const { path, inMemory } = this.#parts;
    if (inMemory === undefined) return [];
    return [`${path} is in memory (${inMemory}): all jobs and results will be lost on reboot.`];
  }

  get warnings(): readonly EngineWarning[] {
    return [...this.#threads.warnings, ...this.#wal.warnings];
  }

  fileId(): string | undefined {
    // The path and the device number may differ between containers.
    return statSync(this.#parts.shared, { bigint: true, throwIfNoEntry: false })?.ino.toString();
  }

  /** It cannot change, because the journal halts if its file is replaced. */
  async identity(): Promise<Identity> {
    return this.#parts.identity;
  }

  lockedBy(): readonly number[] | undefined {
    return lockHolders(this.#parts.shared, writeLockByte);
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  #appended({ index, bytes }: EncodedBatch): void {
    this.#seen = Math.max(this.#seen, index);
    this.#wal.appended(bytes.length);
  }

  async #close(): Promise<void> {
    await this.#wal.idle();
    await this.#threads.close(
      new JournalHalt("engine_failed", {
        what: `the journal at ${this.#parts.path} is closed`,
        why: "its owner closed it",
        todo: "Reopen it",
      }),
    );
  }
}

function tooLarge(size: number): AppendResult {
  const why = `a batch of ${size} bytes is larger than ${batchBytesMax}`;
  return { kind: "refused", code: "too_large", why };
}

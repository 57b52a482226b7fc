// Keeps the write-ahead log (WAL) of a SQLite journal short, and reports programs that prevent this.
//
//     appends ──16 MiB──▶ reader thread: checkpoint alongside appends ──▶ writer thread: restart the WAL
//
// - A checkpoint never waits for a reader. SQLite holds the write lock while it waits (`busy_timeout` with
//   RESTART), so an open read transaction in any program would block every append.
// - The writer thread only copies the few MiB that were appended during the reader thread's checkpoint.
// - Small commits fill the WAL with versions of the same few pages. The writer thread copies those alone.
// - If a reader blocks the restart, it is retried after another 16 MiB or after `againMs`.

import { delay } from "../../lib/abort.ts";
import type { Clock } from "../../lib/clock.ts";
import { lockReaders } from "../../lib/files/lock-holders.ts";
import { programOf } from "../../lib/proc.ts";
import type { EngineWarning } from "../journal.ts";
import type { SqliteThreads } from "./threads.ts";

export interface WalKeeperOptions {
  readonly threads: Pick<SqliteThreads, "call">;
  readonly clock: Clock;
  readonly pageBytes: number;
  /** The path of the WAL index, which holds SQLite's locks. */
  readonly shared: string;
}

const copyEveryBytes = 16 * 1024 * 1024;
/** The most that the writer thread copies, because copying delays appends. */
const restBytesMax = 8 * 1024 * 1024;
/** Batches of this size in total are copied faster than the reader thread starts. */
const fewBytesMax = 2 * 1024 * 1024;
/** Standbys only read briefly, so one of a few quick retries usually finds no reader. */
const [quickTries, quickMs] = [3, 50];
/** The retry interval for a blocked restart while nothing is appended. */
const againMs = 10_000;
/** The WAL size that triggers a warning. */
const longBytes = 4 * copyEveryBytes;
/** WAL_READ_LOCK(0) to (4) in SQLite's file format (walformat.html, "WAL Locks"). Each reader holds one. */
const readLockBytes = [123, 127] as const;

export class WalKeeper {
  readonly #o: WalKeeperOptions;
  #appendedBytes = 0;
  /** The size of the batches since the last restart, which is about what a checkpoint copies. */
  #batchBytes = 0;
  /** The size of the WAL if a reader blocked the last restart, otherwise 0. */
  #heldBytes = 0;
  #triedAt = 0;
  #work: Promise<void> | undefined;
  #readers: readonly number[] = [];

  constructor(options: WalKeeperOptions) {
    this.#o = options;
  }

  /** Call this after every append. */
  appended(bytes: number): void {
    const { pageBytes } = this.#o;
    this.#batchBytes += bytes;
    // A commit writes whole pages: those of the batch, plus one leaf page.
    this.#appendedBytes += (Math.ceil(bytes / pageBytes) + 1) * pageBytes;
    if (this.#appendedBytes >= copyEveryBytes) this.#begin();
  }

  /** Call this periodically to retry a blocked restart. */
  poll(): void {
    if (this.#heldBytes > 0 && this.#o.clock.now() - this.#triedAt >= againMs) this.#begin();
  }

  /** Resolves when no checkpoint is running. */
  idle(): Promise<void> {
    return this.#work ?? Promise.resolve();
  }

  get warnings(): readonly EngineWarning[] {
    if (this.#heldBytes < longBytes) return [];
    const who = this.#readers.map((pid) => `${programOf(pid) ?? "unknown"}, pid ${pid}`).join("; ");
    const size = Math.round(this.#heldBytes / 2 ** 20);
    return [
      {
        kind: "wal_held",
        text:
          `Another process${who === "" ? "" : ` (${who})`} is reading journal.db, which prevents the WAL from being reset: ` +
          `journal.db-wal is ${size} MiB and growing.`,
        todo: "Stop that process, or end its read transaction.",
      },
    ];
  }

  #begin(): void {
    if (this.#work) return;
    this.#appendedBytes = 0;
    this.#triedAt = this.#o.clock.now();
    this.#work = this.#startOver()
      .catch(() => {
        // The journal rethrows a halt on all later calls. Other failures are retried next time.
      })
      .finally(() => {
        this.#work = undefined;
      });
  }

  async #startOver(): Promise<void> {
    const { threads, shared } = this.#o;
    if (this.#batchBytes <= fewBytesMax && (await this.#restart())) return;
    for (let tries = 1; ; tries++) {
      const { walBytes, restBytes } = await threads.call("copyLog");
      if (restBytes <= restBytesMax && (await this.#restart())) return;
      this.#heldBytes = walBytes;
      if (tries === quickTries) break;
      await delay(quickMs);
    }
    const readers = lockReaders(shared, readLockBytes) ?? [];
    this.#readers = readers.filter((pid) => pid !== process.pid);
  }

  async #restart(): Promise<boolean> {
    const { isOver } = await this.#o.threads.call("startOver");
    if (isOver) [this.#heldBytes, this.#batchBytes] = [0, 0];
    return isOver;
  }
}

// Keeps the write-ahead log of a SQLite journal short, and says who keeps it long.
//
//     appends ──16 MiB──▶ reading thread: copy the log beside appends ──▶ writing thread: let the log start over
//
// L1  Nobody waits for a reader. SQLite's own way to wait (`busy_timeout` with RESTART) keeps the write lock meanwhile,
//     so one open read transaction of any program would hold up every append.
// L2  The writing thread copies only what was appended while the reading thread copied the rest: a few MiB at most.
// L3  Where a reader is in the way, the next try comes after as much has been appended again, or a while later.

import { delay } from "../lib/abort.ts";
import type { Clock } from "../lib/clock.ts";
import { lockReaders } from "../lib/lock-holders.ts";
import { programOf } from "../lib/proc.ts";
import type { EngineWarning } from "./journal.ts";
import type { CallKind, Calls } from "./sqlite-calls.ts";

type Call = <K extends CallKind>(kind: K, ask: Calls[K]["ask"]) => Promise<Calls[K]["answer"]>;

export interface WalKeeperOptions {
  readonly call: Call;
  readonly clock: Clock;
  /** The index of the log, where SQLite puts its locks. */
  readonly shared: string;
}

const copyEveryBytes = 16 * 1024 * 1024;
/** More than this the writing thread does not copy: its time belongs to appends. */
const restBytesMax = 8 * 1024 * 1024;
/** Standbys read for a moment at a time, so a few quick tries find one without a reader. */
const [quickTries, quickMs] = [3, 50];
/** A reader that goes while nothing is appended is noticed after so long. */
const againMs = 10_000;
/** From this size on somebody is told. */
const longBytes = 4 * copyEveryBytes;
/** WAL_READ_LOCK(0) to (4) in the file format of SQLite (walformat.html, "WAL Locks"): whoever reads holds one. */
const readLockBytes = [123, 127] as const;

export class WalKeeper {
  readonly #o: WalKeeperOptions;
  #appendedBytes = 0;
  /** Of the log, when a reader last kept it from starting over; else 0. */
  #heldBytes = 0;
  #triedAt = 0;
  #work: Promise<void> | undefined;
  #readers: readonly number[] = [];

  constructor(options: WalKeeperOptions) {
    this.#o = options;
  }

  /** To be told of every append. */
  appended(bytes: number): void {
    this.#appendedBytes += bytes;
    if (this.#appendedBytes >= copyEveryBytes) this.#begin();
  }

  /** To be called now and then. */
  look(): void {
    if (this.#heldBytes > 0 && this.#o.clock.now() - this.#triedAt >= againMs) this.#begin();
  }

  /** Resolves when nothing is under way. */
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
          `Another program${who === "" ? "" : ` (${who})`} reads journal.db and keeps its WAL from starting over: ` +
          `journal.db-wal has ${size} MiB and grows.`,
        todo: "End that program, or its read transaction.",
      },
    ];
  }

  #begin(): void {
    if (this.#work) return;
    this.#appendedBytes = 0;
    this.#triedAt = this.#o.clock.now();
    this.#work = this.#startOver()
      .catch(() => {
        // A halt is kept by the journal for all later calls; anything else is tried again the next time.
      })
      .finally(() => {
        this.#work = undefined;
      });
  }

  async #startOver(): Promise<void> {
    const { call, shared } = this.#o;
    for (let tries = 1; ; tries++) {
      const { walBytes, restBytes } = await call("copyLog", null);
      const { isOver } =
        restBytes > restBytesMax ? { isOver: false } : await call("startOver", null);
      this.#heldBytes = isOver ? 0 : walBytes;
      if (isOver) return;
      if (tries === quickTries) break;
      await delay(quickMs);
    }
    const readers = lockReaders(shared, readLockBytes) ?? [];
    this.#readers = readers.filter((pid) => pid !== process.pid);
  }
}

// Keeps the newest logs in PostgreSQL, so that they outlast every disk (O18). The leader writes concurrent pushes
// as one row, and every master replays the rows of others into its own segments.
//
// - A worker never repeats a confirmed push, so the leader confirms it only after writing it.
// - The exception is a database that fails or is slow, because a hosted worker has little room to keep its output.
//   Then a bounded buffer keeps the newest pushes.
//   If it has overflowed, a row with only the time notifies the other masters of the gap.
// - A standby keeps the pushes of the last seconds too, and writes them if the leader dies. Workers count a push as
//   delivered when any master has it.
// - So a push may be in two rows. That is harmless, because its pieces carry their positions.
// - A leader that hands over writes all that it has accepted, and its successor reads that before it serves a log.

import { createHash } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { promisify } from "node:util";
import { crc32, gunzip, gzip } from "node:zlib";
import type { LogRow, LogTable } from "../../../journal/postgres/logs.ts";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { IdleBackoff, onNextTick } from "../../../lib/deadline.ts";
import { dropOldest } from "../../../lib/drop-oldest.ts";
import type { Log } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import {
  decodePieces,
  encodePieces,
  pieceBytes,
  pieceFlags,
  type LogPiece,
} from "../../../protocol/log-push.ts";
import { sentenceTime } from "../../../text/local-times.ts";
import { isBundled } from "./log-bundles.ts";
import type { LogStore } from "./log-store.ts";

export interface DatabaseLogsPorts {
  readonly table: LogTable;
  readonly store: Pick<LogStore, "add">;
  /** Remembers the last row that was replayed, and the last gap. It belongs beside the segments. */
  readonly cursorFile: string;
  readonly clock: Clock;
  readonly retentionClock: Pick<Clock, "wall">;
  readonly log: Log;
  readonly leads: () => boolean;
  /** Whether this master is connected to a leader, which will write the pushes that this master receives. */
  readonly isCovered: () => boolean;
  /** The room that the database has for logs now. */
  readonly bytesMax: () => number;
}

interface Push {
  readonly body: Uint8Array;
  readonly at: number;
  /** No other master can be expected to write it. */
  isOwed: boolean;
}

/** A standby notices the loss of the leader well within this time. */
const spareMs = 15_000;
const rowBytes = 1024 * 1024;
/** The size of a gap's row, which holds one number. Any gzipped row is longer. */
const gapBytes = 8;
const pruneMs = 10 * 60_000;
const stopMs = 3_000;
/** How long a push, a hand-over or a reader waits for the database. */
const timeoutMs = 1_500;
/** The longest pause between replays while no task prints anything. */
const idleReplayMs = 20_000;
/** These are the pushes of 20 seconds at the highest rate. */
const seenMax = 10_000;

export class DatabaseLogs {
  /** The bytes that the buffer had no room for. They are on the disks only. */
  droppedBytes = 0;
  readonly #ports: DatabaseLogsPorts;
  readonly #pushes = new Set<Push>();
  #bytes = 0;
  /** The hashes of the latest pushes in the segments. A standby gets most of them again in rows. */
  readonly #seen = new Set<string>();
  #cursor: number | undefined;
  #isBehind = true;
  #hasDamage = false;
  #wasLeader = false;
  /** When a buffer last overflowed: this master's, this master's as recorded in a row, and another master's. */
  readonly #gapWall = { own: 0, written: 0, read: 0 };
  #pruned = { at: -Infinity, bytesMax: Infinity };
  #writing = Promise.resolve();
  /** The write that new pushes wait for, and the time of the previous one. */
  #nextWrite: Promise<void> | undefined;
  #lastWriteAt = -Infinity;
  readonly #replays: IdleBackoff;
  #replaying: Promise<void> | undefined;
  readonly #warned = new Set<string>();
  #cancel: CancelTimer | undefined;
  #isStopped = false;
  #isSealed = false;
  /** The replay of what the previous leader has left. */
  #inherited: Promise<void> | undefined;

  constructor(ports: DatabaseLogsPorts) {
    this.#ports = ports;
    this.#replays = new IdleBackoff(ports.clock, idleReplayMs);
  }

  /** Whether the database has rows that the segments still lack. */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  /** Why a reader may miss lines of a job that was created at that time. */
  partial(createdWall = 0): string | undefined {
    if (this.#isBehind) return "this master is still reading earlier logs from the database";
    if (this.#hasDamage) return "some logs in the database are corrupt";
    const { read } = this.#gapWall;
    const since = Math.max(createdWall, this.#ports.retentionClock.wall() - limits.logsMs);
    if (read < since) return undefined;
    return `some logs from before ${sentenceTime(read)} did not reach the database, which was unavailable or too slow`;
  }

  start(): void {
    if (this.#isStopped) return;
    // After a failover, the rows of the old leader may be the only copy.
    if (this.#isBehind || this.#ports.leads() !== this.#wasLeader) this.#replays.reset();
    this.#wasLeader = this.#ports.leads();
    if (this.#replays.isDue) void this.replay();
    void this.flush().then(() => {
      this.#cancel = onNextTick(this.#ports.clock, limits.logFlushMs, () => this.start());
    });
  }

  /** Takes a push that is in the segments. */
  add(body: Uint8Array): void {
    this.#observe(hashOf(body));
    this.#replays.reset();
    this.#pushes.add({ body, at: this.#ports.clock.now(), isOwed: !this.#ports.isCovered() });
    this.#bytes += body.length;
    for (const oldest of this.#pushes) {
      if (this.#bytes <= limits.logBufferBytesMax) break;
      this.#forget(oldest);
      if (!oldest.isOwed) continue;
      this.droppedBytes += oldest.body.length;
      this.#gapWall.own = this.#ports.clock.wall();
      this.#warn("database is too slow to accept all logs; some are stored only on local disks");
    }
  }

  /** Resolves when the pushes so far may be confirmed to their workers. It never rejects. */
  async settle(): Promise<void> {
    if (this.#ports.isCovered()) return;
    // Pushes share the deadline too. Otherwise a hung database would limit each worker to one push per `timeoutMs`.
    await (this.#nextWrite ??= this.#within(timeoutMs, this.#writeSoon()));
  }

  /** Small pushes share one write per `logPushMs`, so the database's load does not grow with the number of workers. */
  async #writeSoon(): Promise<void> {
    const { clock } = this.#ports;
    await this.#writing;
    const waitMs = this.#lastWriteAt + limits.logPushMs - clock.now();
    if (waitMs > 0 && this.#bytes < rowBytes / 2)
      await new Promise<void>((resolve) => clock.after(waitMs, resolve));
    this.#nextWrite = undefined;
    this.#lastWriteAt = clock.now();
    if (this.#ports.bytesMax() > 0) await this.#inTurn(() => this.#writeOwed());
  }

  /** Writes the pushes that this master is responsible for, and deletes old rows. It never rejects. */
  flush(): Promise<void> {
    return this.#inTurn(() => this.#write());
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const write = () => this.#tried("failed to write logs to the database", work());
    return (this.#writing = this.#writing.then(write));
  }

  /** Reads the rows of other masters to the end. It never rejects. */
  replay(): Promise<void> {
    this.#replaying ??= this.#tried("failed to read logs from the database", this.#read()).then(
      () => void (this.#replaying = undefined),
    );
    return this.#replaying;
  }

  /** Whether pushes must be refused, so that their workers keep them for the next leader. */
  get isSealed(): boolean {
    return this.#isSealed;
  }

  /** Writes the last pushes before a hand-over. */
  seal(): Promise<void> {
    this.#isSealed = true;
    return this.#within(timeoutMs, this.flush());
  }

  unseal(): void {
    this.#isSealed = false;
  }

  deposed(): void {
    this.#inherited = undefined;
  }

  /** Call this before a read. It replays the newest rows if they may hold logs that no reachable master has. */
  async refresh(): Promise<void> {
    const { leads, isCovered } = this.#ports;
    // A master that is behind reports that to its readers instead.
    if (this.#isBehind || isCovered()) return;
    await (leads() ? (this.#inherited ??= this.#replayNewest()) : this.#replayNewest());
  }

  #replayNewest(): Promise<void> {
    // A replay that is in progress may have begun too early.
    const replayed = this.#replaying?.then(() => this.replay()) ?? this.replay();
    return this.#within(timeoutMs, replayed);
  }

  async #within(ms: number, work: Promise<unknown>): Promise<void> {
    await Promise.race([
      work,
      new Promise<void>((resolve) => this.#ports.clock.after(ms, resolve)),
    ]);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancel?.();
    await this.#within(stopMs, Promise.all([this.flush(), this.#replaying]));
    if ([...this.#pushes].some(({ isOwed }) => isOwed)) {
      this.#warn("stopping before the last logs were written to the database");
    }
  }

  async #write(): Promise<void> {
    const { table, clock, retentionClock, leads, isCovered } = this.#ports;
    const [bytesMax, isAlone, now] = [this.#ports.bytesMax(), !isCovered(), clock.now()];
    for (const push of this.#pushes) {
      push.isOwed ||= isAlone;
      if (bytesMax === 0 || (!push.isOwed && now - push.at > spareMs)) this.#forget(push);
    }
    // Pruning comes first, because a full database refuses the rows.
    if (leads() && (now - this.#pruned.at >= pruneMs || bytesMax < this.#pruned.bytesMax)) {
      await table.prune({ before: retentionClock.wall() - limits.logsMs, bytesMax });
      this.#pruned = { at: now, bytesMax };
    }
    await this.#writeOwed();
  }

  async #writeOwed(): Promise<void> {
    const { table, retentionClock } = this.#ports;
    const { own, written } = this.#gapWall;
    if (own !== written) {
      const row = Buffer.alloc(gapBytes);
      row.writeDoubleBE(own);
      await table.add(retentionClock.wall(), row);
      this.#gapWall.written = own;
    }
    for (const pushes of inRows([...this.#pushes].filter(({ isOwed }) => isOwed))) {
      await table.add(retentionClock.wall(), await pack(pushes));
      for (const push of pushes) this.#forget(push);
      this.#pruned.at = -Infinity;
    }
  }

  async #read(): Promise<void> {
    const { table, store, cursorFile } = this.#ports;
    if (this.#cursor === undefined) {
      // Without a readable file, all rows are replayed.
      const [id, gap] = (await readFile(cursorFile, "utf8").catch(() => "")).split(" ");
      this.#cursor = Number.parseInt(id ?? "", 10) || 0;
      this.#gapWall.read = Number(gap) || 0;
    }
    while (!this.#isStopped) {
      const { rows, hasMore } = await table.after(this.#cursor);
      if (rows.length > 0) this.#replays.reset();
      else this.#replays.polled();
      this.#isBehind ||= hasMore;
      for (const row of rows) {
        for (const [hash, body] of await this.#newPushes(row)) {
          await store.add(body);
          this.#observe(hash);
        }
        this.#cursor = row.id;
      }
      if (rows.length > 0) await writeFile(cursorFile, `${this.#cursor} ${this.#gapWall.read}\n`);
      this.#isBehind = hasMore;
      if (!hasMore) return;
    }
  }

  async #newPushes({ id, bytes }: LogRow): Promise<Map<string, Uint8Array>> {
    const found = new Map<string, Uint8Array>();
    if (bytes?.length === gapBytes) {
      this.#gapWall.read = Math.max(this.#gapWall.read, Buffer.from(bytes).readDoubleBE());
      return found;
    }
    try {
      for (const body of bytes ? await unpack(bytes) : []) {
        const hash = hashOf(body);
        if (!this.#seen.has(hash)) found.set(hash, asResent(body));
      }
    } catch (error) {
      this.#hasDamage = true;
      this.#ports.log.error("log row in the database is corrupt", { row: id, error });
    }
    return found;
  }

  #observe(hash: string): void {
    this.#seen.add(hash);
    dropOldest(this.#seen, seenMax);
  }

  #forget(push: Push): void {
    if (this.#pushes.delete(push)) this.#bytes -= push.body.length;
  }

  /** The next round tries again. */
  #tried(warning: string, work: Promise<void>): Promise<void> {
    return work.catch((error: unknown) => this.#warn(warning, { error }));
  }

  /** Logs each warning at most once a minute. */
  #warn(text: string, fields = {}): void {
    if (this.#warned.has(text)) return;
    this.#warned.add(text);
    this.#ports.clock.after(60_000, () => this.#warned.delete(text));
    this.#ports.log.warn(text, fields);
  }
}

/** Stores the intact pieces of logs that are older than the database. */
export async function writePieces(
  table: LogTable,
  wall: number,
  pieces: Iterable<LogPiece>,
): Promise<void> {
  const row: LogPiece[] = [];
  const write = async () =>
    table.add(wall, await pack([{ body: encodePieces(row.splice(0), crc32) }]));
  let bytes = 0;
  for (const piece of pieces) {
    if (crc32(piece.bytes) !== piece.crc) continue;
    row.push(piece);
    bytes += pieceBytes(piece);
    if (bytes < rowBytes) continue;
    await write();
    bytes = 0;
  }
  if (row.length > 0) await write();
}

function hashOf(body: Uint8Array): string {
  return createHash("sha256").update(body).digest("base64");
}

function inRows(pushes: readonly Push[]): Push[][] {
  const rows: Push[][] = [];
  let bytes = Infinity;
  for (const push of pushes) {
    bytes += push.body.length;
    if (bytes <= rowBytes) rows.at(-1)?.push(push);
    else {
      rows.push([push]);
      bytes = push.body.length;
    }
  }
  return rows;
}

/** A row is gzipped. In it, each push follows its length in four bytes. */
function pack(pushes: readonly Pick<Push, "body">[]): Promise<Uint8Array> {
  const parts = pushes.flatMap(({ body }) => {
    const length = Buffer.alloc(4);
    length.writeUInt32BE(body.length);
    return [length, body];
  });
  return promisify(gzip)(Buffer.concat(parts));
}

async function unpack(row: Uint8Array): Promise<Uint8Array[]> {
  const all = await promisify(gunzip)(row, { maxOutputLength: 4 * rowBytes });
  const bodies: Uint8Array[] = [];
  for (let at = 0, end; at < all.length; at = end) {
    end = at + 4 + all.readUInt32BE(at);
    bodies.push(all.subarray(at + 4, end));
  }
  return bodies;
}

/**
 * Marks pieces as resent, so that the segments skip stored bytes. Bundled pieces skip that search, because reads
 * deduplicate them.
 */
function asResent(body: Uint8Array): Uint8Array {
  const pieces = decodePieces(body, crc32).map((piece) =>
    isBundled(piece) ? piece : { ...piece, flags: piece.flags | pieceFlags.again },
  );
  return encodePieces(pieces, crc32);
}

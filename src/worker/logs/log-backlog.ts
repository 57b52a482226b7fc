// Tracks the output in logs' own files that has not been pushed to the masters yet (docs/internals/logs.md).
//
// - Memory is bounded. Above `logShipBytesMax`, only positions are kept and the bytes are reread from disk.
//   Above `logShipAttemptsMax`, only job ids are kept and their folders are scanned later.
// - Request bodies take pieces from the logs round-robin, so a noisy task cannot delay the others.

import { open, readdir } from "node:fs/promises";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { limits } from "../../protocol/limits.ts";
import type { LogContext } from "../../protocol/log-push.ts";
import {
  cutRecords,
  encodePiece,
  logStart,
  pieceBytes,
  pieceBytesMax,
  pieceFlags,
  contextFlags,
  recordBytesMax,
} from "../../protocol/log-push.ts";
import { logHeadBytes } from "../../protocol/log-record.ts";
import type { LogSink } from "./attempt-logs.ts";
import { type AttemptAddress, keyOf, logFile } from "./log-address.ts";
import { partsFolder, partsSuffix, readParts, statLog } from "./log-parts.ts";

interface Waiting {
  readonly address: AttemptAddress;
  /** Pushed up to here, written up to `size`. */
  from: number;
  size: number;
  /** The parser state at position `from`. */
  context: LogContext;
  /** All bytes from `from` to `size`, or undefined if they must be read from disk. */
  chunks: Uint8Array[] | undefined;
  ended: boolean;
  /** A rolling log has dropped the output before `from`, and that was never pushed. */
  isAfterGap?: boolean;
  readonly again: boolean;
  readonly since: number;
}

export interface LogBacklogOptions {
  readonly folder: string;
  readonly wall: () => number;
  /** Called when there is output to push. */
  readonly onWaiting: () => void;
  /** Whether the log may still grow. */
  readonly isOpen: (address: AttemptAddress) => boolean;
}

/** A request body. Call `done` after pushing it to advance the logs it contains. */
export interface PushBody {
  readonly bytes: Uint8Array;
  readonly done: () => void;
}

export interface FilesBody extends PushBody {
  /** The body includes a log that a scan has found, and that is therefore pushed from its beginning. */
  readonly hasAgain: boolean;
}

const scanFilesMax = 500;
const filePattern = /^(\d{1,10})\.(\d{1,10})\.(?:log|parts)$/;

export class LogBacklog implements LogSink {
  readonly #o: LogBacklogOptions;
  readonly #waiting = new Map<string, Waiting>();
  /** The positions of open logs that are fully pushed. */
  readonly #contexts = new Map<string, { readonly from: number; readonly context: LogContext }>();
  /** Jobs whose folders must be scanned for files written after the given wall time. */
  readonly #jobs = new Map<string, number>();
  #scan: { readonly job: string; readonly after: number; names: string[] } | undefined;
  #bytes = 0;

  constructor(options: LogBacklogOptions) {
    this.#o = options;
  }

  get empty(): boolean {
    return this.#waiting.size === 0 && this.#jobs.size === 0 && this.#scan === undefined;
  }

  /** All output written before this wall time has been pushed. */
  get pushedBefore(): number {
    if (this.#jobs.size > 0 || this.#scan) return 0;
    const [oldest] = this.#waiting.values();
    return oldest?.since ?? this.#o.wall();
  }

  written(address: AttemptAddress, from: number, bytes: Uint8Array, context: LogContext): void {
    const key = keyOf(address);
    let log = this.#waiting.get(key);
    if (!log) {
      if (this.#waiting.size >= limits.logShipAttemptsMax) return this.#leaveToDisk(address);
      const known = this.#contexts.get(key);
      this.#contexts.delete(key);
      // Earlier bytes are pushed from a segment, or a scan will find them.
      log = this.#add(address, known?.from ?? from, known?.context ?? context, false);
      log.chunks = [];
    }
    log.size = from + bytes.length;
    if (log.chunks && this.#bytes + bytes.length <= limits.logShipBytesMax) {
      log.chunks.push(bytes);
      this.#bytes += bytes.length;
    } else this.#drop(log);
    this.#o.onWaiting();
  }

  ended(address: AttemptAddress): void {
    const key = keyOf(address);
    const log = this.#waiting.get(key);
    if (log) {
      log.ended = true;
      return;
    }
    const known = this.#contexts.get(key);
    if (!known) return;
    this.#contexts.delete(key);
    const last = this.#add(address, known.from, known.context, false);
    last.ended = true;
    last.chunks = [];
    this.#o.onWaiting();
  }

  /** Queues a scan for files that a predecessor wrote after this wall time. */
  async scanSince(after: number): Promise<void> {
    for (const job of await readdir(this.#o.folder).catch(() => [])) this.#jobs.set(job, after);
    if (this.#jobs.size > 0) this.#o.onWaiting();
  }

  /** Undefined when there is nothing to push now. */
  async next(bytesMax: number = limits.logPushBytesMax): Promise<FilesBody | undefined> {
    if (this.#waiting.size === 0) await this.#continueScan();
    const pieces: Uint8Array[] = [];
    const done: (() => void)[] = [];
    let room = bytesMax;
    let hasAgain = false;
    // With only a few logs, each gets a larger share so that the body is full.
    const share = Math.max(pieceBytesMax, Math.floor(room / this.#waiting.size) - 128);
    for (const [key, log] of [...firsts(this.#waiting)]) {
      const head = pieceBytes({ job: log.address.job, bytes: new Uint8Array(0) });
      if (room < head + recordBytesMax + logHeadBytes) break;
      const cut = await this.#cut(log, Math.min(share, room - head));
      if (!cut) {
        this.#forget(key, log);
        continue;
      }
      pieces.push(cut.piece);
      done.push(() => this.#pushed(key, log, cut.to, cut.context, cut.ends));
      room -= cut.piece.length;
      hasAgain ||= log.again;
    }
    if (pieces.length === 0) return undefined;
    return { bytes: Buffer.concat(pieces), done: () => done.forEach((fire) => fire()), hasAgain };
  }

  async #cut(log: Waiting, room: number) {
    const bytes = await this.#bytesOf(log, room);
    const { length, at, after } = cutRecords(bytes, room, log.context);
    const to = log.from + length;
    // A torn record at the end of a closed log is unreadable, so the log ends before it.
    const ends = log.ended && (to >= log.size || length === 0);
    if (length === 0 && !ends) return undefined;
    const flags =
      contextFlags(log.context) |
      (ends ? pieceFlags.ends : 0) |
      (log.again ? pieceFlags.again : 0) |
      (log.address.rolls ? pieceFlags.rolls : 0) |
      (log.isAfterGap ? pieceFlags.afterGap : 0);
    const { address, from } = log;
    const piece = encodePiece(
      { ...address, flags, from, at, bytes: bytes.subarray(0, length) },
      crc32,
    );
    return { piece, to, context: after, ends };
  }

  async #bytesOf(log: Waiting, room: number): Promise<Uint8Array> {
    if (log.chunks) {
      const some: Uint8Array[] = [];
      let length = 0;
      for (const chunk of log.chunks) {
        if (length >= room) break;
        some.push(chunk);
        length += chunk.length;
      }
      const [only] = some;
      return some.length === 1 && only ? only : Buffer.concat(some);
    }
    const file = logFile(this.#o.folder, log.address);
    try {
      if (log.address.rolls) return await this.#readRolling(log, partsFolder(file), room);
      await using handle = await open(file, "r");
      const buffer = Buffer.alloc(Math.min(room, log.size - log.from));
      const { bytesRead } = await handle.read(buffer, 0, buffer.length, log.from);
      return buffer.subarray(0, bytesRead);
    } catch {
      // Retention has removed the file, so nothing is left to push.
      return new Uint8Array(0);
    }
  }

  async #readRolling(log: Waiting, folder: string, room: number): Promise<Uint8Array> {
    const { offset = log.from, bytes = new Uint8Array(0) } =
      (await readParts(folder, log.from, room)) ?? {};
    if (offset > log.from)
      Object.assign(log, { from: offset, context: logStart, isAfterGap: true });
    return bytes.subarray(0, Math.max(0, log.size - offset));
  }

  #pushed(key: string, log: Waiting, to: number, context: LogContext, ends: boolean): void {
    if (log.chunks) {
      let bytes = to - log.from;
      while (bytes > 0) {
        const [chunk] = log.chunks;
        if (!chunk) break;
        const taken = Math.min(bytes, chunk.length);
        if (taken === chunk.length) log.chunks.shift();
        else log.chunks[0] = chunk.subarray(taken);
        this.#bytes -= taken;
        bytes -= taken;
      }
    }
    log.from = to;
    log.context = context;
    log.isAfterGap = false;
    this.#waiting.delete(key);
    if (ends) return this.#drop(log);
    // Move the log to the back of the queue.
    if (log.from < log.size || log.ended) this.#waiting.set(key, log);
    else this.#rest(key, log);
  }

  /** Remembers the position of a fully pushed log that may still grow. */
  #rest(key: string, { address, from, context }: Waiting): void {
    if (!this.#o.isOpen(address)) return;
    this.#contexts.set(key, { from, context });
  }

  #forget(key: string, log: Waiting): void {
    this.#waiting.delete(key);
    this.#drop(log);
  }

  #drop(log: Waiting): void {
    for (const chunk of log.chunks ?? []) this.#bytes -= chunk.length;
    log.chunks = undefined;
  }

  #leaveToDisk({ job }: AttemptAddress): void {
    const slack = 60_000;
    if (!this.#jobs.has(job)) this.#jobs.set(job, this.#o.wall() - slack);
  }

  #add(address: AttemptAddress, from: number, context: LogContext, again: boolean): Waiting {
    const since = this.#o.wall();
    const log = {
      address,
      from,
      context,
      again,
      since,
      size: from,
      chunks: undefined,
      ended: false,
    };
    this.#waiting.set(keyOf(address), log);
    return log;
  }

  /** Continues the scan, a few files at a time. */
  async #continueScan(): Promise<void> {
    while (this.#waiting.size === 0) {
      if (!this.#scan) {
        const [first] = this.#jobs;
        if (!first) return;
        const [job, after] = first;
        this.#jobs.delete(job);
        const names = await readdir(join(this.#o.folder, job)).catch(() => []);
        this.#scan = { job, after, names };
      }
      const { job, after, names } = this.#scan;
      for (const name of names.splice(0, scanFilesMax)) await this.#found(job, name, after);
      if (names.length === 0) this.#scan = undefined;
    }
  }

  async #found(job: string, name: string, after: number): Promise<void> {
    const [, task, attempt] = filePattern.exec(name) ?? [];
    if (task === undefined || attempt === undefined) return;
    const rolls = name.endsWith(partsSuffix) && ({ rolls: true } as const);
    const address = { job, task: Number(task), attempt: Number(attempt), ...rolls };
    const file = await statLog(join(this.#o.folder, job, name));
    if (!file || file.mtimeMs < after) return;
    // The attempt has printed more since. Scan again after that output is pushed.
    if (this.#waiting.has(keyOf(address))) return void this.#jobs.set(job, after);
    const log = this.#add(address, 0, logStart, true);
    log.size = file.size;
    log.ended = !this.#o.isOpen(address);
    this.#contexts.delete(keyOf(address));
  }
}

/** Yields only as many logs as could fit in one body. */
function* firsts(waiting: ReadonlyMap<string, Waiting>): Generator<[string, Waiting]> {
  let left = Math.ceil(limits.logPushBytesMax / 64);
  for (const entry of waiting) {
    if (left-- === 0) return;
    yield entry;
  }
}

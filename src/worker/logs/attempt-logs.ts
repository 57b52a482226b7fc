// Writes the output of attempts to the worker's disk (docs/internals/logs.md).
//
// - Every log starts as a short log. Short logs are written together to shared segments, and stay in memory while their
//   attempts run. A log that grows too large moves to its own file, including its earlier output.
// - Writes are batched. Output that arrives during one write goes into the next.
// - Pending output is bounded. Above the limit (`behind`), the worker stops reading from slots.
// - Only output that is on disk is read, or pushed to masters.
// - A log has only complete records. A partial write is rolled back, and a line notes the missing output.

import { appendFile, type FileHandle } from "node:fs/promises";
import { basename, join } from "node:path";
import { systemClock, type Clock } from "../../lib/clock.ts";
import type { Log } from "../../lib/log.ts";
import type { JobId, TaskNumber } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { cutRecords, type LogContext, pieceFlags, contextFlags } from "../../protocol/log-push.ts";
import { logStart } from "../../protocol/log-push.ts";
import { encodeLogTime, type LogEntry, type LogRecord } from "../../protocol/log-record.ts";
import { AttemptLog } from "./attempt-log.ts";
import { type AttemptAddress, isAddress, keyOf } from "./log-address.ts";
import { OwnFile } from "./own-file.ts";
import { segmentsFolder, SharedSegments } from "./shared-segments.ts";

const mib = 1_024 * 1_024;
const fileWritesMax = 8;
const pendingBytesMax = 8 * mib;
/** Writes of short logs are batched for this long, unless there is a reader. A quick attempt has ended by then. */
const gatherMs = 10;
/** When the short logs of running attempts take this much memory, those that print more get files. */
const shortMemoryBytesMax = 32 * mib;
/** Each of the two generations of ended logs in memory holds this much. */
const recentBytesMax = mib;
/** What a log takes in memory beside its output. */
const logObjectBytes = 400;

/** Receives the output of logs that have files of their own, after it is written. */
export interface LogSink {
  /** Complete records were written at position `from`. `context` is the state of the log there, if that is known. */
  written(address: AttemptAddress, from: number, bytes: Uint8Array, context: LogContext): void;
  /** The log is complete. */
  ended(address: AttemptAddress): void;
}

export interface AttemptLogsOptions {
  readonly dataDir: string;
  readonly clock?: Pick<Clock, "wall">;
  readonly log: Log;
  readonly bytesMax?: number;
  readonly shortBytesMax?: number;
  readonly segmentBytes?: number;
  /** Appends to a file, creating it but not its folder. A full disk may take some bytes before rejecting. */
  readonly append?: (file: string | FileHandle, bytes: Uint8Array) => Promise<void>;
}

export class AttemptLogs {
  readonly folder: string;
  readonly segments: SharedSegments;
  /** Called with the size of each write. */
  onGrown: (bytes: number) => void = () => {};
  readonly #o: Required<Omit<AttemptLogsOptions, "segmentBytes">>;
  readonly #open = new Map<string, AttemptLog>();
  /** Logs are mostly read just after their end. And an attempt whose slot died may continue in another. */
  #recent = {
    newer: new Map<string, AttemptLog>(),
    older: new Map<string, AttemptLog>(),
    bytes: 0,
  };
  #dirtyShort = new Set<AttemptLog>();
  readonly #dirtyFiles = new Set<AttemptLog>();
  readonly #listeners = new Map<string, Set<() => void>>();
  #gathering: NodeJS.Timeout | undefined;
  #isWritingShort = false;
  #fileWrites = 0;
  #pendingBytes = 0;
  #shortBytes = 0;
  #onCaughtUp: (() => void)[] = [];
  #onIdle: (() => void)[] = [];
  #failed = false;
  #sink: LogSink | undefined;

  constructor(options: AttemptLogsOptions) {
    const { logBytesMax: bytesMax, logShortBytesMax: shortBytesMax } = limits;
    this.#o = { clock: systemClock, append: appendFile, bytesMax, shortBytesMax, ...options };
    this.folder = join(options.dataDir, "logs");
    this.segments = new SharedSegments({ ...this.#o, folder: this.folder });
  }

  // ── for slots ──────────────────────────────────────────────────────────────────────────

  /** Appends to an attempt's log and returns how many bytes were kept. */
  append(job: JobId, task: TaskNumber, attempt: number, record: LogRecord): number {
    return this.appendTo({ job, task, attempt }, record);
  }

  appendTo(address: AttemptAddress, record: LogEntry): number {
    return this.print(this.of(address), record);
  }

  /** An ended log is soon evicted from memory, so a caller that may write to it much later must keep this object. */
  of(address: AttemptAddress): AttemptLog {
    const key = keyOf(address);
    const known = this.#known(key);
    if (known) return known;
    const log = new AttemptLog(address, key);
    if (!isAddress(address)) log.disable();
    return log;
  }

  print(log: AttemptLog, record: LogEntry): number {
    if (!log.takes(record)) return 0;
    if (!log.isOpen) this.#begin(log);
    const before = log.pendingBytes;
    const kept = log.add(record, this.#o.clock.wall(), this.#o.bytesMax);
    this.#pendingBytes += log.pendingBytes - before;
    if (!log.file && !this.#staysShort(log)) {
      log.file = new OwnFile(this.folder, log.address);
      this.#dirtyShort.delete(log);
    }
    this.#writeSoon(log);
    return kept;
  }

  /** Marks a log as complete. This is cheap if the attempt printed nothing and has no followers. */
  ended(job: JobId, task: TaskNumber, attempt: number): void {
    if (this.#open.size === 0 && this.#listeners.size === 0) return;
    const key = keyOf({ job, task, attempt });
    const log = this.#open.get(key);
    if (log) {
      log.hasEnded = true;
      // The masters learn of a short log's end from its last piece.
      if (log.file) this.#settle(log);
      else this.#writeSoon(log);
    }
    this.#notify(key);
  }

  /** Whether too much output is waiting to be written. */
  get behind(): boolean {
    return this.#pendingBytes > pendingBytesMax;
  }

  onceCaughtUp(go: () => void): void {
    this.#onCaughtUp.push(go);
  }

  // ── for readers, the shipper and retention ─────────────────────────────────────────────

  /** Sends all further output in files to `sink`. */
  writeTo(sink: LogSink): void {
    this.#sink = sink;
  }

  /** Whether the log may still be written to. */
  isOpen(address: AttemptAddress): boolean {
    return this.#open.has(keyOf(address));
  }

  hasUnwritten(address: AttemptAddress): boolean {
    const log = this.#open.get(keyOf(address));
    return log !== undefined && (log.isWriting || log.pendingBytes > 0);
  }

  /** The written content of a short log that is open or has just ended. */
  inMemory(address: AttemptAddress): Uint8Array | undefined {
    const short = this.#known(keyOf(address))?.short;
    return short === undefined ? undefined : Buffer.from(short, "latin1");
  }

  /** The position up to which a rolling log is on disk, if it is still being written. */
  rollingEnd(address: AttemptAddress): number | undefined {
    const log = this.#open.get(keyOf(address));
    return log?.address.rolls && log.written;
  }

  /** The names of the files that are being written, by folder. */
  filesInUse(): Map<string, Set<string>> {
    const folders = new Map<string, Set<string>>();
    const { nameInUse } = this.segments;
    if (nameInUse !== undefined) folders.set(segmentsFolder, new Set([nameInUse]));
    for (const { address, file } of this.#open.values()) {
      if (!file) continue;
      const names = folders.get(address.job) ?? new Set();
      folders.set(address.job, names.add(basename(file.path)));
    }
    return folders;
  }

  /** Calls `wake` after each write and when the attempt ends. Returns a function that unsubscribes. */
  listen(address: AttemptAddress, wake: () => void): () => void {
    const key = keyOf(address);
    const listeners = this.#listeners.get(key) ?? new Set();
    this.#listeners.set(key, listeners);
    listeners.add(wake);
    this.#write();
    return () => {
      listeners.delete(wake);
      if (listeners.size === 0) this.#listeners.delete(key);
    };
  }

  /** Resolves when nothing is left to write. */
  flushed(): Promise<void> {
    if (this.#isIdle) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onIdle.push(resolve);
      this.#write();
    });
  }

  async close(): Promise<void> {
    await this.flushed();
    await this.segments.close();
  }

  // ── writing ────────────────────────────────────────────────────────────────────────────

  #known(key: string): AttemptLog | undefined {
    return this.#open.get(key) ?? this.#recent.newer.get(key) ?? this.#recent.older.get(key);
  }

  #begin(log: AttemptLog): void {
    log.isOpen = true;
    log.hasEnded = log.hasRetried = false;
    this.#open.set(log.key, log);
    this.#shortBytes += log.short?.length ?? 0;
  }

  #staysShort({ short, written, pendingBytes }: AttemptLog): boolean {
    if (short === undefined || written + pendingBytes > this.#o.shortBytesMax) return false;
    return written === 0 || this.#shortBytes < shortMemoryBytesMax;
  }

  get #isIdle(): boolean {
    const dirty = this.#dirtyShort.size + this.#dirtyFiles.size;
    return dirty === 0 && this.#fileWrites === 0 && !this.#isWritingShort;
  }

  #writeSoon(log: AttemptLog): void {
    (log.file ? this.#dirtyFiles : this.#dirtyShort).add(log);
    this.#write();
  }

  /** Starts the writes that are due. They never reject: a log that cannot be written must not fail the work. */
  #write(): void {
    for (const log of this.#dirtyFiles) {
      if (this.#fileWrites >= fileWritesMax) break;
      if (log.isWriting || !log.file) continue;
      this.#dirtyFiles.delete(log);
      void this.#writeFile(log, log.file);
    }
    if (this.#isWritingShort || this.#dirtyShort.size === 0) return;
    if (this.#listeners.size > 0 || this.#onIdle.length > 0) void this.#writeShort();
    else this.#gathering ??= setTimeout(() => void this.#writeShort(), gatherMs);
  }

  async #writeShort(): Promise<void> {
    clearTimeout(this.#gathering);
    this.#gathering = undefined;
    if (this.#dirtyShort.size === 0) return;
    let waited = 0;
    const pieces = [...this.#dirtyShort].map((log) => {
      waited += log.pendingBytes;
      log.isWriting = true;
      return nextPiece(log);
    });
    this.#dirtyShort = new Set();
    this.#isWritingShort = true;
    const isWritten = await this.#tried(this.segments.append(pieces), this.folder);
    this.#isWritingShort = false;
    for (const { log, bytes, after } of pieces) {
      if (isWritten) {
        log.short += bytes.toString("latin1");
        log.context = after;
        log.written += bytes.length;
        this.#shortBytes += bytes.length;
      }
      this.#wrote(log, isWritten || bytes.length === 0);
    }
    this.#proceed(waited);
  }

  async #writeFile(log: AttemptLog, file: OwnFile): Promise<void> {
    const waited = log.pendingBytes;
    log.isWriting = true;
    this.#fileWrites++;
    const isWritten = await this.#tried(this.#appendToFile(log, file), file.path);
    this.#fileWrites--;
    this.#wrote(log, isWritten);
    this.#proceed(waited);
  }

  async #appendToFile(log: AttemptLog, file: OwnFile): Promise<number> {
    const { short, pendingAt } = log;
    let bytes = log.take();
    // A reader may begin at a new part, and needs a time for the first lines.
    if (await file.roll(this.#o.bytesMax)) bytes = Buffer.concat([encodeLogTime(pendingAt), bytes]);
    const all = short ? Buffer.concat([Buffer.from(short, "latin1"), bytes]) : bytes;
    await file.append(all, this.#o.append);
    this.#sink?.written(log.address, log.written, bytes, log.context);
    this.#shortBytes -= short?.length ?? 0;
    log.short = undefined;
    log.context = logStart;
    log.written += bytes.length;
    return all.length;
  }

  /** Returns whether the write succeeded. */
  async #tried(write: Promise<number>, file: string): Promise<boolean> {
    try {
      this.onGrown(await write);
      this.#failed = false;
    } catch (error) {
      const text = "failed to write task output, which is being dropped; check the disk";
      if (!this.#failed) this.#o.log.error(text, { file, error });
      this.#failed = true;
    }
    return !this.#failed;
  }

  #wrote(log: AttemptLog, isWhole: boolean): void {
    log.isWriting = false;
    log.hasLost = !isWhole;
    this.#settle(log);
    if (this.#listeners.size > 0) this.#notify(log.key);
  }

  #proceed(waited: number): void {
    this.#pendingBytes -= waited;
    this.#write();
    if (!this.behind) for (const go of this.#onCaughtUp.splice(0)) go();
    if (this.#isIdle) for (const go of this.#onIdle.splice(0)) go();
  }

  #settle(log: AttemptLog): void {
    const dirty = log.file ? this.#dirtyFiles : this.#dirtyShort;
    if (!log.hasEnded || log.isWriting || dirty.has(log)) return;
    if (log.hasLost && !log.hasRetried) {
      // The disk may now have room for the note about missing output.
      log.hasRetried = true;
      return this.#writeSoon(log);
    }
    log.isOpen = false;
    this.#open.delete(log.key);
    this.#shortBytes -= log.short?.length ?? 0;
    this.#remember(log);
    if (log.file) this.#sink?.ended(log.address);
  }

  #remember(log: AttemptLog): void {
    const { newer, bytes } = this.#recent;
    if (bytes > recentBytesMax) this.#recent = { newer: new Map(), older: newer, bytes: 0 };
    this.#recent.newer.set(log.key, log);
    this.#recent.bytes += logObjectBytes + (log.short?.length ?? 0);
  }

  #notify(key: string): void {
    for (const wake of this.#listeners.get(key) ?? []) wake();
  }
}

/** Takes the pending records of a short log. `after` is the context that follows them. */
function nextPiece(log: AttemptLog) {
  const { job, task, attempt } = log.address;
  const bytes = log.take();
  const { at, after } = cutRecords(bytes, bytes.length, log.context);
  const flags = contextFlags(log.context) | (log.hasEnded ? pieceFlags.ends : 0);
  return { flags, job, task, attempt, from: log.written, at, bytes, log, after };
}

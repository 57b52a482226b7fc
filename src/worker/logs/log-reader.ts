// Reads an attempt's log from a position, and optionally follows it until the attempt ends.

import type { FileHandle } from "node:fs/promises";
import type { JobId, TaskNumber } from "../../protocol/ids.ts";
import { encodeLogRecord, LogRecordReader } from "../../protocol/log-record.ts";
import type { AttemptLogs } from "./attempt-logs.ts";
import { isAddress, logFile } from "./log-address.ts";
import { partsFolder, readParts } from "./log-parts.ts";
import { openIfThere } from "./read-range.ts";

const chunkBytes = 128 * 1_024;
/** Followers also poll, because they are not notified when an attempt is returned unstarted. */
const pollAgainMs = 1_000;

export interface LogQuery {
  readonly job: JobId;
  readonly task: TaskNumber;
  readonly attempt: number;
  readonly stream: "stdout" | "stderr" | "both";
  /** A position: 0, or the `next` of a part of the same stream. */
  readonly from: number;
  readonly follow: boolean;
}

export interface LogFilePart {
  /** Above the `next` of the part before, if a rolling log has dropped the output in between. */
  readonly offset: number;
  /** The position to resume from. */
  readonly next: number;
  readonly bytes: Uint8Array;
  /** The bytes are complete records, and a reader must be able to resume after them, so they must not be split. */
  readonly isWhole?: true;
  /** The last part. */
  readonly end: boolean;
  /** Why there is no (more) log. */
  readonly problem?: string;
}

export interface LogReaderOptions {
  readonly logs: AttemptLogs;
  /** Whether a slot has this attempt, started or not. */
  readonly isHeld: (job: JobId, task: TaskNumber, attempt: number) => boolean;
}

/** Streams a log to `onPart` in order, awaiting each call. Returns a cancel function. */
export function readLog(
  query: LogQuery,
  onPart: (part: LogFilePart) => void | Promise<void>,
  options: LogReaderOptions,
): () => void {
  const run = new LogRead(query, onPart, options);
  void run.run();
  return () => run.stop();
}

class LogRead {
  readonly #query: LogQuery;
  readonly #onPart: (part: LogFilePart) => void | Promise<void>;
  readonly #options: LogReaderOptions;
  #records: LogRecordReader;
  /** The file has been read up to here and delivered up to `#told`. */
  #position: number;
  #told: number;
  #handle: FileHandle | undefined;
  #rolls = false;
  /** The written content of a short log, as of the last check. */
  #short: Uint8Array | undefined;
  /** Whether the attempt was live when the segments were last searched. */
  #searchedLive: boolean | undefined;
  #stopped = false;
  #wake: (() => void) | undefined;
  /** The log has changed since the last read. */
  #moved = false;

  constructor(
    query: LogQuery,
    onPart: (part: LogFilePart) => void | Promise<void>,
    options: LogReaderOptions,
  ) {
    this.#query = query;
    this.#onPart = onPart;
    this.#options = options;
    this.#position = this.#told = query.from;
    this.#records = new LogRecordReader(query.from);
  }

  stop(): void {
    this.#stopped = true;
    this.#wake?.();
  }

  async run(): Promise<void> {
    const forget = this.#options.logs.listen(this.#query, () => {
      this.#moved = true;
      this.#wake?.();
    });
    try {
      await this.#readAll();
    } catch (error) {
      await this.#report([], `the log could not be read: ${(error as Error).message}`);
    } finally {
      forget();
      await this.#handle?.close();
    }
  }

  async #readAll(): Promise<void> {
    const { job, task, attempt, follow } = this.#query;
    const { logs, isHeld } = this.#options;
    // A replica may never stop printing, so a reader that does not follow it stops at the present end.
    const until = follow ? undefined : logs.rollingEnd(this.#query);
    while (!this.#stopped) {
      if (until !== undefined && this.#position >= until) return this.#finish(true);
      // Check before reading. If the attempt has ended by now, the read sees all its output.
      const live = isHeld(job, task, attempt) || logs.isOpen(this.#query);
      this.#moved = false;
      const expects = follow ? live : until === undefined && logs.hasUnwritten(this.#query);
      const bytes = await this.#read(live);
      if (bytes.length > 0) {
        await this.#hand(bytes);
        continue;
      }
      if (!expects) return this.#finish(live);
      await this.#wait();
    }
  }

  #finish(live: boolean): void | Promise<void> {
    if (this.#handle || this.#rolls || this.#short?.length || live)
      return this.#report([], undefined);
    return this.#report(
      [],
      "no output is available: the attempt printed nothing, its log was removed " +
        "(logs are kept 7 days and up to 1 GiB), or it was lost in a power failure",
    );
  }

  /** A short log may move to a file of its own between two reads. Its positions stay the same. */
  async #read(live: boolean): Promise<Uint8Array> {
    const { logs } = this.#options;
    if (!isAddress(this.#query)) return new Uint8Array(0);
    const inMemory = logs.inMemory(this.#query);
    if (inMemory) return this.#readShort(inMemory);
    const file = logFile(logs.folder, this.#query);
    this.#handle ??= await openIfThere(file);
    if (this.#handle) return this.#readFile(this.#handle);
    return (
      (await this.#readRolling(partsFolder(file))) ?? this.#readShort(await this.#search(live))
    );
  }

  #readShort(whole: Uint8Array | undefined): Uint8Array {
    this.#short = whole;
    const bytes = whole?.subarray(this.#position) ?? new Uint8Array(0);
    this.#position += bytes.length;
    return bytes;
  }

  /**
   * A follower of a silent attempt searches the segments only at the start and when the attempt ends. Any output in
   * between is found in memory.
   */
  async #search(live: boolean): Promise<Uint8Array | undefined> {
    if (this.#searchedLive === live) return this.#short;
    this.#searchedLive = live;
    return (await this.#options.logs.segments.read(this.#query)) ?? this.#short;
  }

  async #readFile(handle: FileHandle): Promise<Uint8Array> {
    const buffer = new Uint8Array(chunkBytes);
    const { bytesRead } = await handle.read(buffer, 0, chunkBytes, this.#position);
    this.#position += bytesRead;
    return buffer.subarray(0, bytesRead);
  }

  async #readRolling(folder: string): Promise<Uint8Array | undefined> {
    const found = await readParts(folder, this.#position, chunkBytes);
    if (!found) return undefined;
    const { offset, bytes } = found;
    this.#rolls = true;
    this.#told = offset;
    this.#records = new LogRecordReader(offset);
    this.#position = offset + bytes.length;
    return bytes;
  }

  async #hand(bytes: Uint8Array): Promise<void> {
    const { stream } = this.#query;
    const offset = this.#told;
    if (stream === "both") {
      this.#told = this.#position;
      const whole = this.#rolls && ({ isWhole: true } as const);
      await this.#onPart({ offset, next: this.#told, bytes, end: false, ...whole });
      return;
    }
    const records = this.#records.push(bytes);
    this.#told = this.#records.position;
    const wanted = records.filter((record) => record.stream === stream);
    if (wanted.length === 0) return;
    const kept = Buffer.concat(wanted.map((record) => encodeLogRecord(stream, record.bytes)));
    await this.#onPart({ offset, next: this.#told, bytes: kept, end: false });
  }

  async #report(bytes: readonly number[], problem: string | undefined): Promise<void> {
    if (this.#stopped) return;
    await this.#onPart({
      offset: this.#told,
      next: this.#told,
      bytes: Uint8Array.from(bytes),
      end: true,
      ...(problem === undefined ? {} : { problem }),
    });
  }

  #wait(): Promise<void> {
    if (this.#moved || this.#stopped) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(() => this.#wake?.(), pollAgainMs);
      timer.unref();
      this.#wake = () => {
        clearTimeout(timer);
        this.#wake = undefined;
        resolve();
      };
    });
  }
}

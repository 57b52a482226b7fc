// Writes task output to <dataDir>/logs/<job>/<task>.<attempt>.log as records (protocol/log-record.ts). A file
// exists only if the attempt printed something.
//
// - Writes are batched. Output that arrives during one write goes into the next.
// - At the size limit, a final record states that the log was truncated. A rolling log drops its oldest
//   output instead (log-parts.ts).
// - Pending output is bounded. Above the limit (`behind`), the worker stops reading from slots.
// - Only output that is on disk is passed on to be pushed to masters (docs/internals/logs.md).
// - A log has only complete records. A partial write is rolled back, and a line notes the missing output.

import { statSync } from "node:fs";
import { appendFile, mkdir, rm, truncate } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { systemClock, type Clock } from "../../lib/clock.ts";
import type { Log } from "../../lib/log.ts";
import { jobIdPattern, type JobId, type TaskNumber } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { recordBytesMax, rollSteps } from "../../protocol/log-push.ts";
import { encodeLogRecord, encodeLogTime, type LogRecord } from "../../protocol/log-record.ts";
import { partsFolder } from "./log-parts.ts";

const writesMax = 8;
const pendingBytesMax = 8 * 1_024 * 1_024;

/** The resolution of timestamps in a log. */
const markMs = 50;

/** Identifies an attempt's log. */
export interface AttemptAddress {
  readonly job: JobId;
  readonly task: TaskNumber;
  readonly attempt: number;
  /** The log keeps only its newest output. */
  readonly rolls?: true;
}

/** Receives output after it is written to disk. */
export interface LogSink {
  /** Complete records were written at position `from`. */
  written(address: AttemptAddress, from: number, bytes: Uint8Array): void;
  /** A nonempty log is complete. */
  ended(address: AttemptAddress): void;
}

export interface AttemptLogsOptions {
  readonly dataDir: string;
  readonly clock?: Pick<Clock, "wall">;
  readonly log: Log;
  readonly bytesMax?: number;
  /** Appends to a file, creating it but not its folder. A full disk may take some bytes before rejecting. */
  readonly append?: (file: string, bytes: Uint8Array) => Promise<void>;
}

/** A log that is being written. */
interface OpenLog {
  readonly address: AttemptAddress;
  readonly key: string;
  /** The file, or the folder of a rolling log. */
  readonly file: string;
  /** The positions at which the parts of a rolling log begin. */
  readonly starts: number[];
  pending: Uint8Array[];
  writing: boolean;
  /** Position of the end of the file. */
  written: number;
  markedAt: number;
  /** The time mark that is in force where `pending` begins. */
  pendingAt: number;
  bytes: number;
  cut: boolean;
  /** The last write failed: its output is lost, and the log does not say so yet. */
  lost: boolean;
  ended: boolean;
  /** The final retry after the attempt ended has been made. */
  last: boolean;
}

export class AttemptLogs {
  readonly #options: AttemptLogsOptions;
  readonly #bytesMax: number;
  readonly #open = new Map<string, OpenLog>();
  readonly #dirty = new Set<OpenLog>();
  readonly #listeners = new Map<string, Set<() => void>>();
  #writes = 0;
  #pendingBytes = 0;
  #onCaughtUp: (() => void)[] = [];
  #onIdle: (() => void)[] = [];
  #failed = false;
  #sink: LogSink | undefined;

  constructor(options: AttemptLogsOptions) {
    this.#options = options;
    this.#bytesMax = options.bytesMax ?? limits.logBytesMax;
  }

  /** Sends all further output to `sink`. */
  tell(sink: LogSink): void {
    this.#sink = sink;
  }

  get folder(): string {
    return join(this.#options.dataDir, "logs");
  }

  file(job: JobId, task: TaskNumber, attempt: number): string | undefined {
    if (!jobIdPattern.test(job) || !Number.isInteger(task) || !Number.isInteger(attempt)) {
      return undefined;
    }
    return join(this.folder, job, `${task}.${attempt}.log`);
  }

  /** Appends to an attempt's log and returns how many bytes were kept. */
  append(job: JobId, task: TaskNumber, attempt: number, record: LogRecord): number {
    return this.appendTo({ job, task, attempt }, record);
  }

  /** Nothing may be appended to a rolling log after `ended`. */
  appendTo(address: AttemptAddress, record: LogRecord): number {
    const open = this.#opened(address);
    if (!open || open.cut) return 0;
    const room = address.rolls ? record.bytes.length : Math.max(0, this.#bytesMax - open.bytes);
    const kept = record.bytes.subarray(0, room);
    open.bytes += kept.length;
    if (kept.length > 0) this.#mark(open);
    for (let from = 0; from < kept.length; from += recordBytesMax) {
      const part = kept.subarray(from, from + recordBytesMax);
      this.#push(open, encodeLogRecord(record.stream, part));
    }
    if (kept.length < record.bytes.length) {
      open.cut = true;
      const text = `\n[skein] the output was cut here: an attempt's log holds ${this.#bytesMax} bytes\n`;
      this.#push(open, encodeLogRecord("stderr", Buffer.from(text)));
    }
    this.#dirty.add(open);
    this.#write();
    return kept.length;
  }

  /** Marks a log as complete. This is cheap if the attempt printed nothing and has no followers. */
  ended(job: JobId, task: TaskNumber, attempt: number): void {
    if (this.#open.size === 0 && this.#listeners.size === 0) return;
    const key = keyOf(job, task, attempt);
    const open = this.#open.get(key);
    if (open) {
      open.ended = true;
      this.#settle(open);
    }
    this.#notify(key);
  }

  /** Whether the log may still be written to. */
  isOpen(job: JobId, task: TaskNumber, attempt: number): boolean {
    return this.#open.has(keyOf(job, task, attempt));
  }

  /** The position up to which a rolling log is on disk, if it is still being written. */
  rollingEnd(job: JobId, task: TaskNumber, attempt: number): number | undefined {
    const open = this.#open.get(keyOf(job, task, attempt));
    return open?.address.rolls && open.written;
  }

  /** Jobs whose logs are being written, with the names of those files. */
  openJobs(): Map<JobId, Set<string>> {
    const jobs = new Map<JobId, Set<string>>();
    for (const { address, file } of this.#open.values()) {
      const names = jobs.get(address.job) ?? new Set();
      jobs.set(address.job, names.add(basename(file)));
    }
    return jobs;
  }

  /** Calls `wake` after each write and when the attempt ends. Returns a function that unsubscribes. */
  listen(job: JobId, task: TaskNumber, attempt: number, wake: () => void): () => void {
    const key = keyOf(job, task, attempt);
    const listeners = this.#listeners.get(key) ?? new Set();
    this.#listeners.set(key, listeners);
    listeners.add(wake);
    return () => {
      listeners.delete(wake);
      if (listeners.size === 0) this.#listeners.delete(key);
    };
  }

  /** Whether too much output is waiting to be written. */
  get behind(): boolean {
    return this.#pendingBytes > pendingBytesMax;
  }

  onceCaughtUp(go: () => void): void {
    this.#onCaughtUp.push(go);
  }

  /** Resolves when all that was printed so far is written. */
  flushed(): Promise<void> {
    if (this.#writes === 0 && this.#dirty.size === 0) return Promise.resolve();
    return new Promise((resolve) => this.#onIdle.push(resolve));
  }

  #opened(address: AttemptAddress): OpenLog | undefined {
    const { job, task, attempt } = address;
    const key = keyOf(job, task, attempt);
    const known = this.#open.get(key);
    if (known) return known;
    const file = this.file(job, task, attempt);
    if (file === undefined) return undefined;
    // The file already exists if a process prints after its attempt has ended.
    const bytes = statSync(file, { throwIfNoEntry: false })?.size ?? 0;
    const cut = bytes >= this.#bytesMax;
    const open: OpenLog = {
      address,
      key,
      file: address.rolls ? partsFolder(file) : file,
      starts: [0],
      pending: [],
      writing: false,
      written: bytes,
      markedAt: 0,
      pendingAt: 0,
      bytes,
      cut,
      lost: false,
      ended: false,
      last: false,
    };
    this.#open.set(key, open);
    return open;
  }

  #mark(open: OpenLog): void {
    const wall = (this.#options.clock ?? systemClock).wall();
    if (Math.abs(wall - open.markedAt) < markMs) return;
    open.markedAt = wall;
    this.#push(open, encodeLogTime(wall));
  }

  #push(open: OpenLog, bytes: Uint8Array): void {
    open.pending.push(bytes);
    this.#pendingBytes += bytes.length;
  }

  #write(): void {
    for (const open of this.#dirty) {
      if (this.#writes >= writesMax) return;
      if (open.writing) continue;
      this.#dirty.delete(open);
      void this.#writeOne(open);
    }
  }

  /** Never rejects: a log that cannot be written must not fail the work. */
  async #writeOne(open: OpenLog): Promise<void> {
    const { pending, pendingAt } = open;
    const waited = pending.reduce((sum, { length }) => sum + length, 0);
    open.pending = [];
    open.pendingAt = open.markedAt;
    open.writing = true;
    this.#writes++;
    try {
      // Truncate again, in case the rollback failed along with the write.
      if (open.lost) await rollBack(open);
      else if (open.address.rolls && (await this.#roll(open))) {
        // A reader may begin here, and needs a time for the first lines.
        pending.unshift(encodeLogTime(pendingAt));
      }
      const bytes = Buffer.concat(open.lost ? [lostNote(open.markedAt), ...pending] : pending);
      await this.#append(currentFile(open), bytes);
      this.#failed = false;
      open.lost = false;
      this.#sink?.written(open.address, open.written, bytes);
      open.written += bytes.length;
    } catch (error) {
      open.lost = true;
      await rollBack(open).catch(() => {});
      this.#sayFailed(open, error);
    }
    this.#writes--;
    open.writing = false;
    this.#pendingBytes -= waited;
    this.#settle(open);
    this.#notify(open.key);
    this.#write();
    if (!this.behind) for (const go of this.#onCaughtUp.splice(0)) go();
    if (this.#writes === 0 && this.#dirty.size === 0) {
      for (const go of this.#onIdle.splice(0)) go();
    }
  }

  /** Begins a new part if the current one is full, and removes the oldest. Returns whether it did. */
  async #roll({ file, starts, written }: OpenLog): Promise<boolean> {
    if (written - (starts.at(-1) ?? 0) < this.#bytesMax / rollSteps) return false;
    starts.push(written);
    while (written - (starts[1] ?? written) >= this.#bytesMax) {
      await rm(join(file, String(starts.shift())), { force: true });
    }
    return true;
  }

  async #append(file: string, bytes: Uint8Array): Promise<void> {
    const { append = appendFile } = this.#options;
    try {
      await append(file, bytes);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      await mkdir(dirname(file), { recursive: true });
      await append(file, bytes);
    }
  }

  #sayFailed({ file }: OpenLog, error: unknown): void {
    if (!this.#failed) {
      const text = "output of tasks cannot be written and is lost; look at the disk";
      this.#options.log.error(text, { file, error });
    }
    this.#failed = true;
  }

  #settle(open: OpenLog): void {
    if (!open.ended || open.writing || open.pending.length > 0) return;
    if (open.lost && !open.last) {
      // The disk may now have room for the note about missing output.
      open.last = true;
      this.#dirty.add(open);
      return this.#write();
    }
    this.#open.delete(open.key);
    this.#sink?.ended(open.address);
  }

  #notify(key: string): void {
    for (const wake of this.#listeners.get(key) ?? []) wake();
  }
}

function keyOf(job: JobId, task: TaskNumber, attempt: number): string {
  return `${job}/${task}.${attempt}`;
}

function currentFile({ address, file, starts }: OpenLog): string {
  return address.rolls ? join(file, String(starts.at(-1))) : file;
}

/** Removes a partial record. Otherwise the next bytes would be read as its remainder. */
async function rollBack(open: OpenLog): Promise<void> {
  try {
    await truncate(currentFile(open), open.written - (open.starts.at(-1) ?? 0));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
}

/** The note repeats the last timestamp, which may have been lost too. */
function lostNote(markedAt: number): Uint8Array {
  const text = "\n[skein] output is missing here: it could not be written to the worker's disk\n";
  return Buffer.concat([encodeLogTime(markedAt), encodeLogRecord("stderr", Buffer.from(text))]);
}

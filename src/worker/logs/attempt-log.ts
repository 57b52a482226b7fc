// One attempt's log in the worker's memory. It turns output into records (protocol/log-record.ts), and holds
// them until attempt-logs.ts has written them.

import { type LogContext, logStart } from "../../protocol/log-push.ts";
import { emittedHeadBytes, encodeLogEmitted, encodeLogRecord } from "../../protocol/log-record.ts";
import { encodeLogTime, encodeLogUnmasked } from "../../protocol/log-record.ts";
import type { LogEntry, LogOutput } from "../../protocol/log-record.ts";
import type { AttemptAddress } from "./log-address.ts";
import type { OwnFile } from "./own-file.ts";

/** The resolution of timestamps in a log. */
const markMs = 50;
const outputBytesMax = 64 * 1024;
/** The content of an emitted record that has neither a step nor a value. */
const droppedValue = Buffer.from("\n");

export class AttemptLog {
  readonly address: AttemptAddress;
  readonly key: string;
  /**
   * The log's written content, until the log gets its own file. It is a Latin-1 string, because a small buffer costs
   * more memory, and retains the larger buffer that it was sliced from.
   */
  short: string | undefined;
  /** The context at the end of `short`. */
  context: LogContext = logStart;
  /** Set once the log is no longer short. */
  file: OwnFile | undefined;
  /** The position up to which the log is on the disk. */
  written = 0;
  pendingBytes = 0;
  /** The time mark that is in force where the pending records begin. */
  pendingAt = 0;
  isOpen = false;
  isWriting = false;
  /** The last write failed: its output is lost, and the log has no note about that yet. */
  hasLost = false;
  hasEnded = false;
  /** The final retry after the attempt ended has been made. */
  hasRetried = false;
  hasEmitted = false;
  #isCut = false;
  /** The log already contains the record for a dropped value. */
  #hasDropped = false;
  #pending: Uint8Array[] = [];
  #markedAt = 0;
  /** The step that the last mark names. */
  #step: string | undefined;
  /** What counts against the size limit. */
  #usedBytes = 0;

  constructor(address: AttemptAddress, key: string) {
    this.address = address;
    this.key = key;
    this.short = address.rolls ? undefined : "";
  }

  /** Makes the log refuse all entries. */
  disable(): void {
    this.#isCut = this.#hasDropped = true;
  }

  /** Call this before `add`. A truncated log accepts one more value, in order to record that it was dropped. */
  takes({ stream, bytes }: LogEntry): boolean {
    return bytes.length > 0 && !(stream === "emitted" ? this.#hasDropped : this.#isCut);
  }

  /** Returns how many bytes were kept. At the size limit, a final record says that the log was cut. */
  add(entry: LogEntry, wall: number, bytesMax: number): number {
    if (entry.stream !== "emitted") return this.#addOutput(entry, wall, bytesMax);
    this.hasEmitted = true;
    this.#usedBytes += emittedHeadBytes + entry.bytes.length;
    this.#hasDropped = this.#usedBytes > bytesMax;
    const content = this.#hasDropped ? droppedValue : entry.bytes;
    for (const record of encodeLogEmitted(wall, content)) this.#push(record);
    if (this.#hasDropped && !this.#isCut) this.#cut(bytesMax);
    return content.length;
  }

  #addOutput({ stream, bytes, step, unmasked }: LogOutput, wall: number, bytesMax: number): number {
    if (step !== this.#step || Math.abs(wall - this.#markedAt) >= markMs) this.#mark(wall, step);
    const room = this.address.rolls ? Infinity : Math.max(0, bytesMax - this.#usedBytes);
    const kept = bytes.length > room ? bytes.subarray(0, room) : bytes;
    // Masking never makes the output longer.
    const { length } = unmasked ?? kept;
    this.#usedBytes += length;
    for (let from = 0; from < length; from += outputBytesMax) {
      const to = from + outputBytesMax;
      if (unmasked) this.#push(encodeLogUnmasked(wall, unmasked.subarray(from, to)));
      const part = length > outputBytesMax ? kept.subarray(from, to) : kept;
      this.#push(encodeLogRecord(stream, part));
    }
    if (kept.length < bytes.length) this.#cut(bytesMax);
    return kept.length;
  }

  #cut(bytesMax: number): void {
    this.#isCut = true;
    this.#push(note(`output truncated: an attempt's log is limited to ${bytesMax} bytes`));
  }

  #mark(wall: number, step: string | undefined): void {
    const mark = encodeLogTime(wall, step);
    // Parallel steps may need a mark for every byte that they print.
    if ((step ?? this.#step) !== undefined) this.#usedBytes += mark.length;
    this.#markedAt = wall;
    this.#step = step;
    this.#push(mark);
  }

  #push(record: Uint8Array): void {
    this.#pending.push(record);
    this.pendingBytes += record.length;
  }

  /** Returns the records for the next write. */
  take(): Buffer {
    const records = this.#pending;
    if (this.hasLost) {
      // The note repeats the last timestamp, which may have been lost too.
      const words = "output missing: it could not be written to the worker's disk";
      records.unshift(encodeLogTime(this.pendingAt), note(words));
      if (this.hasEmitted) records.unshift(...encodeLogEmitted(this.pendingAt, new Uint8Array(0)));
    }
    this.#pending = [];
    this.pendingBytes = 0;
    this.pendingAt = this.#markedAt;
    return Buffer.concat(records);
  }
}

function note(words: string): Uint8Array {
  return encodeLogRecord("stderr", Buffer.from(`\n[skein] ${words}\n`));
}

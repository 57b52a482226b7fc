// Filters a log by stream, step, text, time or tail length. It takes log records and writes one record per line
// (kinds 5 and 6 in protocol/log-record.ts), each with the position at which a search can resume.

import {
  encodeLogMissing,
  encodeLogPicked,
  LogRecordReader,
} from "../../../protocol/log-record.ts";
import type { FoundRecord } from "../../../protocol/log-record.ts";
import { contains, LineCutter, type RawLogLine } from "../../storage/logs/log-lines.ts";
import type { LogBody } from "./worker-log.ts";

export interface LogFilter {
  readonly stream: "stdout" | "stderr" | "both";
  readonly grep: string;
  readonly since: number;
  /** The number of last lines to send. Undefined means all lines. */
  readonly tail: number | undefined;
  readonly step: string | undefined;
}

/** The memory limit for the tail. */
const tailBytesMax = 8 * 1024 * 1024;
/** The search yields to other work after this many bytes. */
const turnBytes = 1024 * 1024;

export class LogSearch implements LogBody {
  readonly #filter: LogFilter;
  readonly #text: Uint8Array;
  readonly #body: LogBody;
  readonly #from: number;
  readonly #reader: LogRecordReader;
  readonly #cutter = new LineCutter();
  readonly #kept: RawLogLine[] = [];
  #keptBytes = 0;
  /** The number of lines dropped from the tail because of its memory limit. */
  #lost = 0;
  #collecting: boolean;
  #sinceTurn = 0;

  constructor(filter: LogFilter, from: number, body: LogBody) {
    this.#filter = filter;
    this.#text = Buffer.from(filter.grep);
    this.#body = body;
    this.#from = from;
    this.#reader = new LogRecordReader(searchStart(filter, from));
    this.#collecting = filter.tail !== undefined;
  }

  begin(): void {
    this.#body.begin();
  }

  onStop(listener: () => void): void {
    this.#body.onStop(listener);
  }

  async write(bytes: Uint8Array): Promise<void> {
    const out: Uint8Array[] = [];
    for (const record of this.#reader.push(bytes)) this.#take(record, out);
    await this.#flush(out);
    this.#sinceTurn += bytes.length;
    if (this.#sinceTurn < turnBytes) return;
    this.#sinceTurn = 0;
    await new Promise((resolve) => setImmediate(resolve));
  }

  /** Sends the tail, once the existing log has been read. Later lines are sent as they arrive. */
  async caughtUp(): Promise<void> {
    if (!this.#collecting) return;
    // An unfinished line counts toward the tail and is sent when it is complete.
    const { stream, tail = 0 } = this.#filter;
    const halves = this.#cutter.openStreams.filter((one) => stream === "both" || one === stream);
    while (this.#kept.length > Math.max(0, tail - halves.length)) this.#dropFirst();
    this.#collecting = false;
    const out: Uint8Array[] = [];
    const position = this.#kept[0]?.end ?? this.#reader.position;
    if (this.#lost > 0) {
      const words = `[skein] ${this.#lost} earlier lines were omitted, because they do not fit in one response.\n`;
      out.push(encodeLogMissing(position, Buffer.from(words)));
    }
    for (const line of this.#kept.splice(0)) out.push(recordOf(line));
    await this.#flush(out);
  }

  async end(): Promise<void> {
    for (const line of this.#cutter.rest()) if (line.end > this.#from) this.#keep(line, undefined);
    const out: Uint8Array[] = [];
    if (!this.#collecting) for (const line of this.#kept.splice(0)) out.push(recordOf(line));
    await this.#flush(out);
    await this.caughtUp();
  }

  #take(record: FoundRecord, out: Uint8Array[]): void {
    const { missing, end, bytes, step } = record;
    if (missing) return void (end >= this.#from && out.push(encodeLogMissing(end, bytes)));
    // This comes before the lines are cut, because parallel steps may interrupt each other's.
    if (this.#filter.step !== undefined && step !== this.#filter.step) return;
    for (const line of this.#cutter.push(record)) if (end > this.#from) this.#keep(line, out);
  }

  #keep(line: RawLogLine, out: Uint8Array[] | undefined): void {
    const { stream, since, tail } = this.#filter;
    if (stream !== "both" && line.stream !== stream) return;
    if ((line.at ?? since) < since || !contains(line, this.#text)) return;
    if (!this.#collecting && out) return void out.push(recordOf(line));
    this.#kept.push(line);
    this.#keptBytes += line.bytes.length;
    while (this.#collecting && this.#kept.length > (tail ?? 0)) this.#dropFirst();
    while (this.#collecting && this.#keptBytes > tailBytesMax && this.#kept.length > 1) {
      this.#dropFirst();
      this.#lost++;
    }
    if (this.#lost > 0) this.#lost = Math.min(this.#lost, (tail ?? 0) - this.#kept.length);
  }

  #dropFirst(): void {
    const first = this.#kept.shift();
    this.#keptBytes -= first?.bytes.length ?? 0;
  }

  async #flush(out: readonly Uint8Array[]): Promise<void> {
    if (out.length > 0) await this.#body.write(Buffer.concat(out));
  }
}

function recordOf({ stream, end, bytes }: RawLogLine): Uint8Array {
  return encodeLogPicked(stream, end, bytes);
}

export function isSearch({ stream, grep, since, tail, step }: LogFilter): boolean {
  return stream !== "both" || grep !== "" || since > 0 || (tail ?? step) !== undefined;
}

/** Where the log must be read from. Only the marks before a position tell which step prints there. */
export function searchStart({ step }: LogFilter, from: number): number {
  return step === undefined ? from : 0;
}

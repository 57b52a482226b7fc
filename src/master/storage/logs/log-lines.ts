// Splits log records into lines, separately for stdout and stderr. Each line carries the position at which a
// reader resumes. A line longer than `logLineBytesMax` is split.

import { limits } from "../../../protocol/limits.ts";
import type { FoundRecord } from "../../../protocol/log-record.ts";

export type Stream = FoundRecord["stream"];

export interface RawLogLine {
  readonly stream: Stream;
  /** When its last part was printed, by its worker's clock. */
  readonly at: number | undefined;
  /** Includes the newline, if there is one. */
  readonly bytes: Uint8Array;
  /** The position after the record in which the line ends. */
  readonly end: number;
  /** The position after the line's last byte. It is unique within the log. */
  readonly behind: number;
}

interface PartialLine {
  parts: Uint8Array[];
  bytes: number;
  at: number | undefined;
  end: number;
  behind: number;
}

export const lineEnd = 0x0a;

export class LineCutter {
  readonly #halves = new Map<Stream, PartialLine>();
  /** Streams whose first line started before the input and is skipped. */
  readonly #skipping: Set<Stream>;

  constructor(skipping: readonly Stream[] = []) {
    this.#skipping = new Set(skipping);
  }

  /** The streams that have an unfinished line. */
  get openStreams(): readonly Stream[] {
    return [...this.#halves.keys()];
  }

  push(record: FoundRecord): RawLogLine[] {
    const lines: RawLogLine[] = [];
    let rest = record.bytes;
    while (rest.length > 0) {
      const at = rest.indexOf(lineEnd);
      const part = at === -1 ? rest : rest.subarray(0, at + 1);
      rest = rest.subarray(part.length);
      if (this.#skipping.has(record.stream)) {
        if (at !== -1) this.#skipping.delete(record.stream);
      } else this.#take(record, part, record.end - rest.length, lines);
    }
    return lines;
  }

  /** Flushes the unfinished lines at the end of the input. */
  rest(): RawLogLine[] {
    const lines = [...this.#halves].map(([stream, half]) => lineOf(stream, half));
    this.#halves.clear();
    return lines;
  }

  #take(
    { stream, at, end }: FoundRecord,
    part: Uint8Array,
    behind: number,
    into: RawLogLine[],
  ): void {
    const half = this.#halves.get(stream) ?? { parts: [], bytes: 0, at, end, behind };
    half.parts.push(part);
    half.bytes += part.length;
    half.at = at;
    half.end = end;
    half.behind = behind;
    this.#halves.set(stream, half);
    if (part.at(-1) !== lineEnd && half.bytes < limits.logLineBytesMax) return;
    this.#halves.delete(stream);
    into.push(lineOf(stream, half));
  }
}

function lineOf(stream: Stream, { parts, at, end, behind }: PartialLine): RawLogLine {
  const [only] = parts;
  const bytes = parts.length === 1 && only ? only : Buffer.concat(parts);
  return { stream, at, end, behind, bytes };
}

/** Whether the line contains these exact bytes. */
export function contains({ bytes }: RawLogLine, text: Uint8Array): boolean {
  if (text.length === 0) return true;
  return viewOf(bytes, bytes.length).includes(viewOf(text, text.length));
}

/** Decodes a line without its newline. Invalid UTF-8 becomes U+FFFD. */
export function lineText({ bytes }: RawLogLine): string {
  const ends = bytes.at(-1) === lineEnd ? 1 : 0;
  return viewOf(bytes, bytes.length - ends).toString("utf8");
}

function viewOf(bytes: Uint8Array, length: number): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, length);
}

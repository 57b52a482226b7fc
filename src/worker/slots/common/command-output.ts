// Extracts progress lines and the tail from a command's output.

import { isUtf8 } from "node:buffer";

const newline = 10;
const lineBytesMax = 1_024;

export interface ProgressLine {
  readonly percent?: number;
  readonly message?: string;
}

/** "skein_progress: 40", Open Job Description's "openjd_progress: 40" and "openjd_status: text". */
export function parseProgress(line: string): ProgressLine | undefined {
  const match = /^(?:skein|openjd)_(progress|status):\s*(.*?)\s*$/.exec(line);
  const text = match?.[2];
  if (text === undefined || text === "") return undefined;
  if (match?.[1] === "status") return { message: text };
  const percent = Number(/^([\d.e+-]+)\s*%?$/i.exec(text)?.[1]);
  return Number.isFinite(percent) ? { percent } : undefined;
}

/** Calls `onProgress` for progress lines. A chunk without one is skipped without visiting its lines. */
export class ProgressScanner {
  readonly #onProgress: (line: ProgressLine) => void;
  #rest: Uint8Array | undefined;
  /** True while skipping a line that is too long to be a progress line. */
  #skipping = false;

  constructor(onProgress: (line: ProgressLine) => void) {
    this.#onProgress = onProgress;
  }

  push(chunk: Uint8Array): void {
    const bytes = this.#rest ? Buffer.concat([this.#rest, chunk]) : chunk;
    this.#rest = undefined;
    let start = hasMark(bytes) ? 0 : bytes.lastIndexOf(newline) + 1;
    if (start > 0) this.#skipping = false;
    for (let end = bytes.indexOf(newline, start); end >= 0; end = bytes.indexOf(newline, start)) {
      if (!this.#skipping) this.#line(bytes.subarray(start, end));
      this.#skipping = false;
      start = end + 1;
    }
    const rest = bytes.subarray(start);
    if (this.#skipping || rest.length > lineBytesMax) this.#skipping = true;
    // The chunk may be a Buffer, whose `slice` would not copy.
    else if (rest.length > 0) this.#rest = new Uint8Array(rest);
  }

  #line(line: Uint8Array): void {
    const first = line[0];
    if ((first !== 0x73 && first !== 0x6f) || line.length > lineBytesMax) return;
    const progress = parseProgress(Buffer.from(line).toString("utf8"));
    if (progress) this.#onProgress(progress);
  }
}

function hasMark({ buffer, byteOffset, length }: Uint8Array): boolean {
  const bytes = Buffer.from(buffer, byteOffset, length);
  return bytes.includes("skein_") || bytes.includes("openjd_");
}

/** The last bytes of a stream, as text. */
export class OutputTail {
  readonly #max: number;
  #chunks: Uint8Array[] = [];
  #length = 0;
  #total = 0;

  constructor(bytesMax: number) {
    this.#max = bytesMax;
  }

  push(chunk: Uint8Array): void {
    const kept = chunk.subarray(Math.max(0, chunk.length - this.#max));
    this.#chunks.push(new Uint8Array(kept));
    this.#length += kept.length;
    this.#total += chunk.length;
    if (this.#length > 2 * this.#max) {
      this.#chunks = [this.#bytes()];
      this.#length = this.#chunks[0]?.length ?? 0;
    }
  }

  get totalBytes(): number {
    return this.#total;
  }

  /** Whether the text is the whole stream, byte for byte. */
  get isWhole(): boolean {
    return this.#total <= this.#max && isUtf8(this.#bytes());
  }

  toString(): string {
    const bytes = this.#bytes();
    let start = 0;
    // Do not start in the middle of a UTF-8 character.
    while (start < 4 && ((bytes[start] ?? 0) & 0xc0) === 0x80) start++;
    return bytes.subarray(start).toString("utf8");
  }

  #bytes(): Buffer {
    const all = Buffer.concat(this.#chunks);
    return all.subarray(Math.max(0, all.length - this.#max));
  }
}

// Splits one stream of a gang member into lines prefixed with its rank, so that members' output never mixes within a
// line.

const newline = 0x0a;
const carriageReturn = 0x0d;
/** Output without line ends is broken after this many bytes, or it would pile up unseen. */
const lineBytesMax = 64 * 1_024;

export class RankLines {
  readonly #prefix: Buffer;
  #rest: Uint8Array[] = [];
  #restBytes = 0;
  #isAfterReturn = false;

  constructor(rank: number, size: number) {
    this.#prefix = Buffer.from(`${String(rank).padStart(String(size - 1).length)} | `);
  }

  /** Returns the lines that these bytes complete. Each state of a progress bar becomes a line. */
  push(bytes: Uint8Array): Buffer {
    const lines: Uint8Array[] = [];
    let from = 0;
    for (let at = 0; at < bytes.length; at++) {
      const byte = bytes[at];
      if (byte !== newline && byte !== carriageReturn) continue;
      this.#keep(bytes.subarray(from, at));
      from = at + 1;
      const isBlankLine = byte === newline && !this.#isAfterReturn;
      if (this.#restBytes > 0 || isBlankLine) lines.push(this.#line());
      this.#isAfterReturn = byte === carriageReturn;
    }
    this.#keep(bytes.subarray(from));
    if (this.#restBytes >= lineBytesMax) lines.push(this.#line());
    return Buffer.concat(lines);
  }

  /** Returns the last line, if it has no line end. */
  end(): Buffer {
    return this.#restBytes > 0 ? this.#line() : Buffer.alloc(0);
  }

  #keep(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    this.#rest.push(bytes);
    this.#restBytes += bytes.length;
  }

  #line(): Buffer {
    const line = Buffer.concat([this.#prefix, ...this.#rest, Buffer.of(newline)]);
    this.#rest = [];
    this.#restBytes = 0;
    return line;
  }
}

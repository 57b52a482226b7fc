// Passes on one output stream of an app's process, unchanged but in complete lines. The processes of an app share the
// worker's output, where a line must not be interrupted by that of another process.

/** A longer line is passed on in pieces. */
const lineBytesMax = 1_048_576;
const newline = Uint8Array.of(10);

export class WholeLines {
  readonly #write: (lines: Uint8Array) => void;
  #begun: Uint8Array[] = [];
  #begunBytes = 0;

  constructor(write: (lines: Uint8Array) => void) {
    this.#write = write;
  }

  push(bytes: Uint8Array): void {
    const isTooLong = this.#begunBytes + bytes.length > lineBytesMax;
    const end = bytes.lastIndexOf(10) + 1 || (isTooLong ? bytes.length : 0);
    if (end > 0) {
      this.#write(Buffer.concat([...this.#begun, bytes.subarray(0, end)]));
      this.#begun = [];
      this.#begunBytes = 0;
    }
    if (end === bytes.length) return;
    // This copies the bytes, because they may be a view into a much larger message.
    this.#begun.push(Buffer.from(bytes.subarray(end)));
    this.#begunBytes += bytes.length - end;
  }

  /** Ends an unfinished line. */
  end(): void {
    if (this.#begunBytes > 0) this.push(newline);
  }
}

// Begins each line of one task's output with a tag and a tab, as GNU parallel's `--tag` does. No other byte changes, and a
// last line without a line end gets none.

import type { LogRecord } from "../../protocol/log-record.ts";

const newline = 0x0a;
/** A progress bar would otherwise overwrite its tag. */
const carriageReturn = 0x0d;

export class TaggedLines {
  readonly #prefix: Buffer;
  readonly #isAtStart = { stdout: true, stderr: true };

  constructor(tag: string) {
    this.#prefix = Buffer.from(`${tag}\t`);
  }

  tagged({ stream, bytes }: LogRecord): LogRecord {
    const pieces: Uint8Array[] = [];
    let from = 0;
    let isAtStart = this.#isAtStart[stream];
    for (let at = 0; at < bytes.length; at++) {
      if (isAtStart) {
        pieces.push(bytes.subarray(from, at), this.#prefix);
        from = at;
      }
      isAtStart = bytes[at] === newline || bytes[at] === carriageReturn;
    }
    this.#isAtStart[stream] = isAtStart;
    return { stream, bytes: Buffer.concat([...pieces, bytes.subarray(from)]) };
  }
}

// Hides a command's task token in its output. Scripts print their environment, and whoever may read a log must not
// be able to act as the task.

import { tokenPrefix } from "../../../protocol/access/token.ts";

/** If a chunk ends with this many characters of the secret, the task token is assumed to continue in the next chunk. */
const certainChars = 4;
const star = 42;

/** Masks one stream. It holds nothing back, so output is never late. */
export class TaskTokenMask {
  /** The prefix and the secret part. The numbers of the attempt are no secret. */
  readonly #taskToken: Buffer;
  /** How much of the task token the previous chunk ended with. */
  #begun = 0;

  constructor(taskToken: string) {
    this.#taskToken = Buffer.from(taskToken.split(".", 1)[0] ?? "");
  }

  /** Changes the chunk in place. */
  hide(chunk: Buffer): void {
    const taskToken = this.#taskToken;
    const begun = this.#begun;
    const rest = taskToken.subarray(begun, begun + chunk.length);
    if (begun > 0 && chunk.subarray(0, rest.length).equals(rest)) {
      chunk.fill(
        star,
        Math.min(chunk.length, Math.max(0, tokenPrefix.length - begun)),
        rest.length,
      );
      this.#begun = (begun + rest.length) % taskToken.length;
      if (this.#begun > 0) return;
    }
    for (let at = chunk.indexOf(taskToken); at >= 0; at = chunk.indexOf(taskToken, at + 1)) {
      chunk.fill(star, at + tokenPrefix.length, at + taskToken.length);
    }
    this.#begun = this.#lengthAtEnd(chunk);
    if (this.#begun < tokenPrefix.length + certainChars) return;
    chunk.fill(star, chunk.length - this.#begun + tokenPrefix.length);
  }

  #lengthAtEnd(chunk: Buffer): number {
    const taskToken = this.#taskToken;
    for (let at = Math.max(0, chunk.length - taskToken.length + 1); at < chunk.length; at++) {
      const length = chunk.length - at;
      if (chunk[at] === taskToken[0] && taskToken.compare(chunk, at, chunk.length, 0, length) === 0)
        return length;
    }
    return 0;
  }
}

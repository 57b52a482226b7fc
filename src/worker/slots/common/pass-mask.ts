// Hides a command's pass in its output. Scripts print their environment, and whoever may read a log must not
// be able to act as the task.

import { tokenPrefix } from "../../../protocol/access/token.ts";

/** A chunk that ends with this much of the secret is taken to be cut in the middle of the pass. */
const certainChars = 4;
const star = 42;

/** Masks one stream. It holds nothing back, so output is never late. */
export class PassMask {
  /** The prefix and the secret part. The numbers of the attempt are no secret. */
  readonly #pass: Buffer;
  /** How much of the pass the previous chunk ended with. */
  #begun = 0;

  constructor(pass: string) {
    this.#pass = Buffer.from(pass.split(".", 1)[0] ?? "");
  }

  /** Changes the chunk in place. */
  hide(chunk: Buffer): void {
    const pass = this.#pass;
    const begun = this.#begun;
    const rest = pass.subarray(begun, begun + chunk.length);
    if (begun > 0 && chunk.subarray(0, rest.length).equals(rest)) {
      chunk.fill(
        star,
        Math.min(chunk.length, Math.max(0, tokenPrefix.length - begun)),
        rest.length,
      );
      this.#begun = (begun + rest.length) % pass.length;
      if (this.#begun > 0) return;
    }
    for (let at = chunk.indexOf(pass); at >= 0; at = chunk.indexOf(pass, at + 1)) {
      chunk.fill(star, at + tokenPrefix.length, at + pass.length);
    }
    this.#begun = this.#lengthAtEnd(chunk);
    if (this.#begun < tokenPrefix.length + certainChars) return;
    chunk.fill(star, chunk.length - this.#begun + tokenPrefix.length);
  }

  #lengthAtEnd(chunk: Buffer): number {
    const pass = this.#pass;
    for (let at = Math.max(0, chunk.length - pass.length + 1); at < chunk.length; at++) {
      const length = chunk.length - at;
      if (chunk[at] === pass[0] && pass.compare(chunk, at, chunk.length, 0, length) === 0)
        return length;
    }
    return 0;
  }
}

// Writes a command's stdout to its log. Stdout is a value, so whatever masking changes is also kept as it was (Y7).

import { stdoutSecretMark } from "../../../protocol/data/command-result.ts";
import type { Print, SecretMask } from "../../secrets/secret-mask.ts";

export class CommandStdout {
  readonly #mask: SecretMask;
  readonly #print: Print;
  /** The end of the last chunk, if a secret may begin with it. */
  #held: Uint8Array | undefined;
  #warned: Set<string> | undefined;

  constructor(mask: SecretMask, print: Print) {
    this.#mask = mask;
    this.#print = print;
  }

  push(chunk: Buffer, isLast = false): void {
    const bytes = this.#held ? Buffer.concat([this.#held, chunk]) : chunk;
    const { shown, held } = this.#mask.split(bytes, isLast);
    this.#held = held;
    const unmasked = held ? bytes.subarray(0, -held.length) : bytes;
    if (unmasked.equals(shown)) return this.#print("stdout", shown);
    for (const name of this.#mask.namesIn(unmasked.toString())) this.#warn(name);
    this.#print("stdout", shown, unmasked);
  }

  /** Prints what was held back. */
  flush(): void {
    if (this.#held) this.push(Buffer.alloc(0), true);
  }

  #warn(name: string): void {
    if (this.#warned?.has(name)) return;
    (this.#warned ??= new Set()).add(name);
    const text = `${stdoutSecretMark}${name}. The log masks it, but stdout is stored and printed unchanged, so whoever can view the job can read it. If it is a credential, rotate it.\n`;
    this.#print("stderr", Buffer.from(text));
  }
}

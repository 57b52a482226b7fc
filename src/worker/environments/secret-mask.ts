// Hides the values of --prepare-env in one stream of a build's output.

/** A shorter value is a switch such as 1, and masking it would garble the output. */
const secretBytesMin = 4;

export class SecretMask {
  /** In Latin-1, so that one character is one byte. */
  readonly #secrets: string[];
  /** The end of the output so far, if a secret may begin with it. */
  #held = "";

  constructor(values: readonly string[]) {
    this.#secrets = values
      // Installers print the password of an address also without the rest.
      .flatMap((value) => [value, /\/\/[^/:@]*:([^/]+)@/.exec(value)?.[1] ?? ""])
      .map((value) => Buffer.from(value).toString("latin1"))
      .filter(({ length }) => length >= secretBytesMin)
      .sort((a, b) => b.length - a.length);
  }

  /** Returns what may be shown now. `isLast` says that the stream ends. */
  push(chunk: Uint8Array, isLast = false): Uint8Array {
    if (this.#secrets.length === 0) return chunk;
    const text = this.#held + Buffer.from(chunk).toString("latin1");
    const isCutAt = (at: number) => (secret: string) =>
      at + secret.length > text.length && secret.startsWith(text.slice(at));
    let shown = "";
    let at = 0;
    while (at < text.length && (isLast || !this.#secrets.some(isCutAt(at)))) {
      const found = this.#secrets.find((secret) => text.startsWith(secret, at));
      shown += found ? "***" : text.charAt(at);
      at += found?.length ?? 1;
    }
    this.#held = text.slice(at);
    return Buffer.from(shown, "latin1");
  }
}

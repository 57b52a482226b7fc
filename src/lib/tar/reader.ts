// Reads the entries of a tar archive from a stream, with little memory.

import {
  blockBytes,
  decodeHeader,
  decodePax,
  entryType,
  paddingOf,
  quoted,
  type TarEntry,
  TarError,
  textOf,
} from "./format.ts";

export const repackHint = "Store the directory again, with put({ path }) or skein data put.";

/** These entries describe the next one. They are read into memory, so their size has a limit. */
const extensions: Readonly<Record<string, (body: Buffer) => Partial<TarEntry> | undefined>> = {
  [entryType.pax]: decodePax,
  [entryType.globalPax]: () => ({}),
  [entryType.gnuName]: (body) => ({ path: textOf(body) }),
  [entryType.gnuTarget]: (body) => ({ target: textOf(body) }),
};
const extensionBytesMax = 64 * 1_024;

export class TarReader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #rest: Buffer = Buffer.alloc(0);
  #offset = 0;
  #bodyEnd = 0;
  #lastPath: string | undefined;

  /** The source must not reuse its chunks. */
  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks[Symbol.asyncIterator]();
  }

  /** Returns the next entry, or undefined at the end. It skips a body that was not read. */
  async next(): Promise<TarEntry | undefined> {
    let extended: Partial<TarEntry> = {};
    for (;;) {
      const start = this.#bodyEnd + paddingOf(this.#bodyEnd);
      while (this.#offset < start) await this.#takeSome(start);
      const block = await this.#takeAll(start + blockBytes);
      if (isZero(block)) return this.#finish();
      const header = decodeHeader(block);
      if (!header) throw this.#broken(`it has no valid header at byte ${start}`);
      const decode = extensions[header.type];
      const entry = decode ? header : { ...header, ...extended };
      this.#bodyEnd = this.#offset + entry.size;
      if (!decode) {
        this.#lastPath = entry.path;
        return entry;
      }
      const said = entry.size <= extensionBytesMax && decode(await this.wholeBody());
      if (!said) throw this.#broken(`its extended header at byte ${start} cannot be read`);
      extended = { ...extended, ...said };
    }
  }

  async *body(): AsyncGenerator<Buffer> {
    while (this.#offset < this.#bodyEnd) yield await this.#takeSome(this.#bodyEnd);
  }

  wholeBody(): Promise<Buffer> {
    return this.#takeAll(this.#bodyEnd);
  }

  async close(): Promise<void> {
    await this.#chunks.return?.();
  }

  /** Reads the source to its end, where it may check a hash. A header that was zeroed shows here too. */
  async #finish(): Promise<undefined> {
    do {
      if (!isZero(this.#rest)) throw this.#broken("it has trailing data");
    } while (await this.#fill());
    return undefined;
  }

  async #takeAll(end: number): Promise<Buffer> {
    const pieces: Buffer[] = [];
    while (this.#offset < end) pieces.push(await this.#takeSome(end));
    return pieces.length === 1 && pieces[0] ? pieces[0] : Buffer.concat(pieces);
  }

  async #takeSome(end: number): Promise<Buffer> {
    if (this.#rest.length === 0 && !(await this.#fill())) {
      throw this.#broken(`it is truncated after ${this.#offset} bytes`);
    }
    const piece = this.#rest.subarray(0, end - this.#offset);
    this.#rest = this.#rest.subarray(piece.length);
    this.#offset += piece.length;
    return piece;
  }

  async #fill(): Promise<boolean> {
    const next = await this.#chunks.next();
    if (next.done) return false;
    this.#rest = Buffer.from(next.value.buffer, next.value.byteOffset, next.value.length);
    return true;
  }

  #broken(why: string): TarError {
    const last =
      this.#lastPath === undefined ? "" : ` Its last entry is ${quoted(this.#lastPath)}.`;
    return new TarError(`The archive is corrupt: ${why}.${last}`, repackHint);
  }
}

function isZero(bytes: Buffer): boolean {
  return bytes.every((byte) => byte === 0);
}

// Writes and reads one large MessagePack document in chunks, without ever holding all of its bytes.
//
// This uses the library's private members, because its public API encodes only entire values, and streams only
// asynchronously and at the top level. A snapshot is one map of long lists, so its bytes would have to fit in memory
// beside the state.

import { ExactDecoder, ExactEncoder } from "./msgpack.ts";

const chunkBytes = 256 * 1024;
/** A shorter binary is copied at once. A longer one is not copied until its chunk is taken. */
const referencedBytesMin = 1024;
const [array32, map32] = [0xdd, 0xdf];

export class ChunkWriter extends ExactEncoder {
  #pieces: Uint8Array[] = [];
  #piecesBytes = 0;

  constructor() {
    super({ maxDepth: 64 });
  }

  beginMap(size: number): void {
    this.writeU8(map32);
    this.writeU32(size);
  }

  beginArray(size: number): void {
    this.writeU8(array32);
    this.writeU32(size);
  }

  /** The binaries in `value` must not change until they are taken. */
  write(value: unknown): void {
    this.doEncode(value, 1);
  }

  get hasChunk(): boolean {
    return this.#piecesBytes + this.pos >= chunkBytes;
  }

  /** Yields all that was written since the last call. */
  *take(): Generator<Uint8Array> {
    this.#cut();
    const pieces = this.#pieces;
    [this.#pieces, this.#piecesBytes] = [[], 0];
    let small: Uint8Array[] = [];
    let smallBytes = 0;
    for (const piece of pieces) {
      const isLarge = piece.length >= chunkBytes / 4;
      if (isLarge || smallBytes >= chunkBytes) {
        yield Buffer.concat(small);
        [small, smallBytes] = [[], 0];
      }
      if (isLarge) yield piece;
      else {
        small.push(piece);
        smallBytes += piece.length;
      }
    }
    yield Buffer.concat(small);
  }

  override writeU8a(bytes: Uint8Array): void {
    if (bytes.length < referencedBytesMin) return super.writeU8a(bytes);
    this.#cut();
    this.#pieces.push(bytes);
    this.#piecesBytes += bytes.length;
  }

  #cut(): void {
    this.#pieces.push(this.bytes.slice(0, this.pos));
    this.#piecesBytes += this.pos;
    this.pos = 0;
  }
}

export class ChunkReader extends ExactDecoder {
  readonly #chunks: Iterator<Uint8Array>;
  #bytesTaken = 0;

  /** Each chunk is copied before the next one is requested. */
  constructor(chunks: Iterator<Uint8Array>) {
    super();
    this.#chunks = chunks;
  }

  /** The position in the document at which the next value begins. */
  get offset(): number {
    return this.#bytesTaken - (this.bytes.length - this.pos);
  }

  /** Reads the head of a map, and returns the number of its keys. */
  beginMap(): number {
    return this.#readSize(0x80, map32);
  }

  /** Reads an array item by item. */
  *items(): Generator {
    for (let left = this.#readSize(0x90, array32); left > 0; left--) yield this.read();
  }

  read(): unknown {
    for (;;) {
      try {
        return this.doDecodeSync();
      } catch (error) {
        // This is how the library asks for more bytes. It resumes where it stopped.
        if (!(error instanceof RangeError)) throw error;
        this.#need(2 * (this.bytes.length - this.pos) + 1);
      }
    }
  }

  override decodeBinary(byteLength: number, headerOffset: number): Uint8Array {
    this.#need(headerOffset + byteLength);
    return super.decodeBinary(byteLength, headerOffset);
  }

  /** A size is in the head byte itself, or in the 2 or 4 bytes after it. */
  #readSize(fixed: number, wide: number): number {
    const [head = 0] = this.#take(1);
    if (head >> 4 === fixed >> 4) return head - fixed;
    if (head !== wide && head !== wide - 1) throw new Error(`unexpected type byte ${head}`);
    return this.#take(head === wide ? 4 : 2).reduce((size, byte) => size * 256 + byte, 0);
  }

  #take(count: number): Uint8Array {
    this.#need(count);
    return this.bytes.subarray(this.pos, (this.pos += count));
  }

  /** Moves to a new buffer unless `count` bytes are unread. The old one stays, because binaries are views of it. */
  #need(count: number): void {
    const unread = this.bytes.subarray(this.pos);
    if (unread.length >= count) return;
    let buffer = Buffer.allocUnsafeSlow(0);
    let length = unread.length;
    while (length < count) {
      const next = this.#chunks.next();
      if (next.done) break;
      if (length + next.value.length > buffer.length) {
        const grown = Buffer.allocUnsafeSlow(count + next.value.length);
        grown.set(length === unread.length ? unread : buffer.subarray(0, length));
        buffer = grown;
      }
      buffer.set(next.value, length);
      length += next.value.length;
      this.#bytesTaken += next.value.length;
    }
    if (length === unread.length) throw new Error("the data ends in the middle of a value");
    this.setBuffer(buffer.subarray(0, length));
  }
}

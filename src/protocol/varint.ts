// Unsigned LEB128 integers up to 2^53 - 1, and zigzag for signed ones.

export class ByteWriter {
  #bytes: Uint8Array;
  length = 0;

  constructor(capacity = 256) {
    this.#bytes = new Uint8Array(capacity);
  }

  varint(value: number): void {
    if (this.length + 8 > this.#bytes.length) this.#grow(8);
    let rest = value;
    while (rest >= 0x80) {
      this.#bytes[this.length++] = (rest & 0x7f) | 0x80;
      rest = Math.floor(rest / 0x80);
    }
    this.#bytes[this.length++] = rest;
  }

  zigzag(value: number): void {
    this.varint(value < 0 ? -2 * value - 1 : 2 * value);
  }

  byte(value: number): void {
    if (this.length === this.#bytes.length) this.#grow(1);
    this.#bytes[this.length++] = value;
  }

  bytes(value: Uint8Array): void {
    if (this.length + value.length > this.#bytes.length) this.#grow(value.length);
    this.#bytes.set(value, this.length);
    this.length += value.length;
  }

  /** Appends what another writer holds, without an intermediate copy. */
  append(other: ByteWriter): void {
    this.bytes(other.view());
  }

  /** Returns the bytes written, which are valid until the next write. */
  view(): Uint8Array {
    return this.#bytes.subarray(0, this.length);
  }

  /** Returns a copy of the bytes written. */
  done(): Uint8Array {
    return this.#bytes.slice(0, this.length);
  }

  #grow(count: number): void {
    const grown = new Uint8Array(Math.max(this.length + count, this.#bytes.length * 2));
    grown.set(this.#bytes);
    this.#bytes = grown;
  }
}

export class ByteReader {
  readonly #bytes: Uint8Array;
  offset: number;

  constructor(bytes: Uint8Array, offset = 0) {
    this.#bytes = bytes;
    this.offset = offset;
  }

  varint(): number {
    let value = 0;
    let scale = 1;
    for (;;) {
      const byte = this.#bytes[this.offset];
      if (byte === undefined) throw new TruncatedInput();
      this.offset++;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80 && value <= Number.MAX_SAFE_INTEGER) return value;
      scale *= 0x80;
      if (scale > 2 ** 49) throw new RangeError("a varint is longer than 53 bits");
    }
  }

  skip(varints: number): void {
    const bytes = this.#bytes;
    let at = this.offset;
    for (let left = varints; left > 0; at++) {
      if (at >= bytes.length) throw new TruncatedInput();
      if ((bytes[at] ?? 0) < 0x80) left--;
    }
    this.offset = at;
  }

  zigzag(): number {
    const value = this.varint();
    // A bit mask is much faster than the remainder operator on a large number.
    return (value & 1) === 0 ? value / 2 : -(value + 1) / 2;
  }

  byte(): number {
    const byte = this.#bytes[this.offset];
    if (byte === undefined) throw new TruncatedInput();
    this.offset++;
    return byte;
  }

  bytes(count: number): Uint8Array {
    const end = this.offset + count;
    if (end > this.#bytes.length) throw new TruncatedInput();
    const view = this.#bytes.subarray(this.offset, end);
    this.offset = end;
    return view;
  }

  get left(): number {
    return this.#bytes.length - this.offset;
  }
}

/** A reader of a stream waits for more bytes after this error. */
export class TruncatedInput extends RangeError {
  constructor() {
    super("a block ends too early");
  }
}

// A MessagePack codec that round-trips every string and number exactly (J9). A replay must decode the same values
// that the leader applied, or their states would diverge.
//
// The library is lossy in three cases: a lone surrogate in a long string becomes U+FFFD, a long string loses a
// leading byte order mark, and -0 becomes 0. Short strings survive, because it encodes their lone surrogates as three
// bytes each (WTF-8). These classes do the same for long strings.
//
// The library has no option for this, so the classes override private methods, and package.json pins its version.
// No other release or library can read what is stored either. 3.1.6 also replaces the lone surrogates of short strings,
// and rejects the keys `constructor` and `prototype`, which a label may have. `msgpackr` 2.1 replaces all lone
// surrogates, drops the sign of -0, and reads a 64-bit integer as a bigint.

import { Decoder, Encoder, type DecoderOptions, type EncoderOptions } from "@msgpack/msgpack";

/** Up to these sizes, the library uses its own UTF-8 routines, which are lossless. */
const exactUnitsMax = 50;
const exactBytesMax = 200;
const halfPair = /(\p{Cs})/u;
const byteOrderMark = "\ufeff";

/** Whether the unmodified library, which versions before 0.7.0 use, would alter the string. */
export function isFragile(text: string): boolean {
  if (text.length <= exactUnitsMax) return false;
  if (halfPair.test(text)) return true;
  return text.startsWith(byteOrderMark) && Buffer.byteLength(text) > exactBytesMax;
}

interface Cursor {
  readonly bytes: Uint8Array;
  pos: number;
}
interface EncoderInside extends Cursor, Pick<Encoder, "encode" | "encodeSharedRef"> {
  encodeString(text: string): void;
  encodeNumber(value: number): void;
  encodeNumberAsFloat(value: number): void;
  encodeMap(map: object, depth: number): void;
  doEncode(value: unknown, depth: number): void;
  writeU8(value: number): void;
  writeU32(value: number): void;
  writeU8a(bytes: Uint8Array): void;
}
interface DecoderInside extends Cursor, Pick<Decoder, "decode"> {
  decodeUtf8String(byteLength: number, headerOffset: number): string;
  decodeBinary(byteLength: number, headerOffset: number): Uint8Array;
  doDecodeSync(): unknown;
  setBuffer(bytes: Uint8Array): void;
  pushArrayState(size: number): void;
  pushMapState(size: number): void;
  mapKeyConverter: (key: unknown) => unknown;
}

// The casts name the private members. The tests fail if the library renames one.
const OpenEncoder = Encoder as unknown as new (options?: EncoderOptions) => EncoderInside;
const OpenDecoder = Decoder as unknown as new (options?: DecoderOptions) => DecoderInside;

/** Use this only for data that Skein itself reads back. Other programs may reject WTF-8. */
export class ExactEncoder extends OpenEncoder {
  override encodeString(text: string): void {
    super.encodeString(text);
    if (text.length <= exactUnitsMax || !halfPair.test(text)) return;
    // U+FFFD takes three bytes too, so the length is right already.
    const exact = toWtf8(text);
    this.bytes.set(exact, this.pos - exact.length);
  }

  override encodeNumber(value: number): void {
    if (Object.is(value, -0)) this.encodeNumberAsFloat(value);
    else super.encodeNumber(value);
  }

  override encodeMap(map: object, depth: number): void {
    // The decoder rejects this key, so storing it would make everything after it unreadable.
    if (Object.hasOwn(map, "__proto__")) throw new TypeError("the key __proto__ cannot be stored");
    super.encodeMap(map, depth);
  }
}

export class ExactDecoder extends OpenDecoder {
  override decodeUtf8String(byteLength: number, headerOffset: number): string {
    const text = super.decodeUtf8String(byteLength, headerOffset);
    if (byteLength <= exactBytesMax) return text;
    const from = this.pos - byteLength;
    // A byte order mark begins with this byte.
    if (this.bytes[from] !== 0xef && !text.includes("\ufffd")) return text;
    return fromWtf8(Buffer.from(this.bytes.buffer, this.bytes.byteOffset + from, byteLength));
  }
}

/** Upper bounds on the heap. The largest item is an empty `Buffer`, and the key "1000" allocates an array. */
const itemBytes = 128;
const indexKeyBytes = 12 * 1024;
const keptBytesMax = 4 * 1024;

/**
 * Decodes messages from an untrusted sender. The library allocates whatever a header announces, so five bytes could
 * take 256 MiB. Its options bound each list, but not their sum. This calls `onExceeded`, which must throw, before one
 * message would take more than `heapBytesMax`.
 */
export class BoundedDecoder extends ExactDecoder {
  readonly #onExceeded: () => never;
  readonly #bytesMax: number;
  #bytesLeft = 0;

  constructor(heapBytesMax: number, onExceeded: () => never) {
    super();
    this.#bytesMax = heapBytesMax;
    this.#onExceeded = onExceeded;
    const convert = this.mapKeyConverter;
    this.mapKeyConverter = (key) => {
      if (typeof key === "number" || (typeof key === "string" && /^\d{1,4}$/.test(key)))
        this.#spend(indexKeyBytes);
      return convert(key);
    };
  }

  override doDecodeSync(): unknown {
    this.#bytesLeft = this.#bytesMax;
    const message = super.doDecodeSync();
    // An idle connection must not keep its last message in memory. Trailing bytes are left for `decode` to report.
    if (this.pos === this.bytes.length && this.pos > keptBytesMax)
      this.setBuffer(new Uint8Array(0));
    return message;
  }

  override pushArrayState(size: number): void {
    this.#spend((size + 1) * itemBytes);
    super.pushArrayState(size);
  }

  override pushMapState(size: number): void {
    this.#spend((2 * size + 1) * itemBytes);
    super.pushMapState(size);
  }

  #spend(bytes: number): void {
    if ((this.#bytesLeft -= bytes) < 0) this.#onExceeded();
  }
}

function toWtf8(text: string): Uint8Array {
  const pieces = text.split(halfPair).map((piece, at) => {
    if (at % 2 === 0) return Buffer.from(piece);
    const unit = piece.charCodeAt(0);
    return Uint8Array.of(0xed, 0x80 | ((unit >> 6) & 0x3f), 0x80 | (unit & 0x3f));
  });
  return Buffer.concat(pieces);
}

/** Unlike TextDecoder, a Buffer keeps a byte order mark. */
function fromWtf8(bytes: Buffer): string {
  let text = "";
  let from = 0;
  for (let at = bytes.indexOf(0xed); at >= 0; at = bytes.indexOf(0xed, from)) {
    const [high = 0, low = 0] = bytes.subarray(at + 1, at + 3);
    const unit = 0xd000 | ((high & 0x3f) << 6) | (low & 0x3f);
    text += bytes.toString("utf8", from, at) + String.fromCharCode(unit);
    from = at + 3;
  }
  return text + bytes.toString("utf8", from);
}

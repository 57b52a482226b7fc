// Length-prefixed MessagePack frames over a pipe, in both directions.

import { Encoder } from "@msgpack/msgpack";
import { ExactDecoder } from "../../../lib/msgpack.ts";

let encoder = new Encoder();
const decoder = new ExactDecoder();

/** An encoder never shrinks its buffer, so it is replaced after a frame larger than this. */
const encoderBytesMax = 1_024 * 1_024;

/** A worker's inputs are bounded by the largest payload, so no frame is near this. */
const frameBytesMax = 1_024 * 1_024 * 1_024;

export function encodeSlotFrame(messages: readonly unknown[]): Uint8Array {
  const body = encoder.encodeSharedRef(messages);
  const frame = Buffer.allocUnsafe(4 + body.length);
  frame.writeUInt32BE(body.length);
  frame.set(body, 4);
  if (body.length > encoderBytesMax) encoder = new Encoder();
  return frame;
}

/** Cuts frames out of chunks as they arrive. The bytes in messages are views into the chunks. */
export class SlotFrameReader {
  readonly #bytesMax: number;
  #chunks: Uint8Array[] = [];
  #length = 0;
  #needed = 4;

  constructor(bytesMax = frameBytesMax) {
    this.#bytesMax = bytesMax;
  }

  /** Returns the messages of all complete frames. Throws if the bytes are not valid frames. */
  push(chunk: Uint8Array): unknown[] {
    // Avoid a Buffer. Callers get views of these bytes, and Buffer.slice does not copy.
    const bytes = new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length);
    this.#chunks.push(bytes);
    this.#length += bytes.length;
    // A large frame comes in many chunks: they are joined once, when the last one is here.
    if (this.#length < this.#needed) return [];
    const messages: unknown[] = [];
    const rest = this.#read(joined(this.#chunks, this.#length), messages);
    this.#chunks = rest.length === 0 ? [] : [rest];
    this.#length = rest.length;
    this.#needed = rest.length < 4 ? 4 : 4 + this.#lengthAt(rest, 0);
    return messages;
  }

  #read(bytes: Uint8Array, messages: unknown[]): Uint8Array {
    let offset = 0;
    while (bytes.length - offset >= 4) {
      const length = this.#lengthAt(bytes, offset);
      const end = offset + 4 + length;
      if (end > bytes.length) break;
      const batch = decoder.decode(bytes.subarray(offset + 4, end));
      if (!Array.isArray(batch))
        throw new TypeError("a frame between slot and worker is not an array");
      for (const message of batch) messages.push(message);
      offset = end;
    }
    return bytes.subarray(offset);
  }

  #lengthAt(bytes: Uint8Array, offset: number): number {
    const length = new DataView(bytes.buffer, bytes.byteOffset + offset, 4).getUint32(0);
    if (length > this.#bytesMax) throw new RangeError(`a frame claims ${length} bytes`);
    return length;
  }
}

function joined(chunks: readonly Uint8Array[], length: number): Uint8Array {
  const [first] = chunks;
  if (first && chunks.length === 1) return first;
  const all = new Uint8Array(length);
  let offset = 0;
  for (const chunk of chunks) {
    all.set(chunk, offset);
    offset += chunk.length;
  }
  return all;
}

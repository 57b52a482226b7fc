// The frames on a link between two members of a gang.
//
//   frame     u8 kind, u32 number (big endian), and for a message `number` bytes

import { limits } from "../../../protocol/limits.ts";

export const frameKind = {
  message: 1,
  /** The sender's task has consumed messages that cost `number` bytes, so the peer may send that many more. */
  credit: 2,
  /** The sender has reached one step of a barrier. */
  barrier: 3,
  /** The sender has messages that wait for credit. */
  stalled: 4,
  /** The sender's task has returned. Nothing follows. */
  end: 5,
} as const;

export type FrameKind = (typeof frameKind)[keyof typeof frameKind];

const headBytes = 5;
const kinds: readonly number[] = Object.values(frameKind);

export function frameHead(kind: FrameKind, number = 0): Buffer {
  const head = Buffer.allocUnsafe(headBytes);
  head[0] = kind;
  head.writeUInt32BE(number, 1);
  return head;
}

export interface FrameHandlers {
  /** Called for every frame. For a message, this comes before its memory is allocated. */
  readonly onHead: (kind: FrameKind, number: number) => void;
  /** The bytes fill an ArrayBuffer of their own, so any typed array can be laid over them. */
  readonly onMessage: (bytes: Uint8Array<ArrayBuffer>) => void;
}

/** Cuts frames out of chunks as they arrive. It copies each byte of a message once. */
export class GangFrameReader {
  readonly #handlers: FrameHandlers;
  readonly #head = Buffer.alloc(headBytes);
  #message: Uint8Array<ArrayBuffer> | undefined;
  /** How much of the head, or of the message, has arrived. */
  #filled = 0;

  constructor(handlers: FrameHandlers) {
    this.#handlers = handlers;
  }

  /** @throws RangeError if the bytes are not valid frames */
  push(chunk: Buffer): void {
    for (let offset = 0; offset < chunk.length;) {
      const target = this.#message ?? this.#head;
      const copied = chunk.copy(target, this.#filled, offset);
      offset += copied;
      this.#filled += copied;
      if (this.#filled < target.length) return;
      this.#filled = 0;
      if (this.#message) this.#deliver(this.#message);
      else this.#readHead();
    }
  }

  #readHead(): void {
    const kind = this.#head.readUInt8(0);
    const number = this.#head.readUInt32BE(1);
    if (!isKind(kind)) throw new RangeError(`unknown frame kind ${kind}`);
    if (kind === frameKind.message && number > limits.gangMessageBytesMax) {
      throw new RangeError(`a message claims ${number} bytes`);
    }
    this.#handlers.onHead(kind, number);
    if (kind !== frameKind.message) return;
    this.#message = new Uint8Array(Buffer.allocUnsafeSlow(number).buffer);
    if (number === 0) this.#deliver(this.#message);
  }

  #deliver(message: Uint8Array<ArrayBuffer>): void {
    this.#message = undefined;
    this.#handlers.onMessage(message);
  }
}

function isKind(kind: number): kind is FrameKind {
  return kinds.includes(kind);
}

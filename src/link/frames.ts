// Writes and reads the frames of a WebSocket client (RFC 6455, section 5), without extensions.
//
// `ws` does this everywhere else in Skein. But applications bundle `skein/producer`, and bundlers break on the
// optional addons of `ws` and on its `require` calls. The WebSocket of Node 22 cannot let an idle process exit.

export const opcodes = {
  continuation: 0,
  text: 1,
  binary: 2,
  close: 8,
  ping: 9,
  pong: 10,
} as const;

const knownOpcodes: ReadonlySet<number> = new Set(Object.values(opcodes));
const finalBit = 0x80;
const reservedBits = 0x70;
const maskBit = 0x80;
/** The longest payload whose length fits into the second byte, and the longest of a control frame. */
const shortBytesMax = 125;

export function encodeFrame(opcode: number, payload: string | Buffer): Buffer {
  const length = Buffer.byteLength(payload);
  const lengthBytes = length <= shortBytesMax ? 0 : length <= 0xff_ff ? 2 : 8;
  const start = 6 + lengthBytes;
  const frame = Buffer.allocUnsafe(start + length);
  frame[0] = finalBit | opcode;
  frame[1] = maskBit | (lengthBytes === 0 ? length : lengthBytes === 2 ? 126 : 127);
  if (lengthBytes === 2) frame.writeUInt16BE(length, 2);
  if (lengthBytes === 8) frame.writeBigUInt64BE(BigInt(length), 2);
  const mask = nextMask();
  frame.writeInt32LE(mask, start - 4);
  if (typeof payload === "string") frame.write(payload, start);
  else frame.set(payload, start);
  for (let i = 0; i < length; i++)
    frame[start + i] = (frame[start + i] ?? 0) ^ (mask >> (8 * (i & 3)));
  return frame;
}

const masks = new Int32Array(256);
let masksLeft = 0;

function nextMask(): number {
  if (masksLeft === 0) masksLeft = crypto.getRandomValues(masks).length;
  return masks[--masksLeft] ?? 0;
}

interface Header {
  readonly opcode: number;
  readonly isFinal: boolean;
  /** Where the payload begins and ends. */
  readonly start: number;
  readonly end: number;
}

/** Turns a server's bytes into messages and control frames. A proxy may split a message into fragments. */
export class FrameReader {
  readonly #bytesMax: number;
  readonly #take: (opcode: number, payload: Buffer) => void;
  /** The beginning of a frame, which is joined only once it has `#needed` bytes. */
  #chunks: Buffer[] = [];
  #bytes = 0;
  #needed = 0;
  #message: { readonly opcode: number; readonly parts: Buffer[]; bytes: number } | undefined;

  /** `bytesMax` limits a message. It is checked against each header, before the payload is buffered. */
  constructor(bytesMax: number, take: (opcode: number, payload: Buffer) => void) {
    this.#bytesMax = bytesMax;
    this.#take = take;
  }

  /** @throws RangeError if the bytes break the protocol or the limit. The connection must then be closed. */
  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    if (this.#bytes < this.#needed) return;
    let rest = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks);
    for (;;) {
      const header = readHeader(rest);
      if (header) this.#check(header);
      this.#needed = header?.end ?? 0;
      if (!header || rest.length < header.end) break;
      this.#accept(header, rest.subarray(header.start, header.end));
      rest = rest.subarray(header.end);
    }
    this.#chunks = rest.length > 0 ? [rest] : [];
    this.#bytes = rest.length;
  }

  #check({ opcode, isFinal, start, end }: Header): void {
    if (opcode >= opcodes.close) {
      if (isFinal && end - start <= shortBytesMax) return;
      throw new RangeError("a control frame is fragmented or too long");
    }
    if ((opcode === opcodes.continuation) !== (this.#message !== undefined))
      throw new RangeError("the fragments of a message are out of order");
    if ((this.#message?.bytes ?? 0) + end - start > this.#bytesMax)
      throw new RangeError(`a message exceeds ${this.#bytesMax} bytes`);
  }

  #accept({ opcode, isFinal }: Header, payload: Buffer): void {
    if (isFinal && opcode !== opcodes.continuation) return this.#take(opcode, payload);
    const message = (this.#message ??= { opcode, parts: [], bytes: 0 });
    if (payload.length > 0) message.parts.push(payload);
    message.bytes += payload.length;
    if (!isFinal) return;
    this.#message = undefined;
    this.#take(message.opcode, Buffer.concat(message.parts));
  }
}

/** Returns undefined if the header is incomplete. */
function readHeader(bytes: Buffer): Header | undefined {
  const [first, second] = [bytes[0], bytes[1]];
  if (first === undefined || second === undefined) return undefined;
  const opcode = first & 0x0f;
  if (first & reservedBits || second & maskBit || !knownOpcodes.has(opcode))
    throw new RangeError("the data is not a WebSocket frame of a server");
  const start = second <= shortBytesMax ? 2 : second === 126 ? 4 : 10;
  if (bytes.length < start) return undefined;
  const length =
    start === 2 ? second : start === 4 ? bytes.readUInt16BE(2) : Number(bytes.readBigUInt64BE(2));
  return { opcode, isFinal: first >= finalBit, start, end: start + length };
}

// Writes and reads the frames of a WebSocket client (RFC 6455, section 5), without extensions.
//
// `ws` does this everywhere else in Skein. But applications bundle `skein/producer`, and bundlers break on the
// optional addons of `ws` and on its `require` calls. Node's own WebSocket cannot let an idle process exit.

export const continuationFrame = 0;
export const textFrame = 1;
export const binaryFrame = 2;
export const closeFrame = 8;
export const pingFrame = 9;
export const pongFrame = 10;

const finalBit = 0x80;
const maskBit = 0x80;
/** The longest payload whose length fits into the second byte, and the longest of a control frame. */
const shortBytesMax = 125;
const opcodes = [continuationFrame, textFrame, binaryFrame, closeFrame, pingFrame, pongFrame];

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

/**
 * Returns a function that turns a server's bytes into messages and control frames. A proxy may split a message into
 * fragments. `bytesMax` limits a message, and is checked against each header before the payload is buffered.
 *
 * The function throws a RangeError if the bytes break the protocol or the limit. The connection must then be closed.
 */
export function frameReader(
  bytesMax: number,
  take: (opcode: number, payload: Buffer) => void,
): (chunk: Buffer) => void {
  /** The beginning of a frame, which is joined only when no byte is missing. */
  let chunks: Buffer[] = [];
  let missing = 0;
  let fragments: Buffer[] | undefined;
  let room = bytesMax;

  const check = (opcode: number, isFinal: boolean, length: number) => {
    if (opcode >= closeFrame) {
      if (!isFinal || length > shortBytesMax) throw new RangeError("invalid control frame");
    } else if ((opcode === continuationFrame) === !fragments) {
      throw new RangeError("fragments out of order");
    } else if (length > room) throw new RangeError(`a message exceeds ${bytesMax} bytes`);
  };

  const accept = (opcode: number, isFinal: boolean, payload: Buffer) => {
    if (isFinal && opcode !== continuationFrame) return take(opcode, payload);
    fragments ??= [];
    if (payload.length > 0) fragments.push(payload);
    room -= payload.length;
    if (!isFinal) return;
    // A link makes no difference between text and binary messages.
    take(binaryFrame, Buffer.concat(fragments));
    fragments = undefined;
    room = bytesMax;
  };

  return (chunk) => {
    chunks.push(chunk);
    missing -= chunk.length;
    if (missing > 0) return;
    let rest = chunks.length === 1 ? chunk : Buffer.concat(chunks);
    while (rest.length >= 2) {
      const [first = 0, second = 0] = rest;
      // A reserved bit makes the opcode unknown.
      const opcode = first & ~finalBit;
      const isFinal = first >= finalBit;
      if (second & maskBit || !opcodes.includes(opcode)) throw new RangeError("invalid frame");
      const start = second <= shortBytesMax ? 2 : second === 126 ? 4 : 10;
      if (rest.length < start) break;
      const length =
        start === 2 ? second : start === 4 ? rest.readUInt16BE(2) : Number(rest.readBigUInt64BE(2));
      check(opcode, isFinal, length);
      missing = start + length - rest.length;
      if (missing > 0) break;
      accept(opcode, isFinal, rest.subarray(start, start + length));
      rest = rest.subarray(start + length);
    }
    chunks = rest.length > 0 ? [rest] : [];
  };
}

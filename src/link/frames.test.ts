import * as fc from "fast-check";
import { expect, test } from "vitest";
import { binaryFrame, continuationFrame, pingFrame, textFrame } from "./frames.ts";
import { encodeFrame, frameReader } from "./frames.ts";

const seeded = { seed: 1, numRuns: 300 };

/** A server's frame, written without the code under test. */
function frame(opcode: number, payload: Uint8Array, isFinal = true): Buffer {
  const { length } = payload;
  const long = Buffer.from(length.toString(16).padStart(16, "0"), "hex");
  const size =
    length < 126 ? [length] : length < 65_536 ? [126, ...long.subarray(6)] : [127, ...long];
  return Buffer.concat([Buffer.from([(isFinal ? 128 : 0) + opcode, ...size]), payload]);
}

function pieces(bytes: Buffer, cuts: readonly number[]): Buffer[] {
  const ends = [...cuts.map((cut) => cut % (bytes.length + 1)), bytes.length];
  return ends.toSorted((a, b) => a - b).map((end, i, all) => bytes.subarray(all[i - 1] ?? 0, end));
}

function read(chunks: readonly Buffer[], bytesMax = 100_000) {
  const taken: [opcode: number, payload: string][] = [];
  const push = frameReader(bytesMax, (opcode, bytes) => {
    taken.push([opcode, bytes.toString("latin1")]);
  });
  try {
    for (const chunk of chunks) push(chunk);
    return { taken, error: undefined };
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return { taken, error: error.message };
  }
}

const cuts = fc.array(fc.oneof(fc.nat(12), fc.nat()), { maxLength: 8 });
const payloads = fc
  .tuple(
    fc.oneof(fc.nat(300), fc.constantFrom(125, 126, 65_535, 65_536)),
    fc.string({ minLength: 1 }),
  )
  .map(([length, fill]) => Buffer.alloc(length, fill));

test("messages are read unchanged, however they are fragmented and chunked", async () => {
  const messages = fc.array(fc.tuple(payloads, cuts), { maxLength: 4 });
  const property = fc.property(messages, cuts, (all, chunkCuts) => {
    const frames = all.flatMap(([payload, at]) =>
      pieces(payload, at).flatMap((part, i, parts) => [
        frame(i === 0 ? textFrame : continuationFrame, part, i === parts.length - 1),
        frame(pingFrame, Buffer.from("p")),
      ]),
    );
    const { taken, error } = read(pieces(Buffer.concat(frames), chunkCuts));
    expect(error).toBeUndefined();
    const texts = taken.flatMap(([opcode, text]) => (opcode === pingFrame ? [] : text));
    expect(texts).toEqual(all.map(([payload]) => payload.toString("latin1")));
    expect(taken).toHaveLength(all.length + frames.length / 2);
  });
  await fc.assert(property, seeded);
});

test("a stream that is cut yields only its complete messages", async () => {
  const property = fc.property(payloads, fc.nat(), (payload, at) => {
    const one = frame(textFrame, payload);
    const { taken } = read([one, one.subarray(0, at % one.length)]);
    expect(taken).toEqual([[textFrame, payload.toString("latin1")]]);
  });
  await fc.assert(property, seeded);
});

test("damaged bytes have the same effect in any chunks, and never yield more than the limit", async () => {
  const parts = [
    frame(1, Buffer.alloc(130), false),
    frame(9, Buffer.alloc(2)),
    frame(0, Buffer.alloc(9)),
  ];
  const damage = fc.array(fc.tuple(fc.constantFrom(0, 1, 2, 3, 134, 135, 138, 139), fc.nat(255)));
  const errors = new Set<string | undefined>();
  const property = fc.property(damage, fc.uint8Array(), cuts, (changes, tail, at) => {
    const bytes = Buffer.concat([...parts, tail]);
    for (const [index, byte] of changes.slice(0, 2)) bytes[index] = byte;
    const whole = read([bytes], 200);
    expect(read(pieces(bytes, at), 200)).toEqual(whole);
    expect(whole.taken.filter(([, text]) => text.length > 200)).toEqual([]);
    errors.add(whole.error);
  });
  await fc.assert(property, { ...seeded, numRuns: 2_000 });
  // Every check was reached, and some streams passed.
  expect(errors.size).toBe(5);
});

test("a message above the limit is rejected at its header, also in fragments", () => {
  const tooLong = { taken: [], error: "a message exceeds 10 bytes" };
  expect(read([Buffer.from("817fffffffffffffffff", "hex")], 10)).toEqual(tooLong);
  const first = frame(textFrame, Buffer.alloc(6), false);
  expect(read([first, Buffer.from([128, 5])], 10)).toEqual(tooLong);
  expect(read([first, frame(0, Buffer.alloc(4))], 10).taken).toHaveLength(1);
});

test("a client's frame is a server's frame with a mask", async () => {
  const property = fc.property(payloads, (payload) => {
    const plain = frame(binaryFrame, payload);
    const start = plain.length - payload.length;
    const masked = encodeFrame(binaryFrame, payload);
    const body = masked.subarray(start + 4).map((byte, i) => byte ^ (masked[start + (i % 4)] ?? 0));
    plain[1] = (plain[1] ?? 0) + 128;
    expect(Buffer.concat([masked.subarray(0, start), body]).equals(plain)).toBe(true);
  });
  await fc.assert(property, { ...seeded, numRuns: 50 });
});

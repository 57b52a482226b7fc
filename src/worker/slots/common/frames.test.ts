import * as fc from "fast-check";
import { expect, test } from "vitest";
import { anyCuts, cutAt } from "../../../protocol/chunks.fixture.ts";
import { encodeSlotFrame, SlotFrameReader } from "./frames.ts";

const message = fc.record(
  { text: fc.string({ unit: "grapheme" }), n: fc.maxSafeInteger(), bytes: fc.uint8Array() },
  { noNullPrototype: true },
);
const batches = fc.array(fc.array(message, { maxLength: 3 }), { maxLength: 4 });

test("each message arrives once, in order, and as soon as its frame is whole", async () => {
  const property = fc.property(batches, anyCuts, (all, cuts) => {
    const frames = all.map((batch) => encodeSlotFrame(batch));
    const reader = new SlotFrameReader();
    const seen: unknown[] = [];
    let fed = 0;
    for (const chunk of cutAt(Buffer.concat(frames), cuts)) {
      seen.push(...reader.push(chunk));
      fed += chunk.length;
      const whole = all.filter((_, i) => Buffer.concat(frames.slice(0, i + 1)).length <= fed);
      expect(seen).toEqual(whole.flat());
    }
  });
  await fc.assert(property, { numRuns: 200 });
});

test("a task's garbage on the pipe does not disturb the frames of another slot", async () => {
  const property = fc.property(fc.uint8Array({ maxLength: 30 }), message, (garbage, next) => {
    try {
      new SlotFrameReader().push(Uint8Array.of(0, 0, 0, garbage.length, ...garbage));
    } catch (error) {
      expect(error).toBeInstanceOf(Error);
    }
    expect(new SlotFrameReader().push(encodeSlotFrame([next]))).toEqual([next]);
  });
  await fc.assert(property, { numRuns: 500 });
});

test("a length above the limit is refused before its bytes are collected", async () => {
  const property = fc.property(
    fc.integer({ min: 101, max: 2 ** 31 - 1 }),
    anyCuts,
    (length, cuts) => {
      const head = Buffer.alloc(4);
      head.writeUInt32BE(length);
      const reader = new SlotFrameReader(100);
      expect(() => cutAt(head, cuts).map((chunk) => reader.push(chunk))).toThrow(RangeError);
    },
  );
  await fc.assert(property);
});

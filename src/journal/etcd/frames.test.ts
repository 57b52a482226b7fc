import { describe, expect, it } from "vitest";
import * as fc from "fast-check";
import { GrpcFrameReader, frame } from "./frames.ts";

describe("frames of gRPC", () => {
  it("come back whole from chunks of any size", async () => {
    const messages = fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 6 });
    await fc.assert(
      fc.property(messages, fc.integer({ min: 1, max: 60 }), (given, size) => {
        const bytes = Buffer.concat(given.map(frame));
        const reader = new GrpcFrameReader();
        const found: Uint8Array[] = [];
        for (let at = 0; at < bytes.length; at += size) {
          found.push(...reader.push(bytes.subarray(at, at + size)));
        }
        expect(found.map((one) => Uint8Array.from(one))).toEqual(given);
      }),
    );
  });

  it("that are compressed or far too large throw", () => {
    expect(() => new GrpcFrameReader().push(Buffer.from([1, 0, 0, 0, 0]))).toThrow("compressed");
    expect(() => new GrpcFrameReader().push(Buffer.from([0, 255, 0, 0, 0]))).toThrow("bytes");
  });
});

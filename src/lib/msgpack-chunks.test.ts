import { expect, test } from "vitest";
import { ChunkReader, ChunkWriter } from "./msgpack-chunks.ts";
import { ExactDecoder, ExactEncoder } from "./msgpack.ts";

const binary = (length: number) => Buffer.alloc(length, `${length} bytes`);
const values = [
  -0,
  `\ufeff${"é".repeat(300)}\ud800`,
  { parts: [0, 5, 1_023, 1_024, 70_000].map(binary), after: null },
  Array.from({ length: 300 }, () => binary(1_500)),
];
const whole = (value: unknown) => Buffer.from(new ExactEncoder().encode(value));

/** Reuses one buffer, as the reader of a file does. */
function* cut(bytes: Buffer, size: number): Generator<Uint8Array> {
  const chunk = Buffer.alloc(size);
  for (let at = 0; at < bytes.length; at += size) yield chunk.subarray(0, bytes.copy(chunk, 0, at));
}

test("what is written in chunks is one ordinary document", () => {
  const writer = new ChunkWriter();
  writer.beginMap(1);
  writer.write("values");
  writer.beginArray(values.length);
  const chunks = values.flatMap((value) => {
    writer.write(value);
    return [...writer.take()];
  });
  const decoded = new ExactDecoder().decode(Buffer.concat(chunks));
  expect(whole(decoded).equals(whole({ values }))).toBe(true);
  expect(Math.max(...chunks.map(({ length }) => length))).toBeLessThan(300_000);
});

test.each([1, 7, 4_096, 1_000_000])(
  "a document is read exactly from chunks of %i bytes",
  (size) => {
    const many = Array.from({ length: 20 }, (_, i) => i);
    const reader = new ChunkReader(cut(whole({ values, many }), size));
    expect([reader.beginMap(), reader.read()]).toEqual([2, "values"]);
    expect(whole([...reader.items()]).equals(whole(values))).toBe(true);
    expect([reader.read(), [...reader.items()]]).toEqual(["many", many]);
  },
);

test("a truncated document is an error", () => {
  const reader = new ChunkReader(cut(whole(values).subarray(0, 9_000), 100));
  expect(() => [...reader.items()]).toThrow("ends in the middle of a value");
});

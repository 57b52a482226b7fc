import fc from "fast-check";
import { expect, test } from "vitest";
import { capture, captureInputs } from "./capture.ts";
import { encodeValue } from "./encode.ts";
import { parseExact } from "./exact-json.ts";

test("a copy is serialized as its original is", () => {
  const kinds = {
    withBigInt: true,
    withDate: true,
    withMap: true,
    withSet: true,
    withTypedArray: true,
    withNullPrototype: true,
    withSparseArray: true,
  };
  const holds = fc.property(
    fc.anything(kinds),
    (value) => encodeValue(capture([value])) === encodeValue([value]),
  );
  fc.assert(holds, { seed: 1 });
  const row = '{"b":1,"2025":12345678901234567890123}';
  expect(encodeValue(capture(parseExact(row)))).toBe(row);
});

test("a copy does not follow later changes of any kind of object", () => {
  class Query {
    page = 1;
  }
  class Counter {
    #count = 0;
    add(): void {
      this.#count++;
    }
    toJSON(): number {
      return this.#count;
    }
  }
  const query = new Query();
  const value = {
    map: new Map([[1, new Set([query])]]),
    counter: new Counter(),
    date: new Date(0),
    url: new URL("http://127.0.0.1/a"),
    bytes: Buffer.from("abc").subarray(1),
    error: Object.assign(new TypeError("no"), { code: 1 }),
  };
  const [before, copy] = [encodeValue(value), capture(value)];
  query.page++;
  value.counter.add();
  value.date.setTime(1);
  value.url.pathname = "/b";
  value.bytes.fill(0);
  value.error.code++;
  expect(encodeValue(copy)).toBe(before);
});

test("what inputs share is copied once, and signals and generators are not copied", () => {
  const [scene, { signal }] = [{ points: [1, 2] }, new AbortController()];
  const [first, second] = captureInputs([1, 2].map((frame) => ({ frame, scene })));
  expect(first?.scene).toBe(second?.scene);
  expect(first?.scene).not.toBe(scene);
  expect(capture({ signal }).signal).toBe(signal);
  const source = [1].values();
  expect(captureInputs(source)).toBe(source);
});

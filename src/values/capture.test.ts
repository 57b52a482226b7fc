import * as fc from "fast-check";
import { expect, test } from "vitest";
import { capture, captureInputs } from "./capture.ts";
import { encodeValue } from "./encode.ts";
import { parseExact } from "../text/exact-json.ts";

test("a copy is serialized as its original is", async () => {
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
  await fc.assert(holds, { seed: 1 });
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

test("a large part that inputs share is copied once, and signals and generators are not copied", () => {
  const [scene, { signal }] = [{ points: Array(100).fill(1) }, new AbortController()];
  const [first, second] = captureInputs([1, 2].map((frame) => ({ frame, scene })));
  expect(first?.scene).toBe(second?.scene);
  expect(first?.scene).not.toBe(scene);
  expect(capture({ signal }).signal).toBe(signal);
  const source = [1].values();
  expect(captureInputs(source)).toBe(source);
});

class Digest extends Uint8Array {
  toJSON(): string {
    return this.join("-");
  }
}

class Endpoint extends URL {
  constructor(path: string) {
    super(`http://127.0.0.1/${path}`);
  }
}

class Tags extends Set<string> {
  toJSON(): string {
    return [...this].join();
  }
}

test.each<[string, object]>([
  ["bytes with a toJSON", Digest.of(1, 2)],
  ["a subclass of URL", new Endpoint("a")],
  ["a date with its own toJSON", Object.assign(new Date(0), { toJSON: () => "1970" })],
  ["a toJSON that reads its key", { toJSON: (key: string) => key }],
  ["an array with its own iterator", Object.assign([1], { [Symbol.iterator]: () => [].values() })],
  [
    "a toJSON that returns a copy of its object",
    {
      id: 1,
      toJSON() {
        return { ...this, id: 2 };
      },
    },
  ],
])("copying does not change how it is serialized: %s", (_, value) => {
  expect(encodeValue(capture({ value }))).toBe(encodeValue({ value }));
  expect(encodeValue(captureInputs([value])[0])).toBe(encodeValue(value));
});

test("a collection of inputs is iterated, even if it has a toJSON", () => {
  const [set, list] = [new Tags(["a"]), Object.assign(["a"], { toJSON: () => "a" })];
  const copies = [set, list].map(captureInputs);
  set.clear();
  list.pop();
  expect(copies).toEqual([new Set(["a"]), ["a"]]);
});

test("the getters of a copy can read private fields", () => {
  class Options {
    readonly #queue = "mail";
    priority = 1;
    get queue(): string {
      return this.#queue;
    }
  }
  expect(capture(new Options()).queue).toBe("mail");
  expect(encodeValue(capture(new Options()))).toBe(encodeValue(new Options()));
});

test("a cycle is reported at the same path in a copy", () => {
  const a = { b: [] as object[] };
  a.b.push(a, a);
  expect(() => encodeValue(capture({ a }))).toThrow("at .a.b[0]: it contains a circular");
});

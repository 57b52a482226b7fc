import { Readable } from "node:stream";
import { runInNewContext } from "node:vm";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { filesIn } from "../protocol/lines.ts";
import { decodeValue, shownInput, toPlain } from "./decode.ts";
import { encodeValue } from "./encode.ts";
import { BadValue } from "./bad-value.ts";
import { binaryTypes, fileTag, type FileRef } from "../protocol/data/values.ts";
import { fileMark, referenceMark } from "./inspect.ts";
import { withoutSpellings } from "../protocol/data/spellings.ts";

class TestFile {
  readonly [fileMark] = true;
}
const makeFile = (file: FileRef) => Object.assign(new TestFile(), file);
const ref: FileRef = { hash: "a".repeat(64), size: 3, encoding: "bytes", name: "a.bam" };
const decode = (json: string) => decodeValue(json, makeFile);
const sent = (value: unknown) => decode(encodeValue(value));
const found = (text: string) => filesIn(Buffer.from(text));
const settings = { numRuns: 500 };

const words = fc.constantFrom("$skein", "of", "Map", "File", "__proto__", "constructor", '"$}\\');
const files = fc
  .tuple(fc.nat(9), words)
  .map(([n, name]) => makeFile({ ...ref, hash: String(n).repeat(64), name }));
const { value: values } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 4 },
    fc.oneof(words, files, fc.bigInt(), fc.float32Array(), fc.integer(), fc.string()),
    fc.constantFrom<unknown>(null, NaN, -Infinity, fileTag(ref), { $skein: 0 }),
    fc.array(tie("value"), { maxLength: 3 }),
    fc.array(tie("value"), { maxLength: 3 }).map((items) => new Set(items)),
    fc.tuple(tie("value"), tie("value")).map((pair) => new Map([pair])),
    fc.array(fc.tuple(words, tie("value")), { maxLength: 3 }).map((all) => Object.fromEntries(all)),
  ),
}));

describe("a value", () => {
  it.each([
    [new Map([["a", 1]]), '{"$skein":"Map","of":[["a",1]]}', '[["a",1]]'],
    [new Set([1]), '{"$skein":"Set","of":[1]}', "[1]"],
    [-12n, '{"$skein":"BigInt","of":"-12"}', '"-12"'],
    [NaN, '{"$skein":"Number","of":"NaN"}', '"NaN"'],
    [Float32Array.of(1), '{"$skein":"Float32Array","of":"AACAPw=="}', '"AACAPw=="'],
    [Buffer.from("hi"), '{"$skein":"Buffer","of":"aGk="}', '"aGk="'],
    [Uint8Array.of(1, 2, 3).buffer, '{"$skein":"ArrayBuffer","of":"AQID"}', '"AQID"'],
    [new DataView(new ArrayBuffer(0)), '{"$skein":"DataView","of":""}', '""'],
    [{ $skein: 0 }, '{"$skein":"Object","of":[["$skein",0]]}', '{"$skein":0}'],
    [makeFile(ref), JSON.stringify({ $skein: "File", ...ref }), JSON.stringify(ref)],
  ])("such as %o has a tag and a plain form", (value, tagged, plain) => {
    expect(encodeValue(value)).toBe(tagged);
    expect(decode(tagged)).toStrictEqual(value);
    expect(toPlain(tagged)).toBe(plain);
  });

  it("arrives as it was sent, and the search finds exactly its files", async () => {
    const holds = fc.property(values, (value) => {
      const hashes = new Set<string>();
      const json = encodeValue(value, { onFile: ({ hash }) => hashes.add(hash) });
      expect(decode(json)).toEqual(value);
      expect(found(json).map(({ hash }) => hash)).toEqual([...hashes]);
      expect(json).not.toContain('{"$skein":0}');
    });
    await fc.assert(holds, settings);
  });

  it("is written as JSON.stringify writes it wherever JSON is right, also beside a tag", async () => {
    class Point {
      x = 1;
      norm = () => this.x;
    }
    class Empty {}
    const shared = { toJSON: (key: string) => ({ key }) };
    const odd = [
      [new URL("http://localhost/"), new Point(), new Empty()],
      [undefined, () => 1, Symbol("s"), -0, Object(1), Object("a"), Object.create(null)],
      { a: undefined, b: shared, c: shared, d: { toJSON: () => undefined }, toJSON: 1 },
      Object.assign(new Map([[1, 2]]), { toJSON: () => "own" }),
      JSON.parse("[".repeat(1_000) + "]".repeat(1_000)),
    ];
    const holds = fc.property<[unknown]>(fc.jsonValue(), (value) => {
      const json = JSON.stringify(value);
      expect(withoutSpellings(encodeValue(value))).toBe(json);
      expect(toPlain(encodeValue([value, 1n]))).toBe(`[${json},"1"]`);
    });
    await fc.assert(holds, { ...settings, examples: odd.map((value) => [value]) });
  });

  it("that is a view sends only its own bytes, and owns them when it arrives", () => {
    const memory = Uint8Array.from({ length: 64 }, (_, i) => i).buffer;
    const types = [...binaryTypes].filter((type) => type.endsWith("Array") && type in globalThis);
    expect(types.length).toBeGreaterThanOrEqual(11);
    for (const type of types) {
      const view: Uint8Array = new (Reflect.get(globalThis, type))(memory, 8, 2);
      const arrived = sent(view) as Uint8Array;
      expect(arrived).toStrictEqual(view.slice());
      expect(arrived.buffer.byteLength).toBe(view.byteLength);
    }
  });

  it("that is an error keeps its stack, its cause and its own fields", () => {
    const error = Object.assign(new TypeError("no", { cause: new Error("why") }), { code: 7n });
    const arrived = sent(error) as Error;
    expect(arrived).toBeInstanceOf(TypeError);
    expect([arrived.message, arrived.stack]).toEqual(["no", error.stack]);
    expect(arrived.cause).toBeInstanceOf(Error);
    expect(Object.entries(arrived)).toEqual([["code", 7n]]);
    expect(JSON.parse(toPlain(encodeValue(error)))).toMatchObject({ message: "no", code: "7" });
  });

  it("may come from another realm", () => {
    const value: unknown = runInNewContext("[{}, new Map([[1, {}]]), Int8Array.of(1)]");
    expect(sent(value)).toStrictEqual([{}, new Map([[1, {}]]), Int8Array.of(1)]);
  });
});

describe("what would be lost", () => {
  class Secret {
    readonly #n = 1;
    get n() {
      return this.#n;
    }
  }
  const circle = { all: [] as unknown[] };
  circle.all.push(circle, circle);

  it.each<[string, unknown]>([
    ["at .page: it is a Promise. Await it", { page: Promise.resolve() }],
    ['at [1]["a b"]: it is a Promise', [0, { "a b": Promise.resolve() }]],
    ['at .get("x")[0]: it is a RegExp', new Map([["x", new Set([/x/])]])],
    ["at [1]: it is a RegExp", [{ field: 1n }, /x/]],
    ["at .keys()[0]: it is a RegExp", new Map([[/x/, 1]])],
    ["at .body: it is a stream", { body: Readable.from([]) }],
    ["at .body: it is a stream", { body: new ReadableStream() }],
    ["at [0]: it is a Blob. Store it with put()", [new Blob(["a"])]],
    ["at [0]: it is an iterator", [new Map().keys()]],
    ["at [0]: it is an instance of Secret", [new Secret()]],
    ["at [0]: it is an instance of WeakMap", [new WeakMap()]],
    ["at .all[0]: it contains a circular reference", circle],
    ["at .a: it is a Promise", { a: { toJSON: async () => 1 } }],
    ["at .a: not now", { a: { toJSON: () => expect.fail("not now") } }],
    ["at .a: it refers to a job's output", { a: { [referenceMark]: true, toJSON: () => 1 } }],
    ["it is a function", () => 1],
  ])("is refused: %s", (message, value) => {
    expect(() => encodeValue(value)).toThrow(message);
  });

  it("may be in a field of a result, where the empty object throws when it is used", () => {
    class Wallet extends Secret {}
    const { signal } = new AbortController();
    const value = { name: "a", signal, rules: [/x/], wallet: new Wallet(), other: new Wallet() };
    const json = encodeValue(value);
    const arrived = decodeValue(json, (file) => file) as typeof value;
    expect(arrived).toEqual(JSON.parse(JSON.stringify(value)));
    expect(toPlain(json)).toBe(JSON.stringify(value));
    expect(() => arrived.signal.aborted).toThrow("This AbortSignal was serialized as empty");
    expect(() => arrived.wallet.n).toThrow("This Wallet was serialized as empty");
    expect(() => "x".replace(arrived.rules[0] ?? "", "")).toThrow(
      "This RegExp was serialized as empty",
    );
  });
});

describe("JSON that no encoder wrote", () => {
  it.each([
    '{"$skein":0}',
    '{"$skein":"mine","of":[]}',
    '{"$skein":"Function","of":"AAAA"}',
    '{"$skein":"Map","of":[1]}',
    '{"$skein":"Set","of":[],"more":1}',
    '{"$skein":"BigInt","of":"1.5"}',
    '{"$skein":"File","hash":"../x","size":1}',
    `{"hash":"${ref.hash}","size":1,"$skein":"File"}`,
  ])("is data unless it is exactly a tag: %s", (json) => {
    expect(decode(json)).toStrictEqual(JSON.parse(json));
    expect([toPlain(json), found(json)]).toEqual([json, []]);
  });

  it("is refused if its bytes are broken", () => {
    const bytes = (of: string) => () => decode(`{"a":{"$skein":"Float32Array","of":"${of}"}}`);
    for (const text of ["AA!!AA==", "A", "AAAA AA==", "=="]) {
      expect(bytes(text)).toThrow("at .a: the Float32Array data is not valid base64");
    }
    expect(bytes("AAAA")).toThrow("at .a: the Float32Array has 3 bytes");
  });

  it.each(["../x", "a/../../x", "/etc/x", "..", ""])("cannot name a file %j", (name) => {
    const json = JSON.stringify([fileTag({ ...ref, name })]);
    expect(() => decode(json)).toThrow(/at \[0\]: .* is not a valid file name/);
    expect(() => toPlain(json, (file) => file.name)).toThrow(BadValue);
    expect(shownInput(json)).toBe(json);
  });

  it("may write a file with blanks, in another order, and without a name", () => {
    const json = `{ "$skein" : "File", "size": 3, "hash": "${ref.hash}" }`;
    expect(found(`1\n${json}\n${json}\n`)).toEqual([{ ...ref, name: ref.hash }]);
    expect(decode(json)).toBeInstanceOf(TestFile);
    expect(found(JSON.stringify(json))).toEqual([]);
  });

  it("stays as it is for commands if it has no tags", () => {
    for (const line of ['{ "id": 12345678901234567890 }', '{"$skein": not JSON']) {
      expect(toPlain(line)).toBe(line);
    }
  });

  it("never hides a file from the search, however it is damaged", async () => {
    const holds = fc.property(values, fc.nat(), fc.nat(3), (value, place, length) => {
      const whole = encodeValue([value, makeFile(ref)]);
      const json =
        whole.slice(0, place % whole.length) + whole.slice((place % whole.length) + length);
      const searched = found(json).map(({ hash }) => hash);
      const decoded: string[] = [];
      try {
        decodeValue(json, ({ hash }) => decoded.push(hash));
      } catch (error) {
        if (!(error instanceof SyntaxError || error instanceof BadValue)) throw error;
      }
      expect(searched).toEqual(expect.arrayContaining(decoded));
    });
    await fc.assert(holds, settings);
  });
});

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { capture } from "../values/capture.ts";
import { commandArguments } from "../values/command-input.ts";
import { decodeValue, parseForView, toPlain } from "../values/decode.ts";
import { encodeValue } from "../values/encode.ts";
import { isRounded, parseExact, parseWith, stringifyExact } from "../text/exact-json.ts";

const id = "1234567890123456789";

test("any JSON is read as JSON.parse reads it, and written back", async () => {
  const property = fc.property(fc.json({ maxDepth: 4 }), (json) => {
    const value = parseWith(json, Number);
    expect(value).toEqual(JSON.parse(json));
    expect(stringifyExact(value)).toBe(JSON.stringify(JSON.parse(json)));
  });
  await fc.assert(property, { numRuns: 100 });
});

test("a double that a program has written stays that number", async () => {
  const property = fc.property(fc.double({ noNaN: true, noDefaultInfinity: true }), (value) => {
    expect([String(value), value.toExponential(18)].filter(isRounded)).toEqual([]);
    expect(decodeValue(`[${value}]`, () => {})).toEqual([value + 0]);
  });
  await fc.assert(property, { numRuns: 2_000 });
});

test("a long id in a line of the API keeps its digits for a function, a command and a view", () => {
  const line = `{"id":${id},"text":" ${id}","set":{"$skein":"Set","of":[1e400]}}`;
  expect(decodeValue(line, () => {})).toMatchObject({ id: BigInt(id), text: ` ${id}` });
  expect(toPlain(line)).toBe(`{"id":${id},"text":" ${id}","set":[1e400]}`);
  expect(commandArguments({ argv: ["x", "{id}"], fill: "fields" }, line)).toEqual(["x", id]);
  expect(parseForView(`[${id},1e400,1.5]`)).toEqual([{ $skein: "BigInt", of: id }, "1e400", 1.5]);
});

test.each(["1e1000", "-1E+0400", "2.5e-1000"])("%s becomes neither null nor 0", (digits) => {
  expect(stringifyExact(parseExact(`[${digits}]`))).toBe(`[${digits}]`);
});

test("a value that is nested too deeply is called that", () => {
  const deep: unknown = JSON.parse("[".repeat(100_000) + "]".repeat(100_000));
  expect(() => encodeValue(deep)).toThrow(/^it is nested deeper than 10000 levels$/);
});

function nested(levels: number, wrap: (inner: unknown) => unknown): unknown {
  let value: unknown = 1n;
  for (let level = 0; level < levels; level++) value = wrap(value);
  return value;
}

test.each<[string, (inner: unknown) => unknown]>([
  ["objects", (inner) => ({ inner })],
  ["arrays", (inner) => [inner]],
  ["maps", (inner) => new Map([[1, inner]])],
  ["causes", (cause) => Object.assign(new Error("no", { cause }), { stack: "" })],
])("%s can be nested 10,000 levels deep, and no deeper", (_, wrap) => {
  const value = nested(10_000, wrap);
  const json = encodeValue(capture(value));
  expect(encodeValue(decodeValue(json, () => {}))).toBe(json);
  expect(toPlain(json)).not.toContain("$skein");
  expect(() => encodeValue(wrap(value))).toThrow(/^it is nested deeper than 10000 levels$/);
});

test("the data of an error has the same limit, which also stops an endless toJSON", () => {
  const data = nested(9_999, (inner) => ({ inner }));
  expect(encodeValue(Object.assign(new Error("no"), { data }))).toContain("BigInt");
  const endless = (): object => ({ toJSON: () => [endless()] });
  for (const value of [endless(), new Error("no", { cause: endless() })])
    expect(() => encodeValue(capture(value))).toThrow("nested deeper than");
});

test("a view takes no value that it could not serialize", () => {
  const json = `${"[".repeat(2_000)}"[["${"]".repeat(2_000)}`;
  expect(JSON.stringify(parseForView(json))).toBe(json);
  expect(() => parseForView(`[${json}]`)).toThrow("nested too deeply");
});

test("a cycle through toJSON is reported before its data has been written thousands of times", () => {
  let calls = 0;
  const order = { toJSON: (): object => ({ call: calls++, lines: [{ order }] }) };
  expect(() => encodeValue(order)).toThrow("circular reference");
  expect(calls).toBeLessThan(100);
});

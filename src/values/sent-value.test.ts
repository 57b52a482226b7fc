import { runInNewContext } from "node:vm";
import { expect, test, vi } from "vitest";
import { capture } from "./capture.ts";
import { decodeValue, toPlain } from "./decode.ts";
import { encodeValue } from "./encode.ts";
import { namedInput, sentJson } from "./sent-value.ts";
import { fileMark, referenceMark } from "./inspect.ts";

const giving = (json: unknown) => ({ toJSON: () => json });
const endless = { toJSON: (): unknown => ({ endless }) };
const withSchema = (value: unknown) => sentJson(value, "The input", { input: "converted" });
const refusal = (why: string) =>
  expect.objectContaining({
    code: "bad_input",
    final: true,
    message: expect.stringContaining(why),
  });

class Money {
  readonly #cents = 5;
  currency = "EUR";
  get cents(): number {
    return this.#cents;
  }
}

class Point {
  x = 1;
  norm(): number {
    return this.x;
  }
}

class Zoned extends Date {
  override toISOString(): string {
    return "1970-01-01T01:00:00.000+01:00";
  }
}

test.each<[string, unknown]>([
  [".url: it is an instance of URL", { url: new URL("https://shop.example/a?b") }],
  ["[0]: it is an object, which its toJSON() would change", [giving({ id: 7 })]],
  ["it is an instance of Map", Object.assign(new Map(), giving({ a: 1 }))],
  [".at: it is an instance of", { at: new Zoned(0) }],
  [
    ".price: it is an instance of Money, which would lose its members (cents)",
    { price: new Money() },
  ],
  [
    ".price: it is a recorded Money, which has lost its members (cents)",
    decodeValue(encodeValue({ price: new Money() })),
  ],
  [".at: it is an instance of Instant", { at: Temporal.Instant.fromEpochMilliseconds(0) }],
  [".on: it is an instance of PlainDate", { on: Temporal.PlainDate.from("2027-03-01") }],
  ["[0]: it is an instance of Duration", [Temporal.Duration.from({ days: 1 })]],
  ["[1]: it is an instance of Point, which would lose its members (norm)", [{}, new Point()]],
])("an input is converted only for a schema, if %s", (why, value) => {
  // The quick walk remembers the class of a result.
  encodeValue(value);
  for (const given of [value, capture(value)]) {
    expect(() => sentJson(given, "The input")).toThrow(refusal(why));
    expect(withSchema(given)).toBe(JSON.stringify(value));
    expect(namedInput(given, "The input")).toEqual({
      json: JSON.stringify(value),
      converted: expect.stringContaining(why),
    });
  }
});

test.each<[string, unknown]>([
  [".at: it is an invalid date", { at: new Date(NaN) }],
  ["[0]: it is an invalid date", [{ ...giving(null), valueOf: () => NaN }]],
  [".done: it is a function", { done() {} }],
  [".kind: it is a symbol", { kind: Symbol("kind") }],
  ["[1]: it is undefined, which would become null", [1, undefined]],
  ['.get("a"): it is undefined', new Map([["a", undefined]])],
  [".signal: it is an instance of AbortSignal", { signal: AbortSignal.abort() }],
  [".rule: it is a RegExp", { rule: /a/ }],
  [".output: it refers to a job's output", { output: { [referenceMark]: true, ...giving(1) } }],
  [".file: it is a stored file", { file: { [fileMark]: true, ...giving(1) } }],
  [".a: URI malformed", { a: { toJSON: () => decodeURI("%") } }],
  ["it is a Promise", { toJSON: async () => decodeURI("%") }],
  ["circular reference", endless],
])("a refusal says that %s, and is not retried", (why, value) => {
  for (const given of [value, capture(value)])
    expect(() => namedInput(given, "The input")).toThrow(refusal(why));
});

test("an instance that has only data, and a date of another realm, need no schema", () => {
  class Row {
    at = runInNewContext("new Date(5)");
  }
  expect(decodeValue(sentJson([new Row()], "The input"))).toStrictEqual([{ at: new Date(5) }]);
});

test("the value that was checked is the one that is sent", () => {
  let calls = 0;
  expect(namedInput([{ toJSON: () => ++calls }], "The input").json).toBe("[1]");
});

test("a Temporal object in a result becomes its string", () => {
  const at = Temporal.ZonedDateTime.from("2027-03-01T09:00[Europe/Berlin]");
  expect(decodeValue(encodeValue({ at }))).toEqual({ at: at.toJSON() });
});

test("a getter that a result has lost throws when it is read, and other readers do not see it", () => {
  const json = encodeValue({ prices: [new Money(), new Money()] });
  const plain = { prices: [{ currency: "EUR" }, { currency: "EUR" }] };
  expect([JSON.parse(json), toPlain(json)]).toEqual([plain, JSON.stringify(plain)]);
  // A parent records its child's result again.
  const { prices } = decodeValue(encodeValue(decodeValue(json))) as { prices: [Money, Money] };
  expect(prices).toEqual(plain.prices);
  expect(() => prices[1].cents).toThrow("This Money was serialized without its getters");
  expect(Object.assign(prices[0], { cents: 6 })).toEqual({ currency: "EUR", cents: 6 });
});

test("binary data needs no Buffer", () => {
  const bytes = Uint8Array.of(0, 255, 128, 7);
  const json = encodeValue(bytes);
  vi.stubGlobal("Buffer", undefined);
  const withoutBuffer = (() => {
    try {
      return [encodeValue(bytes), decodeValue(json)];
    } finally {
      vi.unstubAllGlobals();
    }
  })();
  expect(withoutBuffer).toStrictEqual([json, bytes]);
});

test("an inherited field is refused in an input, and throws when it is read from a result", () => {
  const settings: unknown = Object.assign(Object.create({ dryRun: true }), { id: 1 });
  expect(() => sentJson({ settings }, "The input")).toThrow(refusal("(dryRun)"));
  const result = Object(decodeValue(encodeValue(settings)));
  expect(result.id).toBe(1);
  expect(() => result.dryRun).toThrow("plain object");
});

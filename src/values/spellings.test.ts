import * as fc from "fast-check";
import { expect, test } from "vitest";
import { asInput } from "./codec.ts";
import { decodeValue, toPlain } from "./decode.ts";
import { encodeValue } from "./encode.ts";
import { stringifyExact } from "../text/exact-json.ts";
import { isSameJson } from "./same-value.ts";
import { mustKeepSpelling, parseSpelled, parseToRespell } from "../protocol/data/spellings.ts";

const spelled = encodeValue(new Date(0));
const lookalikes = fc.constantFrom(
  spelled,
  spelled.slice(1, -1),
  new Date(0).toJSON(),
  "1e017",
  "\0",
);
const { value: values } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(fc.date({ noInvalidDate: true }), lookalikes, fc.constantFrom(2 ** 53, -1e17, 1e21)),
    fc.array(tie("value"), { maxLength: 3 }),
    fc.dictionary(lookalikes, tie("value"), { maxKeys: 2, noNullPrototype: true }),
  ),
}));

test("dates and long numbers keep their types, and are what they always were for any other parser", async () => {
  const holds = fc.property(values, (value) => {
    const json = encodeValue(value);
    expect(decodeValue(json, undefined, asInput)).toStrictEqual(value);
    expect(JSON.stringify(JSON.parse(json))).toBe(JSON.stringify(value));
    expect(toPlain(json)).toBe(JSON.stringify(value));
    // An SDK of 0.11.0 may repeat the call.
    expect(isSameJson(json, JSON.stringify(value))).toBe(true);
    expect(stringifyExact(mustKeepSpelling(json) ? parseSpelled(json) : JSON.parse(json))).toBe(
      json,
    );
    const respelled = parseToRespell(json);
    expect(respelled.stringify(respelled.value)).toBe(json);
  });
  await fc.assert(holds, { seed: 1, numRuns: 200 });
});

test("text that becomes the escape of a zero character is not taken for a date's mark", () => {
  const { value, stringify } = parseToRespell(String.raw`["\u005cu0000",${spelled}]`);
  expect(stringify(value)).toBe(String.raw`["\\u0000",${spelled}]`);
});

test("an invalid date in a result is still an invalid date", () => {
  expect(decodeValue(encodeValue([new Date(NaN)]))).toStrictEqual([new Date(NaN)]);
});

test.each([
  '"1970-01-01T00:00:00.000Z"',
  String.raw`"on \"1970-01-01T00:00:00.000\u005a"`,
  `{${spelled} :1}`,
  '{"$skein":"Date","of":"1970-01-01T00:00:00.000Z"}',
])("the JSON %s has no date", (json) => {
  expect(decodeValue(json)).toStrictEqual(JSON.parse(json));
  expect(stringifyExact(parseSpelled(json))).toBe(JSON.stringify(JSON.parse(json)));
});

test("every integer beyond 2^53 is a bigint in an input, and a recorded number stays one", () => {
  const json = "[9007199254740991,9007199254740992,-1234567890123456800,1e17,1.0E+17]";
  expect(decodeValue(stringifyExact(parseSpelled(json)), undefined, asInput)).toEqual([
    9007199254740991,
    9007199254740992n,
    -1234567890123456800n,
    1e17,
    1e17,
  ]);
  expect(decodeValue(json)).toEqual(JSON.parse(json));
  expect(toPlain("[1e+17]")).toBe("[1e+17]");
});

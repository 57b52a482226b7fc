import * as fc from "fast-check";
import { expect, test } from "vitest";
import { checkJson } from "./json-check.ts";

const check = (text: string) => checkJson(text, 1_000);
const normalized = (json: string) => JSON.stringify(JSON.parse(json));

test.each([
  ["{“a”: 1}", 'Line 1, column 2: JSON needs straight double quotes. Replace “ with ".'],
  ["{'a': 1}", "column 2: JSON needs straight double quotes"],
  ['{\n  "a": [1, 2,\n ]}', "Line 2, column 13: JSON does not allow a trailing comma"],
  ["{a: 1}", "column 2: Expected a key in double quotes, but found “a”"],
  ['{"a":\u00a01}', "column 6: Expected a value, but found the invisible character U+00A0"],
  ['["😀" 1]', "column 6: Expected a comma or ]"],
  ['{"a": 1', "but the text ends"],
  ['{"a": "b}', "column 7: This string has no closing"],
  ['"C:\\data"', "column 4: This escape is not valid"],
  ['"a\tb"', "must be escaped"],
  ["1 // one", "does not allow comments"],
  ["{} {}", "column 4: Expected the end of the text"],
  ["True", "True is not a JSON value"],
  ["007", "007 is not a valid number"],
  ["[1e999]", "column 2: 1e999 would be rounded"],
  ["0.12345678901234567890123", "would be rounded"],
  ['{"a": 1, "\\u0061": 2}', 'column 10: The key "a" occurs twice'],
  ['{"$skein": 1}', "is reserved"],
  ["[".repeat(100_000), "nested deeper than 256"],
  [`"${"é".repeat(500)}"`, "1,002 bytes, which exceeds the limit"],
])("case %# is refused, and its problem is named", (text, problem) => {
  expect(check(text)).toMatchObject({ kind: "invalid", problem: expect.stringContaining(problem) });
});

test("a byte order mark is ignored, and a blank field has no value", () => {
  expect(check('\ufeff{ "a": 1 }\r\n')).toEqual({ kind: "valid", json: '{"a":1}' });
  expect(check(" \n")).toEqual({ kind: "valid", json: undefined });
});

test("a long integer keeps its digits, with a notice", () => {
  expect(check("[ 9007199254740993 ]")).toEqual({
    kind: "valid",
    json: "[9007199254740993]",
    notice: expect.stringContaining("bigint"),
  });
});

test("the check agrees with JSON.parse on damaged JSON, except where that would lose data", async () => {
  const damage = fc.constantFrom(...Array.from('",:[]{}\\e-. '), "");
  await fc.assert(
    fc.property(fc.json(), fc.nat(), damage, (json, place, char) => {
      expect(checkJson(json, Infinity).kind).toBe("valid");
      const at = place % json.length;
      const text = json.slice(0, at) + char + json.slice(at + 1);
      const checked = checkJson(text, Infinity);
      if (checked.kind === "invalid") {
        if (!/rounded|twice/.test(checked.problem))
          expect(() => JSON.parse(text)).toThrow(SyntaxError);
      } else if (text.trim() !== "") {
        expect(normalized(checked.json ?? "")).toBe(normalized(text));
      }
    }),
    { seed: 44, numRuns: 1_000 },
  );
});

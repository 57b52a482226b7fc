import { expect, test } from "vitest";
import { encodeValue } from "./encode.ts";
import { isSameJson } from "./same-value.ts";

const mapOf = (fields: object) => encodeValue(new Map(Object.entries(fields)));
const errorAt = (stack: string, message: string) =>
  encodeValue(Object.assign(new Error(message), { stack }));

test.each([
  ['{"a":1,"b":{"c":[1,{"d":2,"e":3}]}}', '{ "b": {"c": [1, {"e": 3, "d": 2}]}, "a": 1 }'],
  ['{"2":1,"1":12345678901234567890}', '{"1":12345678901234567890,"2":1}'],
  ['["é",1]', String.raw`["\u00e9",1.0]`],
  ['{"at":"1970-01-01T00:00:00.000Z"}', encodeValue({ at: new Date(0) })],
  ["[12345678901234567890]", encodeValue([12345678901234567890n])],
  [mapOf({ a: 1, b: new Set([1, 2]) }), mapOf({ b: new Set([2, 1]), a: 1 })],
  [encodeValue({ $skein: 1, a: 2 }), encodeValue({ a: 2, $skein: 1 })],
  [errorAt("here", "declined"), errorAt("there", "declined")],
])("%s is the same value as %s", (a, b) => {
  expect([isSameJson(a, b), isSameJson(b, a)]).toEqual([true, true]);
});

test.each([
  ["[1,2]", "[2,1]"],
  ["[]", "{}"],
  ['["a"]', '{"0":"a"}'],
  ["7", '"7"'],
  ["null", "{}"],
  ["7", encodeValue(7n)],
  [encodeValue(new Date(0)), encodeValue(new Date(1))],
  [mapOf({ a: "b" }), mapOf({ b: "a" })],
  [mapOf({ a: 1 }), encodeValue(new Set([["a", 1]]))],
  [errorAt("here", "declined"), errorAt("here", "expired")],
  ['{"a":null}', "{}"],
  ['{"__proto__":{}}', '{"a":{}}'],
  ["12345678901234567890", "12345678901234567891"],
  ["12345678901234567890", '{"text":"12345678901234567890"}'],
])("%s differs from %s", (a, b) => {
  expect([isSameJson(a, b), isSameJson(b, a)]).toEqual([false, false]);
});

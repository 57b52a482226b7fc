import { expect, test } from "vitest";
import { isSameJson } from "./same-value.ts";

test.each([
  ['{"a":1,"b":{"c":[1,{"d":2,"e":3}]}}', '{ "b": {"c": [1, {"e": 3, "d": 2}]}, "a": 1 }'],
  ['{"2":1,"1":12345678901234567890}', '{"1":12345678901234567890,"2":1}'],
  ['["é",1]', String.raw`["\u00e9",1.0]`],
])("%s is the same value as %s", (a, b) => {
  expect([isSameJson(a, b), isSameJson(b, a)]).toEqual([true, true]);
});

test.each([
  ["[1,2]", "[2,1]"],
  ["[]", "{}"],
  ['["a"]', '{"0":"a"}'],
  ["7", '"7"'],
  ["null", "{}"],
  ['{"a":null}', "{}"],
  ['{"__proto__":{}}', '{"a":{}}'],
  ["12345678901234567890", "12345678901234567891"],
  ["12345678901234567890", '{"text":"12345678901234567890"}'],
])("%s differs from %s", (a, b) => {
  expect([isSameJson(a, b), isSameJson(b, a)]).toEqual([false, false]);
});

import { expect, test } from "vitest";
import { FieldScanner, fieldsIn } from "./input-fields.ts";
import { keysOfInput } from "./input-keys.ts";

function keyOf(json: string, from = "id"): string | undefined {
  const keys = keysOfInput({ task: "t", keysFrom: { key: { from, prefix: "k:" } } }, json);
  return "message" in keys ? keys.message.replace(/.*, but /, "") : keys.key;
}

test.each([
  ["7", ["7", '"7"', "7.0", "0.7e1", "700E-2", '{"$skein":"BigInt","of":"7"}', '"\\u0037"']],
  ["0", ["0", "-0", "-0.0", "0e999"]],
  ["-1.5", ["-1.5", "-15e-1"]],
  ["100", ["100", "1e2"]],
  ["0.1", ["0.1", "0.10000000000000001"]],
  ["0.0000001", ["1e-7"]],
  ["1000000000000000000000", ["1e21", "1e+21", "1000000000000000000000"]],
  ["9007199254740993", ["9007199254740993", "9007199254740993.0", '"9007199254740993"']],
  ["9007199254740992", ["9007199254740992"]],
  ["Zoë Ng <z@example.com> 🙂", ['"Zoë Ng <z@example.com> 🙂"']],
  ['a",}\\', ['"a\\",}\\\\"']],
])("the key %s comes from each of %j", (key, values) => {
  for (const value of values)
    expect(keyOf(`{"a":[1,{"id":2}], "id" : ${value} }`)).toBe(`k:${key}`);
});

test.each([
  ["null", "that field is null."],
  ["false", "that field is false."],
  ['""', "that field is empty."],
  ["[7]", "that field is an array."],
  ['{"id":7}', "that field is not a string or a finite number."],
  ['{"$skein":"Number","of":"NaN"}', "that field is not a string or a finite number."],
  [`"${"x".repeat(254)}"`, "the result has more than 255 characters."],
  [`"${"x".repeat(20_000)}"`, "that field is too long, or not valid JSON."],
  ["1e999999999", "the result has more than 255 characters."],
  ["1e-999999999", "the result has more than 255 characters."],
  ['"a\\u0000"', "the result contains a control character or an unpaired surrogate."],
  ['"\\ud800"', "the result contains a control character or an unpaired surrogate."],
])("an invalid value gives no key: %#", (value, why) => {
  expect(keyOf(`{"id":${value}}`)).toBe(why);
});

test.each([
  "{}",
  "null",
  "7",
  '"id"',
  '["id",7]',
  '[{"id":7}]',
  '{"a":{"id":7}}',
  '{"a":"\\",\\"id\\":7"}',
  "{",
])("%s lacks the field", (json) => expect(keyOf(json)).toBe("this input has no such field."));

test.each(["__proto__", "constructor", "length"])("%s counts only if it was sent", (name) => {
  for (const json of ["{}", "[1]", '"a"'])
    expect(keyOf(json, name)).toBe("this input has no such field.");
  expect(keyOf(`{"${name}":7}`, name)).toBe("k:7");
});

test("a repeated or escaped name gives the value that the task sees", () => {
  expect(keyOf('{"id":1,"\\u0069d":2}')).toBe("k:2");
});

test("an input with references gives a key, unless the field is one of them", () => {
  const line = '@{"value":{"id":7,"of":{"$skein":0}},"refs":[{"job":"4f2a"}]}';
  expect(keyOf(line)).toBe("k:7");
  expect(keyOf(line, "of")).toContain("the output of another job");
});

test("the fields do not depend on where the JSON is split", () => {
  const json = ' { "a" : "x\\\\\\"y, z" , "b":[{"a":1},"]"], "c" : 1.5e3 }';
  const whole = fieldsIn(json, ["a", "c"]);
  expect([...whole]).toEqual([
    ["a", '"x\\\\\\"y, z"'],
    ["c", "1.5e3"],
  ]);
  for (let at = 0; at <= json.length; at++) {
    const scanner = new FieldScanner(["a", "c"]);
    for (const piece of [json.slice(0, at), json.slice(at)]) scanner.add(piece);
    expect(scanner.found).toEqual(whole);
  }
});

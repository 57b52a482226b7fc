import { describe, expect, test } from "vitest";
import { commandArguments, placeholderText } from "./command-input.ts";

describe("arguments", () => {
  test("hold the input where {} stands", () => {
    expect(commandArguments({ argv: ["x", "{}", "--a={}"] }, '"b c"')).toEqual([
      "x",
      "b c",
      "--a=b c",
    ]);
    expect(commandArguments({ argv: ["{}{}"] }, '{"n":1}')).toEqual(['{"n":1}{"n":1}']);
    expect(commandArguments({ argv: ["{}"] }, '"not json')).toEqual(['"not json']);
    expect(commandArguments({ argv: ["{name}"] }, '{"name":1}')).toEqual(["{name}"]);
  });

  test("hold fields of the input where their names stand, and nothing twice", () => {
    const argv = ["{name}", "{}", "{n}-{none}", "{ print }", "{{n}}"];
    const input = JSON.stringify({ name: "{n} it's", n: 7, none: null });
    expect(commandArguments({ argv, fill: "fields" }, input)).toEqual([
      "{n} it's",
      input,
      "7-",
      "{ print }",
      "{7}",
    ]);
  });

  test("hold the field without a name where {} stands", () => {
    const input = JSON.stringify({ "": "a/b.png", ".": "a/b" });
    const argv = ["convert", "{}", "{.}.jpg", "{constructor}"];
    expect(commandArguments({ argv, fill: "fields" }, input)).toEqual([
      "convert",
      "a/b.png",
      "a/b.jpg",
      "{constructor}",
    ]);
  });
});

test("the values of placeholders are shown as they were typed, and other inputs are not", () => {
  expect(placeholderText('{"/":"seg 1.mp4","#":3}')).toBe("{/} = 'seg 1.mp4', {#} = 3");
  for (const json of ['{"name":"a","name/":"a"}', '["a"]', '"a"', "{}", '{"/":"cut']) {
    expect(placeholderText(json)).toBeUndefined();
  }
});

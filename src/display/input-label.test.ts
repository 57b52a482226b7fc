import { expect, test } from "vitest";
import { inputLabel, inputTag, inputText } from "./input-label.ts";

const file = { $skein: "File", hash: "a".repeat(64), size: 1, encoding: "bytes", name: "in/a.txt" };

test.each([
  ["a line", "two words", "two words", "two words"],
  ["a number", 7, "7", "7"],
  ["a path whose parts are used", { "": "in/a.txt", "/": "a.txt", "#": 1 }, "in/a.txt", "in/a.txt"],
  ["a file for a command", { "/.": "a", "{file}": file }, "in/a.txt", "in/a.txt"],
  ["a file for a function", file, "in/a.txt", "in/a.txt"],
  ["a row", { 2: "b.fq", id: "x", r1: "b.fq", "r1/.": "b", "#": 3 }, "id=x r1=b.fq", "x b.fq"],
  ["a row without a header", { 1: "a", 2: "b", "2.": "b" }, "a b", "a b"],
  ["an object", { to: "ada", items: [1, 2] }, "to=ada items=[1,2]", "ada [1,2]"],
  ["the parts that an older CLI sent", { "/": "a.txt", "#": 3 }, "a.txt", "a.txt"],
  ["nothing", null, undefined, undefined],
])("%s is known by what its user has typed", (_, input, label, tag) => {
  const json = JSON.stringify(input);
  expect([inputLabel(json), inputTag(json)]).toEqual([label, tag]);
});

test("numbers keep their digits, and columns their order", () => {
  expect(inputLabel('{"rate":0.10,"2025":12345678901234567890}')).toBe(
    "rate=0.10 2025=12345678901234567890",
  );
});

test("a label is one short line that ends as the input does", () => {
  expect(inputLabel(JSON.stringify("a\n\u001b[2J\u202eb"))).toBe("a\\n\\u001b[2J\\u202eb");
  const long = `/${"🧵".repeat(500)}/a.txt`;
  expect(inputLabel(JSON.stringify(long))).toMatch(/^\/🧵{49}…🧵{46}\/a\.txt$/u);
  expect(inputText(JSON.stringify(long))).toBe(long);
  expect(inputLabel(JSON.stringify("x".repeat(100_000)))).toHaveLength(200);
});

test("a stored input is known only by its size", () => {
  const line = `@${JSON.stringify({ stored: { hash: file.hash, size: 20_480 } })}`;
  expect([inputLabel(line), inputTag(line)]).toEqual(["(20 KiB, stored separately)", undefined]);
});

import { Command } from "commander";
import { expect, test } from "vitest";
import { historyBytesOf, historyOption, historyWords } from "./history-flag.ts";

const parse = (...words: string[]) =>
  historyOption(new Command()).parse(words, { from: "user" }).opts();

test("the history's size reaches a master as it was typed", () => {
  expect(historyWords(parse("--history", "20GiB"))).toEqual(["--history", "20GiB"]);
  expect(historyBytesOf(parse("--history", "1.5GB"))).toBe(1.5e9);
  expect([historyWords(parse()), historyBytesOf(parse())]).toEqual([[], undefined]);
});

test.each([
  ["20", "is not a size"],
  ["7d", "is not a size"],
  ["-1GiB", "is not a size"],
  ["0", "is too little"],
  ["63MiB", "is too little"],
])("--history %s is refused while the line is parsed", (size, why) => {
  expect(() => parse("--history", size)).toThrow(why);
});

import { expect, test } from "vitest";
import { growthOf } from "./growth.ts";

const grown = (files: (at: number) => number) =>
  growthOf(Array.from({ length: 36 }, (_, at) => ({ w1: { files: files(at), handles: 30 } })));

test("a figure that rises and falls is flat, also with a peak at the end", () => {
  expect(grown((at) => 100 + 40 * (at % 5))).toEqual([]);
  expect(grown((at) => (at === 35 ? 900 : 100))).toEqual([]);
});

test("steady growth is found, also beneath such waves", () => {
  expect(grown((at) => 100 + 3 * at)).toEqual(["w1 grew from 124 to 178 files"]);
  expect(grown((at) => 100 + 40 * (at % 5) + 10 * at)).toHaveLength(1);
});

import { expect, test } from "vitest";
import { compareKept } from "./json-view.ts";

test.each([
  [{ a: 1, b: [2] }, '{"b":[2],"a":1}', "same"],
  [null, "null", "same"],
  [{ a: 1 }, '{"a":2}', "other"],
  [[1, 2], "[2,1]", "other"],
  [{ stored: { hash: "ab" } }, '"large"', "unknown"],
  [undefined, "null", "unknown"],
])("the kept value %j and the sent %s compare as %s", (kept, json, verdict) => {
  expect(compareKept(kept, json)).toBe(verdict);
});

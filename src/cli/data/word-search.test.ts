import { expect, test } from "vitest";
import { WordSearch } from "./word-search.ts";

test("a word is found however the chunks cut it", () => {
  const search = new WordSearch(["needle", "thread"]);
  for (const chunk of ["hay ne", "e", "dle hay thre", " ad"]) search.push(Buffer.from(chunk));
  expect(search.found).toEqual(["needle"]);
});

import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { pageBytes } from "./proc.ts";

test("the size of a page is what getconf says", () => {
  expect(pageBytes()).toBe(Number(execFileSync("getconf", ["PAGESIZE"], { encoding: "utf8" })));
});

test("a machine with pages of 64 KiB is believed", () => {
  const vector = new BigUint64Array([16n, 1n, 6n, 65_536n, 0n, 0n]);
  expect(pageBytes(Buffer.from(vector.buffer))).toBe(65_536);
});

import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { makeWholeSync, writeWhole, writeWholeSync } from "./whole-file.ts";

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "skein-whole-"));
});
afterEach(() => rmSync(dir, { recursive: true }));

test("a file is replaced in one step, is its owner's alone, and leaves no temporary file", async () => {
  const file = join(dir, "a");
  writeFileSync(file, "old", { mode: 0o644 });
  const reader = readFileSync(file);
  writeWholeSync(file, "new");
  expect(String(reader)).toBe("old");
  expect(readFileSync(file, "utf8")).toBe("new");
  await writeWhole(file, "newer");
  expect(readFileSync(file, "utf8")).toBe("newer");
  expect(statSync(file).mode & 0o777).toBe(0o600);
  expect(readdirSync(dir)).toEqual(["a"]);
});

test("of several that make a file the first wins, and nobody finds it empty", () => {
  const file = join(dir, "a");
  expect([makeWholeSync(file, "1"), makeWholeSync(file, "2")]).toEqual([true, false]);
  expect(readFileSync(file, "utf8")).toBe("1");
  expect(readdirSync(dir)).toEqual(["a"]);
});

test("a file that cannot be written keeps what it had", async () => {
  const file = join(dir, "missing", "a");
  await expect(writeWhole(file, "x")).rejects.toThrow(/ENOENT/);
  expect(() => writeWholeSync(file, "x")).toThrow(/ENOENT/);
});

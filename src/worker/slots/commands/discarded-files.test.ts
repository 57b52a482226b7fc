import { appendFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { watchForWrites } from "./discarded-files.ts";

let folder: string;
beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), "skein-discarded-"))));
afterEach(() => rmSync(folder, { recursive: true, force: true }));

function write(...names: string[]): void {
  for (const name of names) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), "x");
  }
}

test("the files that a command leaves in an empty directory are named, up to three", () => {
  const find = watchForWrites(folder);
  mkdirSync(join(folder, "empty"));
  write("__pycache__/a.pyc");
  expect(find()).toEqual([]);
  write("b", "a", "deep/c", "deep/d");
  expect(find()).toEqual(["a", "b", join("deep", "c")]);
});

test("a file that was sent is named only if it has changed, and so is a new one in a shared input", () => {
  write("same", "changed", "shared/old");
  const find = watchForWrites(folder, { isMirror: (path) => path === join(folder, "shared") });
  expect(find()).toEqual([]);
  appendFileSync(join(folder, "changed"), "y");
  write("shared/new");
  expect(find()).toEqual(["changed", join("shared", "new")]);
});

import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { createFolder, pathIn, removeFolder } from "./command-folder.ts";

test("the folders of commands that end in quick succession are all removed, burst after burst", async () => {
  const slot = mkdtempSync(join(tmpdir(), "skein-folders-"));
  onTestFinished(() => rmSync(slot, { recursive: true }));
  for (const burst of ["a", "b"]) {
    for (const seq of [1, 2, 3]) {
      const folder = join(slot, `${burst}${seq}`);
      createFolder(folder);
      writeFileSync(join(pathIn(folder, "work"), "file"), "");
      removeFolder(folder);
    }
    await expect.poll(() => readdirSync(slot)).toEqual([]);
  }
});

// A temporary folder with files in it, which is removed when the test ends.

import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { onTestFinished } from "vitest";

/** Returns a function that gives paths in the folder. */
export async function folderWith(
  files: Readonly<Record<string, string | Uint8Array>> = {},
): Promise<(name?: string) => string> {
  const folder = await mkdtemp(join(tmpdir(), "skein-files-"));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  const at = (name = "") => join(folder, name);
  for (const [name, content] of Object.entries(files)) {
    await mkdir(dirname(at(name)), { recursive: true });
    await writeFile(at(name), content);
  }
  return at;
}

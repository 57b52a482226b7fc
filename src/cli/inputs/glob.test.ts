import { mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { glob } from "./glob.ts";

let cwd = "";
beforeAll(async () => {
  cwd = await mkdtemp(join(tmpdir(), "skein-glob-"));
  const files = ["a.jpg", "B.jpg", ".c.jpg", "sub/d.png", ".git/e.png", "folder.jpg/f"];
  for (const name of [...files, "photo (1).gif", "{x}.gif", "!.gif"]) {
    await mkdir(dirname(join(cwd, name)), { recursive: true });
    await writeFile(join(cwd, name), "");
  }
  await symlink("a.jpg", join(cwd, "link.jpg"));
  await symlink("missing", join(cwd, "broken.jpg"));
  await symlink("sub", join(cwd, "linked"));
});
afterAll(() => rm(cwd, { recursive: true }));

test.each([
  ["matches visible files and links to files, sorted", "*.jpg", ["B.jpg", "a.jpg", "link.jpg"]],
  ["matches an explicit leading dot", ".*/*", [".git/e.png"]],
  ["follows a linked folder with *", "*/*.png", ["linked/d.png", "sub/d.png"]],
  ["skips linked and hidden folders with **", "**/*.png", ["sub/d.png"]],
  ["may be absolute", "$PWD/sub/*", ["sub/d.png"]],
  ["may contain ..", "sub/../a*", ["a.jpg"]],
  ["takes parentheses literally", "* (1).gif", ["photo (1).gif"]],
  ["takes braces without a comma literally", "{x}*", ["{x}.gif"]],
  ["takes a leading ! literally", "!*", ["!.gif"]],
])("a pattern %s", async (_, pattern, names) => {
  const found = await glob(pattern.replace("$PWD", cwd), cwd);
  expect(found).toEqual(names.map((name) => join(cwd, name)));
});

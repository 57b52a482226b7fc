// The README's example program compiles against the built package.

import { readFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { programsIn, projectOf } from "./tools/document-programs.ts";

test("the program in the README compiles", async () => {
  const files = programsIn(await readFile(new URL("../README.md", import.meta.url), "utf8"));
  expect([...files.keys()]).toEqual(["square.ts", "main.ts"]);
  await using project = await projectOf(files);
  expect(await project.compile()).toBe("");
});

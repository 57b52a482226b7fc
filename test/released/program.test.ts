// The typical programs of the previous release, which are the code blocks of a page in its folder.

import { readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { programsIn, projectOf } from "../tools/document-programs.ts";
import { fileOf, installRelease, previousRelease } from "./releases.ts";

const files = programsIn(readFileSync(fileOf(previousRelease, "typical.md"), "utf8"));

/** A file that prints this line is a program. The others are its modules, or only have to compile. */
const lastLine = "all is as it was";
const programs = [...files].filter(([, text]) => text.includes(lastLine)).map(([name]) => name);

/** A library writes declarations, so every type that it infers needs a name that the package exports. */
const asLibrary = ["--declaration", "--preserveSymlinks"];

test(`the programs of ${previousRelease} use nothing that came later`, async () => {
  using installed = installRelease(previousRelease);
  await using project = await projectOf(files, installed.folder);
  expect(await project.compile(...asLibrary)).toBe("");
  expect(programs).not.toEqual([]);
});

test(`the programs of ${previousRelease} compile today`, async () => {
  await using project = await projectOf(files);
  expect(await project.compile(...asLibrary)).toBe("");
});

test.for(programs)(`%s of ${previousRelease} runs today`, async (file) => {
  await using project = await projectOf(files);
  // A worker loads an app in TypeScript with the project's own tsx.
  const tsx = join("node_modules", "tsx");
  symlinkSync(join(import.meta.dirname, "..", "..", tsx), join(project.folder, tsx));
  expect(await project.run(file)).toBe(`${lastLine}\n`);
});

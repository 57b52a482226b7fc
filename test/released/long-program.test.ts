// Checks the stored programs themselves: they must use nothing that came after their release.

import { expect, test } from "vitest";
import { projectOf } from "../tools/document-programs.ts";
import { asLibrary, programFilesOf } from "./programs.ts";
import { installRelease, releases } from "./releases.ts";

test.for(releases)("the programs of %s compile against that release", async (release) => {
  using installed = installRelease(release);
  await using project = await projectOf(programFilesOf(release), installed.folder);
  expect(await project.compile(...asLibrary)).toBe("");
});

import { readdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { programsIn, projectOf } from "../tools/document-programs.ts";
import { fileOf, installRelease, releases } from "./releases.ts";

/** A file that prints this line is a program. The others are its modules, or only have to compile. */
const lastLine = "all is as it was";
/** A library writes declarations, so every type that it infers needs a name that the package exports. */
const asLibrary = ["--declaration", "--preserveSymlinks"];

describe.for(releases)("the programs of %s", (release) => {
  const pages = readdirSync(fileOf(release, "")).filter((name) => name.endsWith(".md"));
  const files = programsIn(
    pages.map((name) => readFileSync(fileOf(release, name), "utf8")).join(""),
  );
  const programs = [...files].filter(([, text]) => text.includes(lastLine)).map(([name]) => name);

  test("compile against that release (release only)", async () => {
    using installed = installRelease(release);
    await using project = await projectOf(files, installed.folder);
    expect(await project.compile(...asLibrary)).toBe("");
  });

  test("compile and run today", async () => {
    await using project = await projectOf(files);
    expect(await project.compile(...asLibrary)).toBe("");
    expect(programs).not.toEqual([]);
    // A worker loads an app in TypeScript with the project's own tsx.
    const tsx = join("node_modules", "tsx");
    symlinkSync(join(import.meta.dirname, "..", "..", tsx), join(project.folder, tsx));
    // The warning about a field that arrives empty has a test of its own.
    const env = { NODE_OPTIONS: "--disable-warning=SKEIN_UNSENT" };
    for (const file of programs) expect(await project.run(file, env), file).toBe(`${lastLine}\n`);
  });
});

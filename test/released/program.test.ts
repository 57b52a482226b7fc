import { execFile } from "node:child_process";
import { symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { build } from "esbuild";
import { expect, test } from "vitest";
import { projectOf } from "../tools/document-programs.ts";
import { asLibrary, programFilesOf } from "./programs.ts";
import { releases } from "./releases.ts";

/** A file that prints this line is a program. The others are its modules, or only have to compile. */
const lastLine = "all is as it was";

test.for(releases)("the programs of %s compile and run today", async (release) => {
  const files = programFilesOf(release);
  const programs = [...files].filter(([, text]) => text.includes(lastLine)).map(([name]) => name);
  await using project = await projectOf(files);
  expect(await project.compile(...asLibrary)).toBe("");
  expect(programs).not.toEqual([]);
  // A worker loads an app in TypeScript with the project's own tsx.
  const tsx = join("node_modules", "tsx");
  symlinkSync(join(import.meta.dirname, "..", "..", tsx), join(project.folder, tsx));
  // The warning about a field that arrives empty has a test of its own.
  const env = { NODE_OPTIONS: "--disable-warning=SKEIN_UNSENT" };
  for (const file of programs) {
    const output = file.endsWith(".cts")
      ? runCommonJs(join(project.folder, file))
      : project.run(file, env);
    expect(await output, file).toBe(`${lastLine}\n`);
  }
});

/** Uses Node's own `require`. The one that tsx gives to a .cts file cannot load an ES module on Node 20. */
async function runCommonJs(file: string): Promise<string> {
  const outfile = file.replace(/\.cts$/, ".cjs");
  await build({ entryPoints: [file], outfile, format: "cjs", target: "node20" });
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [outfile], {
    cwd: dirname(file),
  });
  return stdout + stderr;
}

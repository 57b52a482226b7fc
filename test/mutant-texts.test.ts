// The mutants quote lines of the source. Most of them run only in the sweep, so this reports a changed line earlier.

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { asError } from "../src/lib/as-error.ts";
import { allMutants } from "./simulator/mutant-list.ts";
import { withSeed } from "./simulator/mutant-seeds.ts";
import { one, type Mutant } from "./simulator/mutants.ts";
import { patched } from "./simulator/patch.ts";

const root = fileURLToPath(new URL("..", import.meta.url));
/** The files are found by their names, so a new list cannot be forgotten. */
const lists = readdirSync(join(root, "test"), { recursive: true, encoding: "utf8" })
  .filter((path) => path.endsWith("mutants.ts"))
  .map((path) => join("test", path));

async function mutantsIn(path: string): Promise<Mutant[]> {
  // Such a file exports lists of mutants, and perhaps a function that makes one.
  const exported = (await import(join(root, path))) as Record<string, Mutant[] | typeof one>;
  return Object.values(exported).flatMap((list) => (Array.isArray(list) ? list : []));
}

function complaintsAbout(mutant: Mutant): string[] {
  return [...new Set(mutant.patches.map(({ file }) => file))].flatMap((file) => {
    const path = join(root, file);
    try {
      patched(mutant, file, existsSync(path) ? readFileSync(path, "utf8") : "");
      return [];
    } catch (error) {
      return asError(error).message;
    }
  });
}

describe("the text that a mutant replaces", () => {
  it.each(lists)("is in the source exactly once, for each of %s", async (path) => {
    const mutants = await mutantsIn(path);
    expect(mutants).not.toEqual([]);
    expect(mutants.flatMap(complaintsAbout)).toEqual([]);
  });

  it("is reported if it is gone, if its file is gone, or if it is there several times", () => {
    const stale = [
      one("changed", "src/core/tasks.ts", "no such text", "", 1),
      one("moved", "src/core/no-such-file.ts", "export", "", 1),
      one("vague", "src/core/tasks.ts", "export", "", 1),
    ];
    expect(stale.flatMap(complaintsAbout)).toEqual([
      expect.stringContaining('"changed": its text is in src/core/tasks.ts 0 times'),
      expect.stringContaining('"moved": its text is in src/core/no-such-file.ts 0 times'),
      expect.stringMatching(/"vague": its text is in src\/core\/tasks.ts [1-9]\d* times/),
    ]);
  });
});

describe("the list of all mutants", () => {
  it.each(lists)("has every mutant of %s", async (path) => {
    const listed = allMutants.filter(({ definedIn }) => definedIn === path);
    expect(listed).toMatchObject(await mutantsIn(path));
  });

  it("has unique names, under which a new seed can be recorded", () => {
    expect(new Set(allMutants.map(({ name }) => name)).size).toBe(allMutants.length);
    for (const mutant of allMutants) {
      const source = readFileSync(join(root, mutant.definedIn), "utf8");
      expect(withSeed(source, mutant, 9_876_543)).toContain(" 9_876_543");
    }
  });
});

// The README stays short. test/processes/app-frameworks.test.ts runs the README's first job.

import { readFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { commandsIn } from "./tools/document-programs.ts";

const root = new URL("../", import.meta.url);
const read = (path: string) => readFile(new URL(path, root), "utf8");
const readme = await read("README.md");

/** Counts as `wc -w` does, including code and tables. */
const countWords = (text: string) => text.trim().split(/\s+/).length;

test("the README has at most 900 words", () => {
  expect(countWords(readme)).toBeLessThanOrEqual(900);
});

test("the README's compute example is a line of docs/files-and-environments.md, whose tests run it with ffmpeg", async () => {
  const lines = (await read("docs/files-and-environments.md")).split("\n");
  const [command] = commandsIn(readme, "Run batch compute");
  expect(lines).toContain(command?.replace(/^npx /, ""));
});

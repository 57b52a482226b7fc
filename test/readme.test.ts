// The README and the manual stay short. test/processes/app-frameworks.test.ts runs the README's first job.

import { readdir, readFile } from "node:fs/promises";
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

test("the users' pages have at most 45,500 words", async () => {
  const names = await readdir(new URL("docs", root));
  const pages = names.filter((name) => name.endsWith(".md") && name !== "PLAN.md");
  const texts = await Promise.all(pages.map((name) => read(`docs/${name}`)));
  expect(countWords(texts.join("\n"))).toBeLessThanOrEqual(45_500);
});

test("the README's compute example is a line of docs/compute-examples.md, whose tests run it with ffmpeg", async () => {
  const lines = (await read("docs/compute-examples.md")).split("\n");
  const [command] = commandsIn(readme, "Run batch compute");
  expect(lines).toContain(command?.replace(/^npx /, ""));
});

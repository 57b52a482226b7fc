// No oracle has an exemption that the manual does not state.

import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { exemptions } from "./exemptions.ts";
import { root } from "./suites/projects.ts";

const read = (path: string) => readFileSync(join(root, path), "utf8");

/** Removes links, emphasis and line breaks. */
function proseOf(page: string): string {
  return read(join("docs", page))
    .replaceAll(/\[([^\]]*)\]\([^)]*\)/g, "$1")
    .replaceAll("**", "")
    .replaceAll(/\s+/g, " ");
}

test("the manual has the sentence of every exemption", () => {
  const unstated = Object.entries(exemptions).filter(
    ([, [page, sentence]]) => page.startsWith("internals/") || !proseOf(page).includes(sentence),
  );
  expect(unstated).toEqual([]);
});

test("every listed exemption is used by an oracle", () => {
  const used = globSync("test/{combinations,simulator,steps}/**/*.ts", { cwd: root }).flatMap(
    (file) => Array.from(read(file).matchAll(/\bexempt\(\s*"([^"]+)"/g), ([, name]) => name),
  );
  expect(Object.keys(exemptions).filter((name) => !used.includes(name))).toEqual([]);
});

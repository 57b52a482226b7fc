// Runs every `.txt` script in this folder and compares its output. After an intended change, review the diff
// from:
// UPDATE_GOLDEN=1 npx vitest run test/scenarios

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { describe, expect, it, vi } from "vitest";
import { runScript } from "./run-script.ts";
import { renderScript } from "./script.ts";
import { World } from "./world.ts";

const folder = new URL(".", import.meta.url);
const update = process.env["UPDATE_GOLDEN"] === "1";

describe("scenarios", () => {
  for (const file of readdirSync(folder).filter((name) => name.endsWith(".txt"))) {
    it(file.replace(/\.txt$/, "").replaceAll("-", " "), () => {
      const path = fileURLToPath(new URL(file, folder));
      const text = readFileSync(path, "utf8");
      const { script } = runScript(text);
      const now = renderScript(script);
      if (update) writeFileSync(path, now);
      else expect(now).toBe(text);
    });
  }
});

it("a step-down while another is being recorded is refused, and does not end the next term", () => {
  const world = new World();
  const { loop, journal } = world;
  const answers: string[] = [];
  const append = journal.append.bind(journal);
  vi.spyOn(journal, "append").mockImplementationOnce((...batch) => {
    loop.resign(null, (done) => answers.push(`second: ${done}`));
    return append(...batch);
  });
  loop.resign(null, (done) => answers.push(`first: ${done}`));
  world.settle();
  expect.soft(answers).toEqual(["second: false", "first: true"]);
  loop.campaign();
  world.settle();
  expect(loop.leads).toBe(true);
});

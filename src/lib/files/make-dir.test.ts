import { execFile } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { makeDir } from "./make-dir.ts";

/** Waits for the other process. Whichever falls behind finds the folders made, and catches up. */
const program = `
import { readdirSync } from "node:fs";
import { makeDir } from ${JSON.stringify(new URL("./make-dir.ts", import.meta.url).href)};
const [, root, name] = process.argv;
makeDir(root + "/" + name);
while (readdirSync(root).length < 2) await new Promise((resolve) => setTimeout(resolve, 1));
for (let n = 0; n < 50; n++) makeDir(root + "/" + n + "/workers/" + name);
`;

test("two processes can make folders with the same missing parents at the same time", async () => {
  const root = mkdtempSync(join(tmpdir(), "skein-make-dir-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const args = ["--import", "tsx", "--input-type=module", "--eval", program, root];
  const run = (name: string) =>
    promisify(execFile)(process.execPath, [...args, name], { timeout: 120_000 });
  await Promise.all([run("w1"), run("w2")]);
  expect(readdirSync(join(root, "49", "workers"))).toEqual(["w1", "w2"]);
});

test.skipIf(process.platform !== "linux")(
  "a parent that accepts no children is an error, not a loop (needs /proc)",
  () => {
    expect(() => makeDir("/proc/none/deeper")).toThrow(/ENOENT/);
  },
);

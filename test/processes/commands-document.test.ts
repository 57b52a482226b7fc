// Each block of commands in docs/commands.md prints the output shown below it.

import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { startTestCluster } from "../../src/testing/cluster.ts";

const main = fileURLToPath(new URL("../../dist/cli/main.js", import.meta.url));
const mark = "── ";
const page = new URL("../../docs/commands.md", import.meta.url);

test("what docs/commands.md shows is what one sees", async () => {
  const document = await readFile(page, "utf8");
  const examples = [...document.matchAll(/```sh\n([^`]*)```\n\n```text\n([^`]*)```/g)];
  expect(examples).toHaveLength(document.split("```text").length - 1);
  expect(examples.length).toBeGreaterThan(8);
  const script = [
    // In a pipeline, a function would run in a subshell that shares stdin, and so look like a loop.
    "shopt -s expand_aliases",
    `alias skein='"${process.execPath}" "${main}"'`,
    ...examples.map(([, commands = ""]) => `echo '${mark}'\n${commands}`),
  ].join("\n");
  await using cluster = await startTestCluster({ cpus: 4 });
  const folder = await mkdtemp(join(tmpdir(), "skein-document-"));
  const env = { ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token, NO_COLOR: "1" };
  const said = await new Promise<string>((resolve) => {
    execFile(
      "bash",
      ["-c", `exec 2>&1 < /dev/null\n${script}`],
      { cwd: folder, env },
      (_, stdout) => resolve(stdout),
    );
  });
  await rm(folder, { recursive: true });
  const outputs = said.split(`${mark}\n`).slice(1);
  expect(outputs).toEqual(examples.map(([, , shown]) => shown));
});

// Each command in docs/commands.md and docs/reference/run-and-map.md prints the output shown below it.

import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { startTestCluster } from "../../src/testing/cluster.ts";

const main = fileURLToPath(new URL("../../dist/cli/main.js", import.meta.url));
const mark = "── ";
const read = (page: string) => readFile(new URL(`../../docs/${page}`, import.meta.url), "utf8");

test("what docs/commands.md shows is what one sees", async () => {
  // The reference's examples use files that the first page's examples create.
  const document = (await read("commands.md")) + (await read("reference/run-and-map.md"));
  const shown = [...document.matchAll(/```console\n(.*?)```/gs)].map(([, block = ""]) => block);
  const commands = shown.join("").match(/^\$ .*$/gm) ?? [];
  expect(commands.length).toBeGreaterThan(20);
  const script = [
    // In a pipeline, a function would run in a subshell that shares stdin, and so look like a loop.
    "shopt -s expand_aliases",
    `alias skein='"${process.execPath}" "${main}"'`,
    ...commands.map((command) => `echo '${mark}'\n${command.slice(2)}`),
  ].join("\n");
  await using cluster = await startTestCluster({ cpus: 4 });
  const folder = await mkdtemp(join(tmpdir(), "skein-document-"));
  const env = { ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token, NO_COLOR: "1" };
  const said = await new Promise<string>((resolve) => {
    execFile("bash", ["-c", `exec 2>&1\n${script}`], { cwd: folder, env }, (_, stdout) =>
      resolve(stdout),
    );
  });
  await rm(folder, { recursive: true });
  const outputs = said.split(`${mark}\n`).slice(1);
  const seen = commands.map((command, i) => `${command}\n${outputs[i] ?? ""}`).join("");
  // "…" matches output that varies between runs.
  const pieces = shown.join("").split("…");
  const pattern = pieces.map((piece) => piece.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")).join(".*");
  if (!new RegExp(`^${pattern}$`).test(seen)) expect(seen).toBe(shown.join(""));
});

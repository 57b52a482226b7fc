// The first examples of docs/background-jobs.md and docs/steps.md work when a newcomer types them as they stand there.

import { mkdir, readFile, symlink } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { commandsIn, programsIn, projectOf } from "../../tools/document-programs.ts";
import { Terminal } from "../../tools/terminal.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const apps = await readFile(join(root, "docs/background-jobs.md"), "utf8");
const steps = await readFile(join(root, "docs/steps.md"), "utf8");

test("the first job of the manual runs in its own process, from the command line and from a producer", async () => {
  const [own = ""] = commandsIn(apps, "Your first job");
  const [start = "", enqueue = ""] = commandsIn(apps, "Run jobs in separate processes");
  const [token = "", web = ""] = commandsIn(apps, "Enqueue from your server");
  await using terminal = await Terminal.open();
  // As after `npm init`, the project does not say "type": "module", and is not named after the app.
  await terminal.write("package.json", '{"name": "site"}');
  await mkdir(join(terminal.project, "node_modules"));
  await symlink(root, join(terminal.project, "node_modules/skein"));
  await symlink(join(root, "node_modules/tsx"), join(terminal.project, "node_modules/tsx"));
  for (const [name, text] of programsIn(apps)) await terminal.write(name, text);

  const hosted = await terminal.type(join(root, "node_modules/.bin/") + own);
  await terminal.ok("skein master stop");
  expect(hosted).toEqual({ code: 0, stdout: "Hello, Ada!\n", stderr: "" });

  const up = await terminal.up(start.replace("skein up ", ""));
  expect(up.text.stderr).toContain("First job:  skein enqueue greet '{}'");
  expect((await terminal.ok(enqueue)).stdout).toBe('"Hello, Ada!"\n');
  await terminal.ok(token);
  expect((await terminal.ok(join(root, "node_modules/.bin/") + web)).stdout).toBe(
    "Hello, Grace!\n",
  );
});

test("the programs of both pages compile, and the order passes its test without a cluster", async () => {
  await using project = await projectOf(new Map([...programsIn(apps), ...programsIn(steps)]));
  expect(await project.compile()).toBe("");
  expect(await project.run("order.test.ts")).toMatch(
    /^reserved 7 (\S{36})\nhow was it\?\nreserved 8 (?!\1)\S{36}\n$/,
  );
});

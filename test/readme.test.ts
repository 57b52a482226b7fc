// The README's examples compile and run as they are written.

import { mkdir, readFile, symlink } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { commandsIn, programsIn, projectOf, sectionOf } from "./tools/document-programs.ts";
import { Terminal } from "./tools/terminal.ts";

const root = fileURLToPath(new URL("..", import.meta.url));
const read = (path: string) => readFile(join(root, path), "utf8");
const readme = await read("README.md");
/** test/processes/app-frameworks.test.ts runs the first job, which needs Express. */
const programs = programsIn(sectionOf(readme, "Run jobs in separate processes"));

/** The test's terminal has `skein` on its path, and is outside the checkout, where `npx` would not find it. */
const commandsOf = (section: string) =>
  commandsIn(readme, section).map((line) => line.replace(/^npx /, ""));

test("the README shows the example file that its commands load", async () => {
  const file = await read("examples/welcome.ts");
  expect(programs.get("examples/welcome.ts")).toBe(file.slice(file.indexOf("\n") + 1));
});

test("the README's app, producer and service run", async () => {
  await using project = await projectOf(programs);
  expect(await project.compile()).toBe("");

  await using terminal = await Terminal.open();
  await mkdir(join(terminal.project, "examples"));
  await mkdir(join(terminal.project, "node_modules"));
  await symlink(root, join(terminal.project, "node_modules/skein"));
  await symlink(join(root, "node_modules/tsx"), join(terminal.project, "node_modules/tsx"));
  await terminal.write("package.json", '{"name": "readme", "type": "module"}');
  await terminal.write("examples/web.ts", await read("examples/web.ts"));
  for (const [name, text] of programs) await terminal.write(name, text);

  const [up = "", enqueue = "", , token = "", web = ""] = commandsOf(
    "Run jobs in separate processes",
  );
  await terminal.up(`${up.replace("skein up ", "")} --gateway-port 0`);
  expect((await terminal.ok(enqueue)).stdout).toBe('"Ada is on board"\n');

  await terminal.ok(token);
  await terminal.ok(join(root, "node_modules/.bin/") + web);
  const duplicate = await terminal.ok("skein enqueue welcome Other --id user-7 --wait");
  expect(duplicate.stdout).toBe('"Grace is on board"\n');

  const [serve = ""] = commandsOf("Serve HTTP");
  const response = await fetch(await terminal.serve(serve));
  expect(await response.text()).toBe("hi from /\n");
});

test("the README's compute example is a line of docs/compute-examples.md, whose tests run it with ffmpeg", async () => {
  const lines = (await read("docs/compute-examples.md")).split("\n");
  expect(lines).toContain(commandsOf("Run batch compute")[0]);
});

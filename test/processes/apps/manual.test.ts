// The first examples of docs/workers.md, docs/background-jobs.md and docs/steps.md work as they are written.

import { mkdir, readFile, symlink } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { commandsIn, programsIn, projectOf } from "../../tools/document-programs.ts";
import { Terminal } from "../../tools/terminal.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const apps = await readFile(join(root, "docs/background-jobs.md"), "utf8");
const processes = await readFile(join(root, "docs/workers.md"), "utf8");
const steps = await readFile(join(root, "docs/steps.md"), "utf8");
const programs = programsIn(processes + apps + steps);

/** Leaves the same app and task in `.skein` as the README's server, which needs Express. */
const firstJob = `import { createWorker, defineTask } from "skein/worker";
const welcome = defineTask({ name: "welcome", run: (name: string) => "Hello, " + name + "!" });
const worker = createWorker({ app: "shop", data: ".skein" }).handle(welcome);
async function main() {
  await worker.start();
  const { id } = await worker.jobs.enqueue("welcome", "Ada");
  console.log(await worker.jobs.job("welcome", id).result());
}
main().finally(() => worker.close());
`;

test("the manual shows the example file that its commands load", async () => {
  const file = await readFile(join(root, "examples/welcome.ts"), "utf8");
  expect(programs.get("examples/welcome.ts")).toBe(file.slice(file.indexOf("\n") + 1));
});

test("the first job moves to a separate process, and runs from the command line and from a producer", async () => {
  const [start = "", enqueue = ""] = commandsIn(processes, "Run jobs in separate processes");
  const [token = "", web = ""] = commandsIn(apps, "Enqueue from your server");
  await using terminal = await Terminal.open();
  // As after `npm init`, the project does not say "type": "module", and is not named after the app.
  await terminal.write("package.json", '{"name": "site"}');
  await mkdir(join(terminal.project, "node_modules"));
  await symlink(root, join(terminal.project, "node_modules/skein"));
  await symlink(join(root, "node_modules/tsx"), join(terminal.project, "node_modules/tsx"));
  await mkdir(join(terminal.project, "examples"));
  await terminal.write("main.ts", firstJob);
  for (const [name, text] of programs) await terminal.write(name, text);

  const hosted = await terminal.type(join(root, "node_modules/.bin/") + "tsx main.ts");
  await terminal.ok("skein master stop");
  expect(hosted).toEqual({ code: 0, stdout: "Hello, Ada!\n", stderr: "" });

  const up = await terminal.up(start.replace("skein up ", ""));
  expect(up.text.stderr).toContain("First job:  skein enqueue welcome '{}'");
  expect((await terminal.ok(enqueue)).stdout).toBe('"Ada is on board"\n');
  await terminal.ok(token);
  expect((await terminal.ok(join(root, "node_modules/.bin/") + web)).stdout).toBe(
    "Grace is on board\n",
  );
});

test("the programs of these pages compile, and the order passes its test without a cluster", async () => {
  await using project = await projectOf(programs);
  expect(await project.compile()).toBe("");
  expect(await project.run("order.test.ts")).toMatch(
    /^reserved 7 (\S{36})\nhow was it\?\nreserved 8 (?!\1)\S{36}\n$/,
  );
});

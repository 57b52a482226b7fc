// Real watchers and test runners, with an application that uses the option `data`.

import { appendFileSync, existsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { installApp } from "../../tools/frameworks.ts";
import type { Terminal } from "../../tools/terminal.ts";
import { until } from "../tools.ts";
import { Project } from "./project.ts";

const vitest = join(import.meta.dirname, "../../../node_modules/vitest/vitest.mjs");

test.for(["node --watch", "node_modules/.bin/nodemon"])(
  "under %s, a save restarts the application but not its master, and the folder restarts nothing",
  async (watcher, { skip }) => {
    const install = async (terminal: Terminal) => {
      if (!(await installApp(terminal, "nodemon"))) skip("needs the npm registry");
    };
    await using project = await Project.open(watcher.includes("nodemon") ? install : undefined);
    await project.terminal.write("open", "");
    // nodemon would ignore a folder whose name begins with a dot.
    const app = project.start(`${watcher} server.mjs`, { DATA: "jobs", ORDER: "o1" });
    await app.prints(/shipped o1/);
    await app.prints(/listening/);
    const masters = project.masters();
    appendFileSync(join(project.dir, "server.mjs"), `console.log("saved");\n`);
    await app.prints(/saved/);
    await project.run(`skein enqueue order '"o2"'`);
    await app.prints(/shipped o2/);
    expect(masters).toHaveLength(1);
    expect(project.masters()).toEqual(masters);
    expect(app.text.stdout.match(/restarting/gi)).toHaveLength(1);
  },
);

const suite = (header: string) => `${header}
import { createWorker, defineTask } from "skein/worker";

test("a job runs", { timeout: 120_000 }, async () => {
  const worker = createWorker({ app: "shop", data: ".skein" });
  worker.handle(defineTask({ name: "double", run: (n) => 2 * n }));
  const succeeded = new Promise((resolve) => worker.on("succeeded", resolve));
  await worker.start();
  await worker.jobs.enqueue("double", 21);
  await succeeded;
  await worker.close();
});
`;

test.each([
  ["node a.test.mjs", "node:test"],
  ["node --test", "node:test"],
  [`node ${vitest} run --globals`, ""],
])("the suite of `%s` leaves no master behind", async (line = "", from = "") => {
  await using project = await Project.open();
  for (const name of line.includes("a.test") ? ["a"] : ["a", "b"]) {
    const header = from && `import { test } from "${from}";`;
    await project.terminal.write(`${name}.test.mjs`, suite(header));
  }
  await project.run(line);
  await until(() => project.masters().length === 0);
  expect(project.read(".skein/master.log")).toContain("the test that started it has exited");
});

test("a Jest suite with a temporary folder for each test leaves no master and no folder behind", async ({
  skip,
}) => {
  await using project = await Project.open(async (terminal) => {
    if (!(await installApp(terminal, "jest"))) skip("needs the npm registry");
  });
  await project.terminal.write(
    "folders.test.js",
    `const { rmSync } = require("node:fs");
    const { createWorker, defineTask } = require("skein/worker");
    test.each(["one", "one", "two"])("a job runs in a new folder %s", async (data) => {
      const worker = createWorker({ app: "shop", data });
      worker.handle(defineTask({ name: "double", run: (n) => 2 * n }));
      await worker.start();
      expect((await worker.jobs.enqueue("double", 21, { id: "a" })).created).toBe(true);
      expect(await worker.jobs.job("double", "a").result()).toBe(42);
      await worker.close();
      if (data === "one") rmSync(data, { recursive: true });
    }, 120_000);`,
  );
  await project.run("node_modules/.bin/jest --config {} folders.test.js");
  await until(() => project.masters().length === 0);
  expect(existsSync(join(project.dir, "one"))).toBe(false);
  expect(project.read("two/master.log")).toContain("the test that started it has exited");
});

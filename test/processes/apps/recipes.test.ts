// The manual's recipes for Vitest, for several subscribers and for progress in a browser work as they are written.

import { readFile, symlink } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { startTestCluster } from "../../../src/testing/index.ts";
import { programsIn, projectOf, sectionOf } from "../../tools/document-programs.ts";
import { recipeOf } from "../../tools/frameworks.ts";

const root = join(import.meta.dirname, "..", "..", "..");

async function projectWith(files: Iterable<[string, string]>, packages: readonly string[] = []) {
  const project = await projectOf(new Map(files));
  for (const name of packages)
    await symlink(join(root, "node_modules", name), join(project.folder, "node_modules", name));
  return project;
}

async function recipeIn(page: string, title: string) {
  return programsIn(sectionOf(await readFile(join(root, "docs", page), "utf8"), title));
}

test("Vitest runs the recipe without a configuration", async () => {
  const task = (await recipeOf("Test a task")).get("remind.ts") ?? "";
  const files = await recipeOf("Vitest");
  await using project = await projectWith([...files, ["remind.ts", task]], ["vitest"]);
  expect(await project.compile()).toBe("");
  const said = await project.run("node_modules/vitest/vitest.mjs", { CI: "1", NO_COLOR: "1" });
  expect(said).toMatch(/Tests +2 passed \(2\)/);
  expect(said).not.toMatch(/^exit /m);
});

test("each subscriber runs once for a message that is published twice", async () => {
  const main = `import { signUp, worker } from "./subscribers.ts";
    await worker.start();
    for (const _ of [1, 2]) {
      await signUp("1", "Ada");
      for (const task of ["greet", "index"] as const) await worker.jobs.job(task, "topic/user.signed-up/1").result();
    }
    await worker.close();`;
  const files = await recipeIn("topics-and-tenants.md", "Publish and subscribe");
  await using project = await projectWith([...files, ["main.ts", main]], ["zod"]);
  expect(await project.compile()).toBe("");
  await using cluster = await startTestCluster({ workers: 0 });
  const said = await project.run("main.ts", { SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token });
  expect(said.trim().split("\n").toSorted()).toEqual(["greeted Ada", "indexed Ada"]);
});

/** The path stands in for the application's session. */
const reportServer = `import { serve } from "srvx";
  import { EventSource } from "undici";
  import { createWorker } from "skein/worker";
  import { showJobs } from "./page.js";
  import { jobEvents } from "./route.ts";
  import { report } from "./report.ts";

  const fetchEvents = (request) => jobEvents(request, new URL(request.url).pathname.slice(1));
  const server = await serve({ hostname: "127.0.0.1", port: 0, silent: true, fetch: fetchEvents }).ready();
  const worker = createWorker({ app: "shop" }).handle(report);
  await worker.jobs.enqueue("report", 4, { id: "7", tenant: "ada" });
  await worker.jobs.enqueue("report", 4, { id: "8", tenant: "bo" });
  await worker.jobs.enqueue("report", 4, { id: "unowned" });

  globalThis.EventSource = EventSource;
  let shown = "";
  const source = showJobs(server.url + "ada", (jobs) => (shown = jobs.map(({ id, state }) => id + " " + state).join()));
  const until = async (text) => {
    while (!shown.includes(text)) await new Promise((resolve) => setTimeout(resolve, 10));
    console.log(shown);
  };
  await until("ready");
  await worker.start();
  await until("succeeded");
  source.close();
  await worker.close();
  await server.close(true);`;

test("a page gets the jobs of its tenant, and no other", async () => {
  const files = [
    ...(await recipeIn("streams.md", "Emit values")),
    ...(await recipeIn("streams.md", "Read a stream")),
    ...(await recipeIn("streams.md", "Show progress in a browser")),
  ];
  await using project = await projectWith(
    [...files, ["main.js", reportServer]],
    ["srvx", "undici"],
  );
  expect(await project.compile()).toBe("");
  expect(await project.compile("--lib", "es2023,esnext.disposable,dom")).toBe("");
  await using cluster = await startTestCluster({ workers: 0 });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
  const said = await project.run("main.js", { ...env, NODE_NO_WARNINGS: "1" });
  expect(said).toBe("7 ready\n7 succeeded\n");
});

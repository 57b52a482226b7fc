import { renameSync, rmSync } from "node:fs";
import { expect, test } from "vitest";
import { readProc, treeOf } from "../slots/common/process-tree.ts";
import { pathsOf } from "./app-options.ts";
import { listOwnFiles, OwnFiles } from "./own-files.ts";
import { Project } from "./project.fixture.ts";

function shop(): Project {
  const project = new Project({
    "pnpm-lock.yaml": "1",
    "app/package.json": '{"name": "shop"}',
    "app/tsconfig.json": '{"compilerOptions": {"paths": {"@/*": ["./lib/*"]}}}',
    "app/jobs.ts": `import "@/alias.ts"; import "money"; import "left"; import "absent"; import "node:fs";
      import "./page.html"; export const later = () => import("./later.ts");`,
    "app/lib/alias.ts": "",
    "app/later.ts": "",
    "app/page.html": "",
    "app/trace.mjs": "",
    "app/unused.ts": "",
    "app/.env": "",
    "app/node_modules/left/index.js": "",
    "money/index.js": "",
  });
  project.link("app/node_modules/money", "../../money");
  return project;
}

function list(project: Project, file = "app/jobs.ts") {
  const more = { imports: ["./trace.mjs"], envFiles: [project.path("app/.env")] };
  return listOwnFiles(pathsOf({ file: project.path(file), dir: project.path("app"), ...more }));
}

test("two copies of a project in different places have one digest", async () => {
  const [one, other] = [await list(shop()), await list(shop())];
  expect(one.problem).toBeUndefined();
  expect(one.digest).toBe(other.digest);
});

test.each([
  ["app/jobs.ts", true, true],
  ["app/lib/alias.ts", true, true],
  ["app/later.ts", true, true],
  ["app/page.html", true, true],
  ["app/trace.mjs", true, true],
  ["money/index.js", true, true],
  ["pnpm-lock.yaml", true, true],
  ["app/.env", true, false],
  ["app/unused.ts", false, false],
  ["app/node_modules/left/index.js", false, false],
])("a change of %s: noticed %s, a new version %s", async (name, isNoticed, isNew) => {
  const project = shop();
  const before = await list(project);
  project.write(name, "// changed");
  expect(before.areSame()).toBe(!isNoticed);
  expect((await list(project)).digest !== before.digest).toBe(isNew);
});

test("a file that is written again with the same content is no change, and a removed one is", async () => {
  const project = shop();
  const files = await list(project);
  project.write("pnpm-lock.yaml", "1");
  expect([files.areSame(), files.writes]).toEqual([true, 1]);
  rmSync(project.path("app/later.ts"));
  expect(files.areSame()).toBe(false);
});

test("a link that is moved to another release is a change", async () => {
  const project = shop();
  project.link("current", "app");
  const files = await list(project, "current/jobs.ts");
  project.link("current", shop().path("app"));
  expect(files.areSame()).toBe(false);
});

test("a file with a syntax error is listed, and the problem names its line", async () => {
  const project = shop();
  project.write("app/later.ts", "\nconst = 1");
  const files = await list(project);
  expect(files.problem).toMatch(/^later\.ts:2:/);
  project.write("app/later.ts", "");
  expect(files.areSame()).toBe(false);
});

test.skipIf(process.platform !== "linux")(
  "esbuild's process ends only if that is asked for, also after a failure",
  async () => {
    const all = () =>
      treeOf(process.pid).filter((pid) => readProc(`${pid}/cmdline`).includes("--service="));
    const project = new Project({ "good.js": "", "bad.js": "const = 1" });
    const listOne = (name: string, stopsEsbuild: boolean) =>
      listOwnFiles(pathsOf({ file: project.path(name) }), { stopsEsbuild });
    // An earlier test file of this process may have left its own copy of esbuild running.
    await listOne("good.js", true);
    const earlier = all();
    const helpers = () => all().filter((pid) => !earlier.includes(pid));
    for (const name of ["good.js", "bad.js"]) {
      expect((await listOne("good.js", false)).problem).toBeUndefined();
      expect(helpers()).toHaveLength(1);
      await listOne(name, true);
      await expect.poll(helpers).toHaveLength(0);
    }
  },
);

test("an event tells of a file that an editor has replaced", async () => {
  const project = new Project({ "jobs.js": "1", draft: "2" });
  const files = new OwnFiles(project.path("jobs.js"));
  let events = 0;
  using _watch = files.watch(() => events++);
  renameSync(project.path("draft"), project.path("jobs.js"));
  await expect.poll(() => events).toBeGreaterThan(0);
});

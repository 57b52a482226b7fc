// The master of the option `data` outlives the release that has started it (M11), and waits out a full disk.

import { spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readLaunched } from "../../../src/cli/launcher/launched.ts";
import { installRelease } from "../../released/releases.ts";
import type { Typed } from "../../tools/terminal.ts";
import { until } from "../tools.ts";
import { checkout, copyBuild, manifest } from "./copy-build.ts";
import { Project } from "./project.ts";

const canMount = spawnSync("unshare", ["-rm", "mount", "-t", "tmpfs", "none", "/mnt"]).status === 0;

const application = `const { createWorker, defineTask } = require("skein/worker");
const worker = createWorker({ app: "shop", data: ".skein", callTimeout: "60s" });
worker.handle(defineTask({ name: "note", run: (_, ctx) => ctx.emit("hello") }));
worker.on("problem", ({ message }) => console.log(message));
process.on("SIGUSR2", async () => {
  await worker.jobs.schedule("nightly", { cron: "30 2 * * *" }, "note", null);
  await worker.jobs.enqueue("note", null, { id: "p" + process.pid });
  await worker.jobs.job("note", "p" + process.pid).result();
  console.log("worked");
});
worker.start().then(() => console.log("listening"));
`;

/** Installs a copy of this build, whose `.skein` is a link to the project's. Returns the package's folder. */
function release({ dir }: Project, name: string, version?: string): string {
  const root = copyBuild(join(dir, name), version);
  mkdirSync(join(dir, ".skein"), { recursive: true });
  symlinkSync(join(dir, ".skein"), join(dir, name, ".skein"));
  writeFileSync(join(dir, name, "app.cjs"), application);
  return root;
}

async function serve(project: Project, folder: string): Promise<Typed> {
  const app = project.start(`env -C ${folder} node app.cjs`);
  await app.prints(/listening/);
  return app;
}

async function works(app: Typed): Promise<void> {
  app.child.kill("SIGUSR2");
  await app.prints(/worked/);
}

const ensure = async (project: Project, root: string, env = {}) =>
  (await project.run(`node ${root}/dist/cli/main.js master --ensure --data .skein --json`, env))
    .stdout;
const record = ({ dir }: Project) => readLaunched(join(dir, ".skein"));
const starts = (project: Project) =>
  project.read(".skein/master.log").split("master ready url=").length - 1;
const status = async (project: Project) =>
  (await project.start("skein status --json").ended).stdout;
const prune = ({ dir }: Project, name: string) => rmSync(join(dir, name), { recursive: true });

test("after a rollback, running processes replace the master once, when its release is deleted", async () => {
  await using project = await Project.open();
  release(project, "1", "99.0.0");
  const next = release(project, "2");
  const old = await serve(project, "1");
  const apps = await Promise.all([serve(project, "2"), serve(project, "2")]);
  expect(starts(project)).toBe(1);

  // Otherwise the deleted release would find the project's own package.
  prune(project, "node_modules");
  prune(project, "1");
  await until(() => record(project)?.code?.root === next);
  await Promise.all([old, ...apps].map(works));
  expect(starts(project)).toBe(2);
});

test("a master without code serves and reports an alert, until a build is complete and starts", async () => {
  await using project = await Project.open();
  const [first, next] = [release(project, "1"), release(project, "2")];
  await ensure(project, first);
  prune(project, "1");
  const croner = join(next, "../croner");
  renameSync(croner, `${croner}.away`);
  const app = await serve(project, "2");
  await app.prints(/the package croner is missing/);
  await works(app);
  // A new cache would make the `rm -r` or `npm ci` of a deploy fail.
  expect(existsSync(join(next, "node_modules/.cache"))).toBe(false);
  expect(await status(project)).toContain("was deleted or changed");
  expect((await project.run("skein doctor", {}, 1)).stdout).toContain("skein master --ensure");
  const backup = await project.run("skein backup copy", {}, 7);
  expect(backup.stderr).toMatch(/was deleted or changed.*skein master --ensure/s);

  const thread = join(next, "dist/journal/sqlite/journal-thread.mjs");
  renameSync(thread, `${thread}.away`);
  writeFileSync(thread, 'throw new Error("truncated");');
  renameSync(`${croner}.away`, croner);
  expect(await ensure(project, next)).toMatch(/does not start.*truncated/);
  expect(starts(project)).toBe(1);

  renameSync(`${thread}.away`, thread);
  await until(() => starts(project) === 2);
  await ensure(project, next);
  expect(await status(project)).not.toContain("was deleted or changed");
});

test("a master of 0.8.0 is replaced, and a build that cannot read the level never replaces one", async () => {
  await using project = await Project.open();
  {
    using deleted = installRelease("0.8.0");
    await ensure(project, deleted.folder);
  }
  await ensure(project, release(project, "1"), { SKEIN_MASTER_MEMORY: "400MiB" });
  expect(starts(project)).toBe(2);
  prune(project, "1");
  using old = installRelease("0.8.0");
  await ensure(project, old.folder);
  const future = { ...record(project), code: { ...record(project)?.code, level: 99 } };
  await project.terminal.write("record", JSON.stringify(future));
  renameSync(join(project.dir, "record"), join(project.dir, ".skein/launcher/master"));
  const printed = await ensure(project, checkout, { SKEIN_MASTER_MEMORY: "1GiB" });
  expect(printed).toMatch(/cannot read feature level 99.*started with 400 MiB/);
  expect(starts(project)).toBe(2);
});

test("a build that fails only on the real data says so, and the previous release recovers", async () => {
  await using project = await Project.open();
  const script = join(release(project, "2", "99.0.0"), "dist/cli/bundles/skein-master.cjs");
  const fault = '(process.argv.includes("--launched") ? unreadableState : $&)';
  writeFileSync(
    script,
    readFileSync(script, "utf8").replace('"caught up with the journal"', fault),
  );
  const deployFaulty = async () => {
    const { stderr } = await project.run("env -C 2 node app.cjs", {}, 1);
    expect(stderr).toMatch(/did not start.*unreadableState.*deploy the previous release/s);
  };
  using released = installRelease("0.8.0");
  await ensure(project, released.folder);
  await deployFaulty();
  await ensure(project, released.folder);
  expect(starts(project)).toBe(2);

  // A process that is still running needs no deploy.
  release(project, "1");
  const running = await serve(project, "1");
  await deployFaulty();
  await until(() => starts(project) === 4);
  await works(running);
});

test("a pruned or patched package replaces a master, and a truncated one does not", async () => {
  await using project = await Project.open();
  const [first, next] = [release(project, "1"), release(project, "2", "99.0.0")];
  const listing = "dist/package-contents.json";
  rmSync(join(first, listing));
  await ensure(project, first);

  rmSync(join(next, "dist/dashboard/assets"), { recursive: true });
  const thread = join(next, "dist/master/storage/snapshots/snapshot-thread.mjs");
  const text = readFileSync(thread, "utf8");
  writeFileSync(thread, text.slice(0, text.lastIndexOf("{") + 1));
  expect(await ensure(project, next)).toContain("snapshot-thread.mjs is damaged");
  writeFileSync(thread, `${text}\n// patched`);
  await ensure(project, next);
  expect(record(project)?.version).toBe("99.0.0");

  prune(project, "2");
  expect(await ensure(project, first)).toContain(`${listing} is missing`);
  writeFileSync(join(first, "package.json"), JSON.stringify({ ...manifest, version: "99.0.1" }));
  await ensure(project, first);
  expect(record(project)?.version).toBe("99.0.1");
});

test("a master in the foreground asks for a restart when its code is deleted", async () => {
  await using project = await Project.open();
  const cli = join(release(project, "1"), "dist/cli/main.js");
  await project.start(`node ${cli} master --data .skein --port 0 --json`).prints(/"ready":true/);
  const shown = async () => (await project.run("skein status --data .skein --json")).stdout;
  expect(await shown()).not.toContain("was deleted or changed");
  prune(project, "1");
  expect(await shown()).toMatch(/was deleted or changed.*Restart it/);
});

const filling = `import fs from "node:fs";
import { createWorker, defineTask } from "skein/worker";
function fill() {
  fs.mkdirSync("disk/other");
  try {
    for (let n = 0; ; n++) fs.writeFileSync("disk/other/" + n, Buffer.alloc(+process.argv[2]));
  } catch {}
}
const worker = createWorker({ app: "shop", data: "disk/jobs", callTimeout: "60s" });
worker.handle(defineTask({ name: "note", run: () => 1 })).on("problem", ({ message }) => {
  console.log(message);
  if (message.includes("disk is full")) fs.rmSync("disk/other", { recursive: true, force: true });
});
fill();
await worker.start();
fill();
process.kill(JSON.parse(fs.readFileSync("disk/jobs/launcher/master")).pid, "SIGKILL");
await worker.jobs.enqueue("note", null, { id: "a" });
console.log("result", await worker.jobs.job("note", "a").result());
await worker.close();
`;

test.skipIf(!canMount).each([
  ["space", 2 ** 20],
  ["inodes", 0],
])("a disk without %s is an outage, at the start and later (needs unshare)", async (_, bytes) => {
  await using project = await Project.open();
  await project.terminal.write("filling.mjs", filling);
  const mount = "mkdir disk && mount -t tmpfs -o size=100m,nr_inodes=500 none disk";
  const { stdout } = await project.run(
    `unshare -rm sh -c '${mount} && node filling.mjs ${bytes}'`,
    { NODE_ENV: "" },
  );
  expect(stdout).toMatch(/disk is full.*in memory \(tmpfs\).*result 1/s);
});

// An application with the option `data` finds or starts its folder's master, and the CLI finds it in the project.

import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { build } from "esbuild";
import { expect, test } from "vitest";
import { takeFileLock } from "../../../src/lib/files/file-lock.ts";
import { writeWholeSync } from "../../../src/lib/files/whole-file.ts";
import { installRelease } from "../../released/releases.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { endProcess, isAlive, tryKill, until } from "../tools.ts";
import { jobOf, Project } from "./project.ts";

const ensure = "skein master --ensure --data .skein --app shop --json";
const ensured = async (project: Project, env = {}) =>
  JSON.parse((await project.run(ensure, env)).stdout) as { url: string; token: string };

test("two processes share one master, which they restart after a kill, and which commands find and stop", async () => {
  await using project = await Project.open();
  mkdirSync(join(project.dir, "src"));
  const env = { DATA: "var/jobs", ORDER: "o1", CHDIR: "src" };
  const apps = await Promise.all([project.serve(env), project.serve(env)]);
  const output = () => apps.map(({ text }) => text.stdout).join("");
  await until(() => output().includes("charged o1"));
  const address = project.read("var/jobs/masters/m1/address");
  expect(project.masters()).toHaveLength(1);

  project.masters().forEach(tryKill);
  await project.terminal.write("open", "");
  await until(() => project.read("var/jobs/master.log").split("master ready url=").length === 3);
  await project.run(`env -C src skein job get ${await jobOf(apps[0])} --wait`);
  expect(project.read("charges")).toBe("o1\n");
  expect(project.read("var/jobs/masters/m1/address")).toBe(address);

  const hook = await project.run(
    "skein hook set chat --on job.failed --webhook http://127.0.0.1:1",
  );
  expect(hook.stderr).toMatch(/does not call webhooks.*skein worker/s);

  await Promise.all(apps.map(({ child }) => endProcess(child, "SIGKILL")));
  expect(project.masters()).toHaveLength(1);
  await project.run("env -C src skein master stop");
  expect(project.masters()).toEqual([]);
  const { stderr } = await project.run("skein status", {}, 7);
  expect(stderr).toMatch(/No master is running in .*var\/jobs.*--ensure/s);
  // These are the extensions that nodemon watches.
  const files = readdirSync(join(project.dir, "var"), { recursive: true, encoding: "utf8" });
  expect(files.filter((file) => /\.([cm]?js|json|ts)$/.test(file))).toEqual([]);
});

test("a job resumes after its step when both the application and its master were killed", async () => {
  await using project = await Project.open();
  const app = await project.serve({ ORDER: "o1" });
  await app.prints(/charged o1/);
  await endProcess(app.child, "SIGKILL");
  project.masters().forEach(tryKill);
  await project.terminal.write("open", "");
  await (await project.serve()).prints(/shipped o1/);
  expect(project.read("charges")).toBe("o1\n");
  expect((await project.run(`skein why ${await jobOf(app)}`)).stdout).toContain("succeeded");
  expect((await project.run("skein ui")).stdout).toContain(
    project.read(".skein/masters/m1/address").trim(),
  );
  expect((await project.run("skein master stop")).stderr).toContain("Stop shop first");
});

test("after SIGTERM to both, the master records the application's last result before it exits", async () => {
  await using project = await Project.open();
  const app = await project.serve({ ORDER: "o1" });
  await app.prints(/charged o1/);
  const [master = NaN] = project.masters();
  process.kill(master, "SIGTERM");
  await until(() => project.read(".skein/masters/m1/lock").includes("ending"));
  app.child.kill("SIGTERM");
  await app.prints(/closing/);
  await project.run("skein job list");
  await project.terminal.write("open", "");
  await app.ended;
  await until(() => !isAlive(master));
  expect(project.masters()).toEqual([]);
  await project.run("skein master --ensure");
  expect((await project.run(`skein job get ${await jobOf(app)}`)).stdout).toContain("succeeded");
});

test("`skein up` replaces the application's master until Ctrl-C, and `skein worker` calls a webhook", async () => {
  await using project = await Project.open();
  await project.terminal.write("open", "");
  const app = await project.serve();
  const up = project.start("skein up --port 0 --workers 0");
  await up.prints(/First job/);
  expect(project.masters()).toEqual([]);
  await project.run(`skein enqueue order '"o1"'`);
  await app.prints(/shipped o1/);
  expect((await project.run("skein master stop", {}, 5)).stderr).toContain("Ctrl-C");
  await endProcess(up.child, "SIGINT");
  await until(() => project.read(".skein/masters/m1/address") !== "");
  expect(project.masters()).toHaveLength(1);

  let calls = 0;
  await using chat = createServer((_request, response) => response.end(String(++calls)));
  await once(chat.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(chat.address() as AddressInfo).port}`;
  await project.start("skein worker --port 0").prints(/worker ready/);
  const hook = await project.run(
    `skein hook set chat --on job.succeeded --for order --webhook ${url}`,
  );
  expect(hook.stderr).not.toContain("does not call webhooks");
  await project.run(`skein enqueue order '"o2"'`);
  await until(() => calls > 0);
  expect(existsSync(join(project.dir, ".skein/workers"))).toBe(true);
});

test("a launcher replaces a revoked token and an older master, also when its port is taken", async () => {
  await using project = await Project.open();
  const first = await ensured(project, {
    npm_lifecycle_event: "npx",
    npm_lifecycle_script: "skein",
  });
  const before = project.masters();
  expect(await ensured(project)).toEqual(first);
  await project.run("skein token revoke shop");
  const second = await ensured(project);
  expect(second.token).not.toBe(first.token);
  expect(project.masters()).toEqual(before);

  await using squatter = createServer();
  await once(squatter.listen(0, "127.0.0.1"), "listening");
  await project.terminal.write(
    ".skein/launcher/port",
    `${(squatter.address() as AddressInfo).port}`,
  );
  const record = {
    ...(JSON.parse(project.read(".skein/launcher/master")) as object),
    version: "0.7.9",
  };
  writeWholeSync(join(project.dir, ".skein/launcher/master"), JSON.stringify(record));
  expect((await ensured(project)).token).toBe(second.token);
  expect(project.masters()).toHaveLength(1);
  expect(project.masters()).not.toEqual(before);
});

test("a master of 0.8.0 is found and stopped, also if its record has a blank birth", async () => {
  await using project = await Project.open();
  using release = installRelease("0.8.0");
  const file = join(project.dir, ".skein/launcher/master");
  for (const change of [{}, { birth: "  " }]) {
    await project.run(`node ${release.cli} master --ensure --data .skein`);
    const record = JSON.parse(project.read(".skein/launcher/master")) as object;
    writeWholeSync(file, JSON.stringify({ ...record, ...change }));
    expect((await project.run("skein master stop")).stderr).toContain("has stopped");
    await until(() => project.masters().length === 0);
  }
});

test("a copy of a folder whose master is running neither uses nor stops that master", async () => {
  await using project = await Project.open();
  const original = await ensured(project);
  const masters = project.masters();
  cpSync(join(project.dir, ".skein"), join(project.dir, "a copy"), { recursive: true });
  const { stderr } = await project.run("skein status --data 'a copy'", {}, 7);
  expect(stderr).toMatch(/No master is running.*'a\s+copy'/s);
  await project.run("skein master stop --data 'a copy'");
  const ensureCopy = "skein master --ensure --data 'a copy' --json";
  expect((await project.run(ensureCopy, {}, 5)).stderr).toContain(
    "To replace that master with this directory, stop it first.",
  );
  expect(project.masters()).toEqual(masters);
  await project.run("skein master stop --data .skein");
  expect((await project.run(ensureCopy)).stdout).not.toContain(`"${original.url}"`);
});

test("a master whose folder is deleted exits, and does not bring the folder back", async () => {
  await using project = await Project.open();
  await ensured(project);
  rmSync(join(project.dir, ".skein"), { recursive: true });
  await until(() => project.masters().length === 0);
  expect(existsSync(join(project.dir, ".skein"))).toBe(false);
});

test("a master removes no file from a folder that is being deleted", async () => {
  await using project = await Project.open();
  await ensured(project);
  const logs = () =>
    readdirSync(join(project.dir, ".skein"), { recursive: true, encoding: "utf8" }).filter((name) =>
      name.endsWith("-wal"),
    );
  const before = logs();
  expect(before).not.toEqual([]);
  rmSync(join(project.dir, ".skein/launcher"), { recursive: true });
  await until(() => project.masters().length === 0);
  expect(logs()).toEqual(before);
  expect(project.read(".skein/master.log")).toContain("its folder was deleted");
});

test("a running application continues with a new master after its folder is deleted", async () => {
  await using project = await Project.open();
  await project.terminal.write("open", "");
  const app = await project.serve();
  const [first = NaN] = project.masters();
  rmSync(join(project.dir, ".skein"), { recursive: true });
  await until(() => !isAlive(first));
  await until(async () => (await project.start(`skein enqueue order '"o1"'`).ended).code === 0);
  await app.prints(/shipped o1/);
});

test("`start` rejects with the cause if the folder is held elsewhere, or its journal is damaged", async () => {
  await using project = await Project.open();
  const own = join(project.dir, ".skein/masters/m1");
  mkdirSync(own, { recursive: true });
  // This is how a master in another container looks from here.
  const lock = takeFileLock(join(own, "lock"));
  writeFileSync(join(own, "address"), "http://127.0.0.1:1\n");
  await project.terminal.write(".skein/token", "t".repeat(40));
  const held = await project.run("node server.mjs", {}, 1);
  expect(held.stderr).toContain(`${project.dir}/.skein (process ${process.pid}`);
  expect(held.stderr).toContain("another container");
  if (lock.taken) lock.release();

  await project.terminal.write(".skein/journal.db", "not a database ".repeat(100));
  expect((await project.run("node server.mjs", {}, 1)).stderr).toMatch(/did not start.*journal/s);
});

test("a running master of 0.7.0 is too old and is left alone, but its folder can be used afterward", async () => {
  await using project = await Project.open();
  await project.terminal.write("open", "");
  using release = installRelease("0.7.0");
  const old = project.start(`node ${release.cli} master --data .skein --port 0`);
  await old.prints(/master ready/);
  expect((await project.run("node server.mjs", {}, 1)).stderr).toMatch(
    /version 0.7.0.*protocol_version/s,
  );
  expect(old.child.exitCode).toBeNull();
  await endProcess(old.child, "SIGTERM");
  await (await project.serve({ ORDER: "o1" })).prints(/shipped o1/);
});

test("a bundled application finds the installed package, or says that it is missing", async () => {
  await using project = await Project.open();
  const contents = `import { ensureMaster } from "./dist/worker/hosted/local-master.js";
    ensureMaster({ dataDir: process.env.DATA, app: "@acme/shop" }).then(({ url }) => console.log(url));`;
  const stdin = { contents, resolveDir: join(import.meta.dirname, "../../..") };
  const outfile = join(project.dir, "build/chunks/1.cjs");
  await build({ stdin, outfile, bundle: true, minify: true, platform: "node" });
  // Only the bundle's own place leads to the package. The loader would fail in the launcher.
  await project.terminal.write(
    "loader.cjs",
    `if (process.argv.includes("master")) process.exit(9);`,
  );
  const line = `env -C .. node -e 'require("./project/build/chunks/1.cjs")'`;
  const env = {
    DATA: join(project.dir, "jobs"),
    NODE_OPTIONS: `--require ${project.dir}/loader.cjs`,
  };
  expect((await project.run(line, env)).stdout).toContain("http://127.0.0.1:");
  rmSync(join(project.dir, "node_modules"), { recursive: true });
  expect((await project.run(line, env, 1)).stderr).toContain("Install the package");
});

test.skipIf(!hasPostgres())(
  "a job that began under `data` ends on PostgreSQL without repeating its step (needs PostgreSQL)",
  async () => {
    await using postgres = await Postgres.start();
    await using project = await Project.open();
    const env = { SKEIN_JOURNAL: postgres.journalUrl() };
    const app = await project.serve({ ORDER: "o1", GRACE: "1ms" });
    await app.prints(/charged o1/);
    expect((await project.run("skein journal move", env, 5)).stderr).toContain("skein master stop");
    await endProcess(app.child, "SIGTERM");

    await project.run("skein master stop");
    await project.run("skein journal move", env);
    await project.start("skein master --data .skein --port 0", env).prints(/master ready/);
    await project.run("skein token revoke shop");
    const made = await project.run("skein token create shop --role app --queues '*' --json");
    const { url, token } = JSON.parse(made.stdout) as { url: string; token: string };

    await project.terminal.write("open", "");
    await (await project.serve({ MASTER: url, TOKEN: token })).prints(/shipped o1/);
    expect(project.read("charges")).toBe("o1\n");
    expect((await project.run("node server.mjs", {}, 1)).stderr).toContain("moved to PostgreSQL");
  },
);

test("with data: true, a project's processes share a master outside it, which a copy does not reach", async () => {
  await using project = await Project.open();
  const env = { DATA: "true" };
  const [app] = await Promise.all([project.serve({ ...env, ORDER: "a" }), project.serve(env)]);
  const data = project.read(".skein/state-location");
  expect(app.text.stderr).toContain(`Jobs are stored in ${data} (to reset:`);
  expect(readdirSync(join(project.dir, ".skein"))).toEqual([".gitignore", "state-location"]);
  expect(project.masters()).toHaveLength(1);
  const job = await jobOf(app);
  expect((await project.run("env -C node_modules skein job list --json")).stdout).toContain(job);

  await project.run("cp -a . ../copy");
  const copy = project.start("env -C ../copy node server.mjs", env);
  await copy.prints(/listening/);
  expect(copy.text.stderr).toContain(`The jobs in ${data} do not run here`);
  expect((await project.run("env -C ../copy skein job list --json")).stdout).not.toContain(job);
});

test("data: true needs a writable state directory outside production, and reports earlier jobs", async () => {
  await using project = await Project.open();
  for (const [env, text] of [
    [{ NODE_ENV: "production" }, "cannot be used with NODE_ENV=production"],
    [{ XDG_STATE_HOME: "", HOME: "relative" }, "needs a home directory"],
    [{ XDG_STATE_HOME: join(project.dir, "package.json") }, "Set XDG_STATE_HOME to a folder"],
  ] as const) {
    const { stderr } = await project.run("node server.mjs", { DATA: "true", ...env }, 1);
    expect(stderr).toContain(text);
  }
  await project.run(ensure);
  const app = await project.serve({ DATA: "true" });
  expect(app.text.stderr).toContain(`The jobs in ${project.dir}/.skein do not run`);
  expect(project.read(".skein/token")).not.toBe("");
});

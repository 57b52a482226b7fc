// `skein master --database`, and the move from `data` to it.

import { execFileSync, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { runningLaunched } from "../../../src/cli/launcher/launched.ts";
import { withPostgres } from "../../../src/journal/postgres.ts";
import { readAddresses, writeAddresses } from "../../../src/journal/postgres/memos.ts";
import { endOfSqliteJournal } from "../../../src/journal/sqlite/end.ts";
import { silentLog as log } from "../../../src/lib/log.ts";
import { freePorts } from "../../../src/lib/port/free-ports.fixture.ts";
import { moveToDatabase } from "../../../src/master/move-to-database.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { defineTask } from "../../../src/worker/hosted/index.ts";
import { Said } from "../../faults/tools.ts";
import { root } from "../../suites/projects.ts";
import { hasPgBouncer, startPgBouncer } from "../../tools/pgbouncer.ts";
import { hasPostgres, Postgres, postgresPassword } from "../../tools/postgres.ts";
import { watched } from "../hosted/stage.ts";
import { endProcess, until } from "../tools.ts";

const canMount = spawnSync("unshare", ["-rm", "mount", "-t", "tmpfs", "none", "/mnt"]).status === 0;

let postgres: Postgres;
const newFolder = () => mkdtempSync(join(postgres.folder, "skein-"));
const addressesIn = (url: string) => withPostgres(url, readAddresses);
const filesWithPassword = (dir: string) =>
  spawnSync("grep", ["-rl", postgresPassword, dir], { encoding: "utf8" }).stdout;

function skein(args: readonly string[], env: Record<string, string>) {
  const said = new Said(args, { TMPDIR: newFolder(), ...env });
  onTestFinished(async () => {
    await endProcess(said.child, "SIGKILL");
    expect(said.stdout + said.stderr).not.toContain(postgresPassword);
  });
  return said;
}

const master = (env: Record<string, string>, ...url: string[]) =>
  skein(["master", "--listen", "127.0.0.1", "--port", "0", "--database", ...url], env);

async function outputOf(said: Said, code = 0): Promise<string> {
  expect(await said.ended(), said.stderr).toBe(code);
  return (said.stdout + said.stderr).replaceAll(/\s+/g, " ");
}

describe.skipIf(!hasPostgres() || !hasPgBouncer())("needs PostgreSQL and PgBouncer", () => {
  beforeAll(async () => void (postgres = await Postgres.start()));
  afterAll(() => postgres[Symbol.asyncDispose]());

  test("two first masters that start before the database form one cluster, and leave no folder behind", async () => {
    await using pooler = await startPgBouncer(postgres);
    const url = postgres.journalUrl({ port: pooler.port });
    const env = { DATABASE_URL: url, TMPDIR: newFolder() };
    const [port] = await freePorts(1);
    const get = (path: string) => fetch(`http://127.0.0.1:${port}${path}`);
    await postgres.stop();
    const [a, b] = [master({ ...env, PORT: `${port}` }), master(env, url)];
    await Promise.all([a, b].map((one) => one.says(/waiting for the journal/)));
    expect([(await get("/livez")).status, (await get("/readyz")).status]).toEqual([200, 503]);
    await postgres.restart();
    await until(async () => (await get("/readyz")).ok);
    await until(async () => (await addressesIn(url))?.masters.length === 2);
    expect(await (await get("/v1/version")).text()).toContain("SKEIN_PUBLIC_URL");
    expect(String(execFileSync("ps", ["-ww", "-o", "args", "-p", `${b.child.pid}`]))).not.toContain(
      postgresPassword,
    );
    expect(filesWithPassword(env.TMPDIR)).toBe("");

    await endProcess(b.child, "SIGKILL");
    const c = master(env);
    await c.says(/createWorker/);
    expect(readdirSync(env.TMPDIR)).toHaveLength(2);
    await Promise.all([a, c].map(({ child }) => endProcess(child, "SIGTERM")));
    expect(readdirSync(env.TMPDIR)).toEqual([]);
  });

  test.skipIf(!canMount).each([
    ["ro", "EROFS"],
    ["size=16k", "no space"],
    ["nr_inodes=2", "no space"],
    ["nr_inodes=11", "no space"],
  ])(
    "a temporary disk with %s is named, and is left empty (needs a mount namespace)",
    (options, why) => {
      const env = {
        PATH: process.env["PATH"],
        DATABASE_URL: postgres.journalUrl(),
        TMPDIR: mkdtempSync(join(tmpdir(), "skein-disk-")),
      };
      onTestFinished(() => rmSync(env.TMPDIR, { recursive: true }));
      const script = `mount -t tmpfs -o ${options} none "$TMPDIR" &&
      timeout 60 "$@" master --listen 127.0.0.1 --port 0 --database; echo $?; ls "$TMPDIR"`;
      const args = [
        "-rm",
        "sh",
        "-c",
        script,
        "sh",
        process.execPath,
        join(root, "dist/cli/main.js"),
      ];
      const { stdout, stderr } = spawnSync("unshare", args, { env, encoding: "utf8" });
      expect(stderr).toContain(`cannot write its cache in ${env.TMPDIR} (${why}`);
      expect(stdout).toBe("5\n");
    },
  );

  test("a role that owns only its schema publishes its public address, until a leader has none", async () => {
    await postgres.query(`create role narrow login password '${postgresPassword}#/@'`);
    const url = `postgresql://narrow:${postgresPassword}#/@@127.0.0.1:${postgres.port}/postgres?schema=public`;
    const env = { DATABASE_URL: `"${url}"`, SKEIN_DATA: newFolder() };
    expect(await outputOf(master(env, url.replace("#", "")), 2)).toContain(
      "fix Check the user and the password",
    );
    expect(await outputOf(master(env), 2)).toMatch(/permission denied.* fix .*CREATE SCHEMA skein/);
    await postgres.query("create schema skein authorization narrow");
    const publicUrl = "https://jobs.invalid";
    const first = master({
      ...env,
      PORT: (await freePorts(1)).join(),
      SKEIN_PUBLIC_URL: publicUrl,
    });
    await first.says(/master ready/);
    await until(async () => (await addressesIn(url))?.publicUrl === publicUrl);
    await master(env).says(/master ready/);
    await endProcess(first.child, "SIGTERM");
    await until(async () => (await addressesIn(url))?.publicUrl === undefined);
    const { term = 0 } = (await addressesIn(url)) ?? {};
    for (const late of [
      { term: term - 1, revision: 99 },
      { term, revision: 1 },
    ]) {
      expect(
        await withPostgres(url, (database) => writeAddresses(database, { ...late, masters: [] })),
      ).toBe(false);
    }
    expect(filesWithPassword(env.SKEIN_DATA)).toBe("");
  });

  test("an application's jobs continue on an empty disk after a move that is interrupted at every step", async () => {
    await postgres.query(
      `create role shop login password '${postgresPassword}'; create schema authorization shop`,
    );
    const url = `postgres://shop:${postgresPassword}@127.0.0.1:${postgres.port}/postgres?skein_schema=shop`;
    const data = newFolder();
    const env = { DATABASE_URL: url };
    const move = () => skein(["journal", "move", "--data", data, "--database"], env);
    const large = () => randomBytes(300_000).toString("hex");
    const [input, drawn] = [large(), [] as string[]];
    const echo = defineTask({ name: "echo", run: (text: string) => `${text}!` });
    const flow = defineTask({
      name: "flow",
      async run(text: string, ctx) {
        const value = await ctx.step("draw", () => {
          ctx.log.info("drawn before the move");
          drawn.push(large());
          return drawn.join();
        });
        await ctx.waitFor("go", { timeout: "1d" });
        return text + value;
      },
    });
    const before = watched({ app: "shop", data });
    await before.worker.handle(echo).handle(flow).start();
    const done = await before.jobs.enqueue("echo", input, { id: "done" });
    await before.jobs.job("echo", done.id).result();
    const waiting = await before.jobs.enqueue("flow", input);
    await until(() => drawn.length > 0);
    await before.jobs.schedule("yearly", { cron: "0 0 1 6 *" }, "echo", "hello");
    expect(await outputOf(move(), 5)).toContain("in use by shop");
    await before.worker.close();

    const files = readdirSync(data);
    expect(await outputOf(master({ ...env, SKEIN_DATA: data }), 2)).toContain(
      "Nothing was changed",
    );
    expect(readdirSync(data)).toEqual(files);
    expect(runningLaunched(data)).toBeDefined();

    const early = master(env);
    await early.says(/master ready/);
    // This also stops the application's master.
    expect(await outputOf(move(), 5)).toContain("postgresql.md#emptying-the-schema");
    await endProcess(early.child, "SIGKILL");
    const manual = readFileSync(
      new URL("../../../docs/reference/postgresql.md", import.meta.url),
      "utf8",
    );
    const drops = manual.match(/^DROP [^;]+;/gm) ?? [];
    await postgres.query(`set role shop; ${drops.join("").replaceAll("skein.", "shop.")}`);
    for (const last of ["checked", "prepared", "closed", "begun", "stored"]) {
      const onStep = (step: string) => expect(step, "interrupted").not.toBe(last);
      await expect(moveToDatabase({ dataDir: data, url, log, onStep })).rejects.toThrow(
        "interrupted",
      );
    }
    await master(env).says(/has not finished/);
    expect(await outputOf(move())).toContain("is now in PostgreSQL");
    expect(await outputOf(move())).toContain("is already in PostgreSQL");
    await expect(watched({ app: "shop", data }).worker.handle(echo).start()).rejects.toThrow(
      "has moved",
    );
    expect(await outputOf(skein(["master", "--port", "0", "--data", data], {}), 2)).toContain(
      "has moved",
    );
    expect(filesWithPassword(data)).toBe("");
    rmSync(data, { recursive: true });

    const { worker, jobs } = watched({ app: "shop", database: url });
    await worker.handle(echo).handle(flow).start();
    expect((await jobs.enqueue("echo", input, { id: "done" })).created).toBe(false);
    expect(await jobs.job("echo", done.id).result()).toBe(`${input}!`);
    await jobs.job("flow", waiting.id).send("go", true);
    expect(await jobs.job("flow", waiting.id).result()).toBe(`${input}${drawn[0]}`);
    expect(await jobs.schedules()).toMatchObject([{ name: "yearly" }]);
    await jobs.unschedule("yearly");
    expect(await jobs.schedules()).toEqual([]);
    expect((await addressesIn(url))?.masters).toHaveLength(1);
    const lines = await outputOf(
      skein(["logs", `${waiting.jobId}/0`, "--attempt", "1", "--database"], env),
    );
    expect(lines.match(/drawn before the move/g)).toHaveLength(1);
  });

  test("a blob that is too large for the database stops a move while the local cluster can still run", async () => {
    const [data, file] = [newFolder(), join(newFolder(), "file")];
    const env = { DATABASE_URL: postgres.journalUrl() };
    const local = (...args: string[]) => skein([...args, "--data", data], env);
    const first = local("master", "--port", "0");
    await first.says(/master ready/);
    const worker = local("worker", "--port", "0");
    await worker.says(/worker ready/);
    for (const [name, size] of Object.entries({
      large: limits.databaseBlobBytesMax + 1,
      small: limits.databaseBlobBytesMax,
    })) {
      writeFileSync(file, Buffer.alloc(size, "x"));
      await outputOf(local("data", "put", file, "--name", name));
    }
    for (const { child } of [worker, first]) await endProcess(child, "SIGTERM");
    expect(await outputOf(local("journal", "move", "--database"), 5)).toContain("1 value");
    expect(endOfSqliteJournal(join(data, "journal.db"))).toBeUndefined();

    const forced = await outputOf(local("journal", "move", "--database", "--force"));
    expect(forced).toMatch(/lacks 1 value.*Keep the directory/);
    await master(env).says(/master ready/);
    await outputOf(skein(["data", "get", "small", `${file}2`, "--database"], env));
    expect(readFileSync(`${file}2`).equals(readFileSync(file))).toBe(true);
  });
});

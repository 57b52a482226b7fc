// Inputs of 4 MiB on real processes: from every caller, to every worker, and through the loss of masters and disks.

import { hash, randomBytes } from "node:crypto";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { createProducer } from "skein/producer";
import { describe, expect, onTestFinished, test } from "vitest";
import { limits } from "../../../src/protocol/limits.ts";
import { Said } from "../../faults/tools.ts";
import { installRelease, previousRelease } from "../../released/releases.ts";
import { hasPostgres, Postgres, postgresPassword } from "../../tools/postgres.ts";
import { startEchoApp } from "../echo-app.ts";
import { cli, ProcessCluster } from "../process-cluster.ts";
import { linkSkein } from "../../tools/frameworks.ts";
import { endProcess } from "../tools.ts";

const largest = () => randomBytes(limits.enqueueInputBytesMax / 2 - 1).toString("hex");
const digestOf = (input: unknown) => hash("sha256", String(input));
const envOf = ({ urls, token }: ProcessCluster) => ({ SKEIN_URL: urls.join(), SKEIN_TOKEN: token });

const tasks = `
  import { hash } from "node:crypto";
  import { defineTask } from "skein";
  import { createProducer } from "skein/producer";
  const note = (ctx, id, input) => createProducer({ skein: ctx.skein }).enqueue("digest", input, { id });
  const retry = { attempts: 3, backoff: "1ms" };
  const huge = (ctx, bytes) => note(ctx, "huge", "x".repeat(bytes));
  export const digest = defineTask({ name: "digest", run: (input) => hash("sha256", input) });
  export const fails = defineTask({
    name: "fails",
    run: async (input, ctx) => { await ctx.waitFor("nap", { timeout: "1ms" }); throw new Error("no"); },
    undo: (input, ctx) => note(ctx, "undo", input),
  });
  export const hook = defineTask({ name: "hook", run: (event, ctx) => note(ctx, "hook", event.job.input) });
  export const inTask = defineTask({ name: "inTask", retry, run: (bytes, ctx) => huge(ctx, bytes) });
  export const many = defineTask({ name: "many", retry, run: (bytes, ctx) => createProducer({ skein: ctx.skein }).enqueueMany([{ task: "digest", input: "x".repeat(bytes) }]) });
  export const sql = defineTask({ name: "sql", retry, run: (bytes, ctx) => createProducer({ skein: ctx.skein }).sql("digest", "x".repeat(bytes)) });
  export const inStep = defineTask({ name: "inStep", retry, run: (bytes, ctx) => ctx.step("s", () => huge(ctx, bytes)) });`;

const hosted = `
  import { createWorker } from "skein/worker";
  import * as tasks from "./jobs.mjs";
  const worker = createWorker({ app: "shop" });
  for (const task of Object.values(tasks)) worker.handle(task);
  await worker.start();`;

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "skein-large-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

async function run(args: string[], env = {}, stdin = ""): Promise<string> {
  const said = new Said(args, env, "pipe");
  said.child.stdin?.end(stdin);
  expect(await said.ended(), said.stderr).toBe(0);
  return said.stdout;
}

test.for([
  ["current", "hosted"],
  ["current", "--app"],
  [previousRelease, "hosted"],
  [previousRelease, "--app"],
] as const)(
  "tasks, undos and hooks get the largest input on a %s worker (%s)",
  async ([release, kind]) => {
    using installed = release === "current" ? undefined : installRelease(release);
    await using cluster = await ProcessCluster.start({ workers: 0 });
    await using skein = await cluster.connect();
    const project = installed?.project ?? newFolder();
    if (!installed) await linkSkein(project);
    const [app, main] = [join(project, "jobs.mjs"), join(project, "main.mjs")];
    writeFileSync(join(project, "package.json"), '{ "name": "shop" }');
    writeFileSync(app, tasks);
    writeFileSync(main, hosted);
    const env = envOf(cluster);
    const args = ["worker", "--data", newFolder(), "--master", cluster.url, "--app", app];
    const worker =
      kind === "hosted"
        ? new Said(
            [],
            { ...env, SKEIN_TOKEN: await cluster.appToken("shop") },
            "ignore",
            [],
            [main],
          )
        : new Said(args, env, "ignore", [], [installed?.cli ?? cli]);
    await using _stop = {
      [Symbol.asyncDispose]: () => endProcess(worker.child, "SIGKILL").then(() => {}),
    };
    await cluster.workersActive(1);
    await run(
      ["hook", "set", "failed", "--on", "job.failed", "--for", "fails", "--task", "hook"],
      env,
    );

    const input = largest();
    await run(["enqueue", "fails", "-"], env, JSON.stringify(input));
    for (const id of ["hook", "undo"])
      await expect
        .poll(() => createProducer({ skein }).job("digest", id).result())
        .toBe(digestOf(input));

    const statusFor = async (token: string) => {
      const url = `${cluster.url}/v1/payloads/${digestOf(JSON.stringify(input))}`;
      return (await fetch(url, { method: "HEAD", headers: { authorization: `Bearer ${token}` } }))
        .status;
    };
    expect(await statusFor(cluster.token)).toBe(200);
    expect(await statusFor(await cluster.appToken("other"))).toBe(404);

    for (const task of installed ? [] : ["inTask", "inStep", "many", "sql"]) {
      for (const bytes of [5e6, 40e6]) {
        const { id, jobId } = await createProducer({ skein }).enqueue(task, bytes);
        await expect(createProducer({ skein }).job(task, id).result()).rejects.toThrow("4.0 MiB");
        expect((await skein.client.task(jobId, 0)).attempts).toHaveLength(1);
      }
    }
  },
);

test.for(["SQLite", "PostgreSQL"])(
  "on %s, inputs of all sizes keep their order, and those of succeeded jobs stay within --archive",
  async (engine, { skip }) => {
    skip(engine === "PostgreSQL" && !hasPostgres(), "needs PostgreSQL");
    await using postgres = engine === "PostgreSQL" ? await Postgres.start() : undefined;
    await using cluster = await ProcessCluster.start({
      workers: 0,
      masterArgs: ["--archive", "16MiB"],
      ...(postgres && { journal: postgres.journalUrl() }),
    });
    await startEchoApp(cluster, "w1", ["length"], "(input) => input.length");
    await using skein = await cluster.connect();
    const jobs = createProducer({ url: cluster.url, token: cluster.token, callTimeout: "1m" });
    // This opens the link, on which requests are pipelined.
    for (let n = 0; n < 5; n++) await jobs.enqueue("length", "");

    const inputs = Array.from({ length: 6 }, largest).flatMap((one) => [
      one.slice(0, 300_000),
      "a",
      one,
      "b",
    ]);
    const calls = [];
    for (const [n, input] of inputs.entries()) {
      calls.push(
        jobs.enqueue("length", input, { id: `${n}`, concurrency: { key: "k", limit: 1 } }),
      );
      await setImmediate();
    }
    await Promise.all(calls);
    const numbers = [];
    for (const [n, { length }] of inputs.entries()) {
      expect(await jobs.job("length", `${n}`).result()).toBe(length);
      numbers.push((await skein.client.namedJob("length", `${n}`)).number);
    }
    expect(numbers).toEqual(numbers.toSorted((a, b) => a - b));

    const files = () =>
      readdirSync(join(cluster.dir, "masters/m1/payloads"), { recursive: true }).join();
    const nameOf = (n: number) => digestOf(JSON.stringify(inputs.at(n)));
    expect(files()).toContain(nameOf(-2));
    const { id: oldest } = await skein.client.namedJob("length", "2");
    await expect
      .poll(async () => typeof (await skein.client.task(oldest, 0)).input, { interval: 500 })
      .toBe("object");
    // A store keeps every upload for an hour.
    if (!postgres) await expect.poll(files).not.toContain(nameOf(2));
    expect(await jobs.enqueue("length", inputs[2], { id: "2" })).toMatchObject({ created: false });
    expect(await jobs.job("length", "2").result()).toBe(inputs[2]?.length);
    const queue = jobs.queue("default");
    const { next: after } = await queue.list({ limit: 1 });
    expect(digestOf((await queue.list({ after })).jobs[0]?.input)).toBe(digestOf(inputs.at(-2)));
  },
);

describe.skipIf(!hasPostgres())("with PostgreSQL (needs PostgreSQL)", () => {
  test("delayed inputs survive a failover, a move, an empty disk and a restore", async () => {
    await using postgres = await Postgres.start();
    const inputs = new Map<string, string>();
    const enqueueOn = async ({ urls, token }: ProcessCluster, name: string) => {
      const jobs = [1, 2].map((n) => ({
        task: "echo",
        id: name + n,
        input: largest(),
        delay: "30d" as const,
      }));
      for (const { id, input } of jobs) inputs.set(id, digestOf(input));
      await createProducer({ url: urls.join(), token, callTimeout: "1m" }).enqueueMany(jobs);
    };

    await using first = await ProcessCluster.start({ masters: 2, workers: 0, machines: true });
    await startEchoApp(first, "w1", ["echo"]);
    await enqueueOn(first, "sqlite");
    await first.killMaster();
    await first.killWorker("w1");
    for (const lost of ["masters/m1", "machines"])
      rmSync(join(first.dir, lost), { recursive: true });
    await first.leader();
    await enqueueOn(first, "standby");
    await first.killAll();

    const journal = postgres.journalUrl();
    await run(["journal", "move", journal, "--data", first.dir]);
    const survivor = first.masters[1];
    await survivor?.restart();
    await expect
      .poll(async () => (await survivor?.status())?.survives)
      .toMatch("Can lose every machine");
    await first.killAll();
    const onEmptyDisk = () => ProcessCluster.start({ workers: 0, journal });
    await using moved = await onEmptyDisk();
    await enqueueOn(moved, "postgres");
    await moved.killAll();

    await using replaced = await onEmptyDisk();
    const [backup, dir] = [join(newFolder(), "backup"), newFolder()];
    await run(["backup", backup], envOf(replaced));
    await run(["restore", backup, "--data", dir]);
    await using restored = await ProcessCluster.start({ workers: 0, dir });
    for (const cluster of [replaced, restored]) {
      await startEchoApp(cluster, "w2", ["echo"]);
      await using skein = await cluster.connect();
      if (cluster === restored) await skein.client.acknowledgeLoss("all");
      for (const [id, digest] of inputs) {
        const { id: job } = await skein.client.changeNamedJob("echo", id, { at: "now" });
        expect(digestOf((await skein.client.task(job, 0)).input)).toBe(digest);
        expect(digestOf(await createProducer({ skein }).job("echo", id).result())).toBe(digest);
      }
    }
  });

  test.for(["0.7.0", "0.8.0"] as const)(
    "the SQL function of %s gets the new limit from an upgraded leader",
    async (release) => {
      using installed = installRelease(release);
      await using postgres = await Postgres.start();
      await postgres.query(`create role owner login password '${postgresPassword}';
        create schema skein authorization owner; create role shop`);
      const journal = postgres.journalUrl({ schema: "skein" }).replace("//test:", "//owner:");
      let main = installed.cli;
      await using cluster = await ProcessCluster.start({
        workers: 0,
        journal,
        cli: () => main,
      });
      await postgres.query(
        "grant usage on schema skein to shop; grant execute on function skein.enqueue to shop",
      );
      const enqueue = (name: string, chars: number) =>
        postgres.query(`set role shop;
          select skein.enqueue('length', to_json(repeat(n::text, ${chars})), '${name}' || n) from generate_series(1, 5) n`);
      await using skein = await cluster.connect();
      const lengthOf = (id: string) =>
        expect.poll(() => createProducer({ skein }).job("length", id).result());
      const most = limits.enqueueInputBytesMax - 2;

      await expect(enqueue("early", most)).rejects.toThrow("256 KiB");

      await cluster.stopMaster();
      main = cli;
      await cluster.startMaster();
      await startEchoApp(cluster, "w1", ["length"], "(input) => input.length");
      await expect.poll(() => enqueue("large", most)).toHaveLength(5);
      await lengthOf("large5").toBe(most);
      await expect(enqueue("huge", most + 1)).rejects.toThrow("4 MiB");
    },
  );
});

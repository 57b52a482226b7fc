// Blobs in the store, while machines vanish and the bucket fails.

import { hash as digest, randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import type { Skein } from "skein";
import { afterAll, beforeAll, describe, expect, test, type TestContext } from "vitest";
import { makeInvitation } from "../../../src/cli/connection/invitation.ts";
import { storeSettings } from "../../../src/cli/daemon/store-flags.ts";
import { filesOf } from "../../../src/master/storage/checkpoints/manifest.ts";
import { installRelease, previousRelease } from "../../released/releases.ts";
import { away, bucketProxy, fails, only } from "../../tools/bucket-proxy.ts";
import { EtcdCluster } from "../../tools/etcd.ts";
import { findEtcd } from "../../tools/find-etcd.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { bucketKeys, readOnlyKeys, Seaweed, weed } from "../../tools/seaweed.ts";
import { make, measure, textOf } from "../data/copy-tasks.ts";
import { hashOf, linesOf, Machines, on } from "../data/machines.ts";
import {
  cli,
  describeProcess,
  endProcess,
  processesIn,
  type ProcessClusterOptions,
} from "../process-cluster.ts";
import { CheckpointCluster, hourMs, spec as echo, type Started } from "./checkpoint-cluster.ts";

const mib = 2 ** 20;
const hasTools = weed.path !== undefined && hasPostgres();

async function fileOf({ client }: Skein, size: number, options = {}) {
  const bytes = randomBytes(size);
  return client.upload({ open: () => Readable.from([bytes]) }, options);
}

async function vanish({ cluster }: Machines, worker: string): Promise<void> {
  await cluster.killWorker(worker);
  rmSync(cluster.workerDir(worker), { recursive: true, maxRetries: 5 });
}

/** Acknowledges a result, a name and a waiting job, deletes the machines at once, and reads all three. */
async function outlast(machines: Machines, size: number, masterToo: boolean): Promise<void> {
  const { skein, cluster } = machines;
  const bytes = randomBytes(size);
  await skein.keep("genome", await skein.put(bytes));
  const waiting = await skein.submit(measure, { text: textOf("in", 5 * mib) }, on("b"));
  await machines.made("a", { word: "out" });
  await Promise.all([vanish(machines, "a"), cluster.killMaster()]);
  if (masterToo) rmSync(join(cluster.dir, "masters"), { recursive: true });
  await cluster.startMaster();
  expect(digest("sha256", await skein.client.payload(hashOf("out")))).toBe(hashOf("out"));
  const kept = await skein.kept<{ bytes(): Promise<Uint8Array> }>("genome");
  expect(kept && bytes.equals(await kept.bytes())).toBe(true);
  await machines.add("b");
  expect(await waiting.result()).toBe(5 * mib);
  expect(cluster.errors).toEqual([]);
}

describe.skipIf(!hasTools)(`blobs in the store (needs PostgreSQL)${weed.whySkipped}`, () => {
  let seaweed: Seaweed;
  let postgres: Postgres;
  beforeAll(
    async () => void ([seaweed, postgres] = await Promise.all([Seaweed.start(), Postgres.start()])),
  );
  afterAll(() => Promise.all([seaweed, postgres].map((one) => one[Symbol.asyncDispose]())));

  function start(context: TestContext, more: Partial<ProcessClusterOptions> = {}, ids = ["a"]) {
    const masterArgs = ["--store", seaweed.storeUrl()];
    return Machines.start(context, ids, { masterArgs, env: () => bucketKeys, ...more });
  }

  // SeaweedFS holds writes until it is 15 s old. These tests use that time.
  test.concurrent("on PostgreSQL with a bucket, they outlast every worker, master and disk", async (context) => {
    await outlast(await start(context, { journal: postgres.journalUrl() }), 17 * mib, true);
  });

  test.concurrent("on PostgreSQL alone, those up to 16 MiB do, and a larger one is counted", async (context) => {
    const machines = await start(context, { journal: postgres.journalUrl(), masterArgs: [] });
    await outlast(machines, 16 * mib, true);
    const { skein } = machines;
    await skein.keep("large", await skein.put(randomBytes(16 * mib + 1)));
    await context.expect.poll(() => skein.client.blobs()).toMatchObject({ blobs: 4, unstored: 1 });
  });

  test.concurrent("a cluster refuses a bucket that does not work, fills one that does, and then insists on it", async (context) => {
    let env: Record<string, string> = {};
    const machines = await start(context, { masterArgs: [], env: () => env });
    const { skein, cluster } = machines;
    await machines.made("a", { word: "early" });
    await cluster.stopMaster();
    const url = seaweed.storeUrl();
    const secret = bucketKeys.SKEIN_STORE_SECRET_KEY;
    const refusal = async (keys: typeof env, store = url) => {
      env = { ...keys, SKEIN_STORE: store };
      const child = cluster.spawn(["master", "--data", cluster.dir, "--port", "0"]);
      const [said, [code]] = await Promise.all([
        text(child.stderr ?? Readable.from([])),
        once(child, "exit"),
      ]);
      expect([code, said.includes(secret)], said).toEqual([2, false]);
      return said.replace(/\s+/g, " ");
    };
    expect(await refusal(readOnlyKeys)).toMatch(/refused a write.*Allow these keys/);
    expect(await refusal({ ...bucketKeys, SKEIN_STORE_SECRET_KEY: `${secret}!` })).toContain(
      "Correct SKEIN_STORE_ACCESS_KEY",
    );
    expect(await refusal(bucketKeys, url.replace("skein", "absent"))).toContain(
      "Create the bucket",
    );
    expect(await refusal(bucketKeys, url.replace("//", `//id:${secret}@`))).toContain(
      "must not contain credentials",
    );

    writeFileSync(machines.file("secret"), `${secret}\n`);
    env = {
      ...bucketKeys,
      SKEIN_STORE_SECRET_KEY: "",
      SKEIN_STORE_SECRET_KEY_FILE: machines.file("secret"),
    };
    const where = ["--data", cluster.dir, "--port", new URL(cluster.url).port, "--workers", "0"];
    const up = cluster.spawn([
      "up",
      ...where,
      "--gateway-port",
      "0",
      "--store",
      url,
      "--store-grace",
      "2d",
    ]);
    context.onTestFinished(() => endProcess(up, "SIGTERM"));
    await context.expect.poll(() => skein.client.blobs()).toMatchObject({ blobs: 1, unstored: 0 });
    expect(await skein.client.payloadCopies(hashOf("early"))).toMatchObject({ store: "bucket" });
    const lines = processesIn(cluster.dir).map(describeProcess).join("\n");
    expect([/ master .*--store-grace 2d/.test(lines), lines.includes(secret)], lines).toEqual([
      true,
      false,
    ]);
    await endProcess(up, "SIGTERM");

    expect(await refusal({}, "")).toContain("has no --store");
    expect(await refusal(bucketKeys, seaweed.storeUrl())).toContain(`stores data in ${url}`);
  });

  test.skipIf(!findEtcd())(
    "on etcd, they outlast every worker, and reach a master that joins (needs etcd)",
    async (context) => {
      const etcd = await EtcdCluster.start({ members: 1 });
      context.onTestFinished(() => etcd[Symbol.asyncDispose]());
      const store = seaweed.storeUrl();
      const listen = ["--listen", "127.0.0.2"];
      const masterArgs = ["--store", store, ...listen];
      const machines = await start(context, { masterArgs, journal: etcd.url("/skein") });
      await outlast(machines, mib, false);
      const { skein, cluster } = machines;
      const hash = hashOf("out");
      const { address, token } = await makeInvitation(skein.client, { role: "master" });
      const joined = async (...words: string[]) => {
        const child = cluster.spawn([
          "join",
          ...words,
          "--json",
          "--data",
          machines.file("second"),
        ]);
        context.onTestFinished(() => endProcess(child, "SIGTERM"));
        const [line] = await Promise.race([
          once(child.stdout ?? child, "data"),
          once(child, "exit"),
        ]);
        const { url } = JSON.parse(String(line)) as { url: string };
        expect(await readAt({ url, token: cluster.token }, hash)).toBe(hash);
        return child;
      };
      const own = [...listen, "--port", "0", "--workers", "0", "--store", store];
      await endProcess(await joined(address, token, ...own), "SIGTERM");
      await cluster.stopMaster();
      // It remembers --store, and now has no other source.
      await joined();
    },
  );

  // These tests mostly wait for timers.
  test.concurrent("while the bucket refuses or is away, small jobs run, and large data waits and says why", async (context) => {
    using proxy = await bucketProxy(seaweed.port);
    const masterArgs = ["--store", seaweed.storeUrl({ port: proxy.port })];
    const machines = await start(context, {
      masterArgs,
      journal: postgres.journalUrl(),
    });
    const { skein, cluster } = machines;
    cluster.startWorker("bare", ["--label", "name=bare", "--data-max", "0"]);
    proxy.fault = only(/^PUT/, fails(403, "AccessDenied"));
    const runs = machines.file("runs");
    const large = await Promise.all(
      ["a", "bare"].map((word) => skein.submit(make, { word, runs }, on(word))),
    );
    const refused = "refused a write (403 AccessDenied)";
    await context.expect(fileOf(skein, mib, { retryMs: -1 })).rejects.toThrow(refused);
    await context.expect
      .poll(async () => JSON.stringify(await skein.client.status()))
      .toContain(refused);
    await context.expect
      .poll(async () => JSON.stringify(await skein.client.why(large[0]?.id ?? "", 0)))
      .toContain(refused);
    await context.expect.poll(() => linesOf(runs)).toHaveLength(2);

    proxy.fault = away;
    await cluster.killMaster();
    await cluster.startMaster();
    await machines.made("a", { word: "small", length: 30_000 });
    // The upload of the worker without blobs has been refused, and has come again.
    await context.expect
      .poll(() => cluster.stderr.match(/responded with 503.*not stored yet/g)?.length)
      .toBeGreaterThan(1);
    for (const { id } of large) expect((await skein.client.job(id)).state).toBe("running");

    proxy.fault = undefined;
    expect(await Promise.all(large.map((one) => one.result()))).toEqual([
      textOf("a"),
      textOf("bare"),
    ]);
    expect(await skein.client.payloadCopies(hashOf("bare"))).toMatchObject({ store: "bucket" });
    expect(linesOf(runs)).toHaveLength(2);
    expect(cluster.stderr).not.toContain(bucketKeys.SKEIN_STORE_SECRET_KEY);
  });

  test.concurrent("results that wait for the bucket hold no processor, and no worker beyond its grace", async (context) => {
    using proxy = await bucketProxy(seaweed.port);
    const masterArgs = ["--store", seaweed.storeUrl({ port: proxy.port })];
    const machines = await start(context, { masterArgs, workerArgs: ["--grace", "1s"] });
    const { skein, cluster } = machines;
    cluster.startWorker("bare", ["--label", "name=bare", "--data-max", "0"]);
    proxy.fault = away;
    const runs = machines.file("runs");
    // These are more results than a slot takes.
    const words = ["p", "q", "r", "s", "t", "u"];
    const many = await skein.map(
      make,
      words.map((word) => ({ word, runs })),
      on("a"),
    );
    const shared = await skein.submit(make, { word: "v", runs }, { ...on("a"), perSlot: 2 });
    const sent = await skein.submit(make, { word: "w", runs }, on("bare"));
    await context.expect.poll(() => linesOf(runs)).toHaveLength(8);
    await Promise.all(["a", "bare"].map((id) => machines.made(id, { word: id, length: 9 })));

    const workers = ["a", "bare"].map((id) => cluster.worker(id));
    await Promise.all(workers.map((worker) => endProcess(worker, "SIGTERM")));
    expect(workers.map(({ exitCode }) => exitCode)).toEqual([0, 0]);
    proxy.fault = undefined;
    await machines.add("a", "bare");
    expect([...(await many.results()), await shared.result(), await sent.result()]).toEqual(
      [...words, "v", "w"].map((word) => textOf(word)),
    );
    expect(cluster.errors).toEqual([]);
  });

  test.concurrent("an upload needs no worker, and scratch data is stored only when something lasting names it", async (context) => {
    const machines = await start(context, {}, []);
    const { skein } = machines;
    const placeOf = async (hash: string) => (await skein.client.payloadCopies(hash)).store;
    expect(await placeOf((await fileOf(skein, mib)).hash)).toBe("bucket");
    await machines.add("a");
    await skein.run(make, { word: "s" }, { scratch: true });
    const file = { $skein: "File", hash: hashOf("s"), size: 100_002, encoding: "bytes", name: "s" };
    for (const scratch of [true, false]) {
      const code = { kind: "command" as const, argv: ["cksum", "{}"] };
      await skein.client.submit({ spec: { task: "sum", code, scratch }, inputs: [file] });
      expect(await placeOf(file.hash)).toBe(scratch ? undefined : "bucket");
    }
  });

  test.concurrent("a lasting job is not acknowledged while only a vanished worker has its scratch input", async (context) => {
    const machines = await start(context);
    const { skein } = machines;
    await skein.run(make, { word: "s" }, { scratch: true });
    await vanish(machines, "a");
    await context.expect.poll(async () => (await skein.client.worker("a")).connected).toBe(false);
    const file = { $skein: "File", hash: hashOf("s"), size: 100_002, encoding: "bytes", name: "s" };
    const spec = { task: "sum", code: { kind: "command" as const, argv: ["cksum", "{}"] } };
    const submit = () => skein.client.submit({ spec, inputs: [file] }, { retryMs: -1 });
    await context.expect(submit()).rejects.toMatchObject({ code: "worker_away" });
    // A new leader does not even know the size of the blob.
    await machines.cluster.stopMaster();
    await machines.cluster.startMaster();
    await context.expect(submit()).rejects.toMatchObject({ code: "worker_away" });
  });

  test(`on SQLite, workers of ${previousRelease} create and read them, and a backup has them`, async (context) => {
    const old = installRelease(previousRelease);
    context.onTestFinished(() => old[Symbol.dispose]());
    const clis = [cli, old.cli, cli, old.cli];
    const machines = await start(context, { cli: () => clis.shift() ?? cli });
    await outlast(machines, mib, false);
    const file = machines.file("all.backup");
    const backup = machines.cluster.spawn(["backup", file, "--url", machines.cluster.url]);
    expect(await once(backup, "exit")).toEqual([0, null]);
    expect(readFileSync(file).includes(textOf("out"))).toBe(true);
  });

  /** Masters in this process, whose trash and days pass quickly. */
  async function inProcess(prefix: string, port = seaweed.port) {
    const store = seaweed.storeUrl({ prefix, port });
    const cluster = new CheckpointCluster(postgres);
    const begin = async (more = {}) =>
      cluster.start({ ...(await storeSettings({ store }, bucketKeys)), ...more });
    const keys = async () => {
      const listing = await seaweed.request("GET", `?list-type=2&prefix=${prefix}/`);
      const all = [...listing.text.matchAll(/<Key>[^/]+\/([^<]+)/g)].map(([, key = ""]) => key);
      return all.filter((key) => !key.includes("/markers/")).toSorted();
    };
    return { cluster, begin, keys };
  }

  test("an empty master starts from a checkpoint in the bucket, and what is deleted leaves the bucket", async () => {
    const { cluster, begin, keys } = await inProcess("checkpoints");
    const first = await begin();
    const [kept, doomed] = [await jobWithBlob(first), await jobWithBlob(first)];
    await cluster.workForDays(first, 3);
    expect(await cluster.trimmed()).toBeGreaterThan(0);
    expect(await cluster.query("select key from parts")).toEqual([]);

    const second = await begin({ id: "m2" });
    expect(await readAt(second, kept.hash)).toBe(kept.hash);
    await Promise.all([second.stop(), first.stop()]);
    const empty = await begin({ id: "m3" });
    await cluster.expectAllWork(empty);
    expect((await keys()).join()).toContain(doomed.hash);
    await doomed.remove(empty);
    const unnamed = async () => {
      cluster.skippedMs += hourMs / 6;
      const named = new Set((await cluster.rows()).flatMap(filesOf).map(({ key }) => key));
      return (await keys()).filter((key) => !named.has(key));
    };
    await expect.poll(unnamed).toEqual([expect.stringContaining(kept.hash)]);
    expect(await readAt(empty, kept.hash)).toBe(kept.hash);
  });

  test("a copy of the database and its original delete nothing, until the copy's marker has lapsed", async (context) => {
    using proxy = await bucketProxy(seaweed.port);
    const { cluster, begin, keys } = await inProcess("copied", proxy.port);
    const first = await begin();
    const [a, b] = [await jobWithBlob(first), await jobWithBlob(first)];
    await first.stop();
    const staging = await postgres.copy();
    context.onTestFinished(() => staging[Symbol.asyncDispose]());
    const original = await begin();
    const copy = await begin({ journalUrl: staging.journalUrl({ schema: cluster.schema }) });
    for (const { client } of [original, copy])
      await expect
        .poll(async () => JSON.stringify(await client.status()))
        .toContain("the same bucket");
    await Promise.all([a.remove(original), b.remove(copy)]);
    // Each leader lists the markers four times in a grace.
    proxy.seen.length = 0;
    await expect
      .poll(() => proxy.seen.filter(({ url }) => url?.includes("list-type")).length)
      .toBeGreaterThan(24);
    expect([await readAt(original, b.hash), await readAt(copy, a.hash)]).toEqual([b.hash, a.hash]);

    await copy.stop();
    cluster.skippedMs += 2 * hourMs;
    await expect.poll(async () => (await keys()).join()).not.toContain(a.hash);
    expect((await keys()).join()).toContain(b.hash);
  });
});

/** The hash of what this very master sends for a payload. */
async function readAt({ url, token }: Pick<Started, "url" | "token">, hash: string) {
  const headers = { authorization: `Bearer ${token}` };
  const response = await fetch(`${url}/v1/payloads/${hash}`, { headers, redirect: "manual" });
  expect(response.status).toBe(200);
  return digest("sha256", Buffer.from(await response.arrayBuffer()));
}

/** Submits a job that waits for a worker, with a blob as its input. */
async function jobWithBlob({ client }: Started) {
  const bytes = randomBytes(100_000);
  const { hash, size } = await client.upload({ open: () => Readable.from([bytes]) });
  const file = { $skein: "File", hash, size, encoding: "bytes", name: "input" };
  const { id } = await client.submit({ spec: echo, inputs: [file] });
  const remove = async (at: Started) => {
    await at.client.cancelJob(id);
    await at.client.deleteJob(id);
  };
  return { hash, remove };
}

// The store on a real PostgreSQL. Every master starts on an empty folder, which is deleted when it stops.

import { createHash, randomBytes } from "node:crypto";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { openJournal } from "../../../src/journal/engines.ts";
import { databaseOf } from "../../../src/journal/postgres/database.ts";
import { partsStore } from "../../../src/journal/postgres/parts.ts";
import { present } from "../../../src/core/invariants.ts";
import { silentLog as log } from "../../../src/lib/log.ts";
import { MemoryStore } from "../../../src/lib/objects/memory-store.fixture.ts";
import type { ObjectStore } from "../../../src/lib/objects/object-store.ts";
import { version } from "../../../src/lib/version.ts";
import { startMaster, type MasterOptions } from "../../../src/master/master.ts";
import { connect } from "../../../src/sdk/index.ts";
import { startWorker } from "../../../src/worker/worker.ts";
import { applyLimits } from "../../simulator/knobs.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { remember, shout } from "./store-tasks.ts";

/** Too large to be inline, and too small for a blob. */
const length = 40_000;
const text = () => randomBytes(length / 2).toString("hex");
const hashOf = (value: string) => createHash("sha256").update(value).digest("hex");
let postgres: Postgres;
let schema: string;

function folder(): string {
  const dir = mkdtempSync(join(tmpdir(), "skein-store-"));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

async function start(more: Partial<MasterOptions> = {}) {
  const [dataDir, id] = [folder(), `m${randomBytes(4).toString("hex")}`];
  const usual = {
    journalUrl: postgres.journalUrl({ schema }),
    trashMs: { database: 400, bucket: 400 },
  };
  const master = await startMaster({ dataDir, id, port: 0, log, ...usual, ...more });
  const { url, token } = master;
  const skein = await connect({ url, token });
  let ending: Promise<void> | undefined;
  const end = async () => {
    await skein[Symbol.asyncDispose]();
    await master.stop();
    rmSync(dataDir, { recursive: true });
  };
  const vanish = () => (ending ??= end());
  onTestFinished(vanish);
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/octet-stream" };
  const call = (path: string, init?: RequestInit) =>
    fetch(url + path, { headers, redirect: "manual", ...init });
  const payloads = join(dataDir, "masters", id, "payloads");
  return {
    id,
    skein,
    vanish,
    call,
    closed: master.closed,
    leads: () => expect.poll(async () => (await call("/leaderz")).status).toBe(200),
    put: (body: string) => call(`/v1/payloads/${hashOf(body)}`, { method: "PUT", body }),
    has: async (body: string) =>
      (await (await call(`/v1/payloads/${hashOf(body)}`)).text()) === body,
    status: async () => (await call("/v1/status")).text(),
    cached: () =>
      readdirSync(payloads, { recursive: true })
        .join()
        .match(/[0-9a-f]{64}/g) ?? [],
    worker: () =>
      startWorker({
        id: `w${id}`,
        amounts: { cpu: 2_000 },
        labels: {},
        dataDir: folder(),
        masters: [url],
        token,
        version,
        log,
      }),
  };
}

async function lead(more?: Partial<MasterOptions>) {
  const master = await start(more);
  await master.leads();
  return master;
}

/** The keys of the objects that have the size of this file's values. */
const keys = () =>
  postgres.query(`select key from ${schema}.parts where size in (${length}, ${length + 2})`);

/** The real table, whose calls stand still at one step once the test has armed it. */
async function heldAt(step: string) {
  const journal = await openJournal(postgres.journalUrl({ schema }));
  onTestFinished(async () => journal[Symbol.asyncDispose]());
  const parts = partsStore(present(databaseOf(journal), "the database"));
  const [reached, released] = [
    Promise.withResolvers<undefined>(),
    Promise.withResolvers<undefined>(),
  ];
  let isArmed = false;
  const around = async (verb: string, work: () => Promise<void>) => {
    for (const when of ["before", "after"]) {
      if (when === "after") await work();
      if (!isArmed || step !== `${when} a ${verb}`) continue;
      isArmed = false;
      reached.resolve(undefined);
      await released.promise;
    }
  };
  const database: ObjectStore = {
    address: parts.address,
    get: (key, options) => parts.get(key, options),
    list: (prefix) => parts.list(prefix),
    put: (key, body) =>
      body.size === length ? around("put", () => parts.put(key, body)) : parts.put(key, body),
    delete: (all) => around("delete", () => parts.delete(all)),
  };
  const reach = () => {
    isArmed = true;
    return reached.promise;
  };
  return { objects: { database }, reach, release: () => released.resolve(undefined) };
}

type Started = Awaited<ReturnType<typeof start>>;

async function handOver(from: Started, to: Started): Promise<void> {
  await expect.poll(() => from.skein.client.stepDown({ to: to.id })).toBeDefined();
  await to.leads();
}

describe.skipIf(!hasPostgres())("the store (skipped without PostgreSQL)", () => {
  beforeAll(async () => void (postgres = await Postgres.start()));
  afterAll(() => postgres[Symbol.asyncDispose]());
  beforeEach(() => {
    schema = `skein_${randomBytes(4).toString("hex")}`;
    return applyLimits({ payloadGraceMs: 100, payloadLookMs: 100 });
  });

  test("a new folder has every result, input, bundle, step, save, name, schedule and service", async () => {
    const first = await lead();
    const worker = await first.worker();
    const inputs = Array.from({ length: 30 }, text);
    const ended = await first.skein.map(shout, inputs);
    await ended.results();
    const asleep = await first.skein.map(remember, [length]);
    await expect.poll(async () => JSON.stringify(await asleep.view())).toContain('"suspended":{');
    await worker[Symbol.asyncDispose]();
    const [waits, named, scheduled, served] = [text(), text(), text(), text()];
    const waiting = await first.skein.submit(shout, waits);
    await first.skein.keep("name", named);
    await first.skein.schedule("daily", { every: "1d" }, shout, scheduled);
    const code = { kind: "function", bundle: hashOf(served) } as const;
    // On a busy machine, the short grace can free the bundle before the service names it.
    const serve = async () => {
      await first.put(served);
      return first.skein.client.setService("web", { code, replicas: { min: 0, max: 1 } });
    };
    await expect.poll(serve).toBeDefined();
    await first.vanish();

    const second = await lead();
    const { skein } = second;
    expect(await skein.job(ended.id).results()).toEqual(inputs.map((one) => one.toUpperCase()));
    expect(await skein.kept("name")).toBe(named);
    expect(await second.has(served)).toBe(true);
    await using _ = await second.worker();
    expect(await skein.job(waiting.id).results()).toEqual([waits.toUpperCase()]);
    await skein.client.sendEvent(asleep.id, "go", { value: true });
    expect(await skein.job(asleep.id).results()).toEqual([["step 1", "save 1"]]);
    const { id } = await skein.client.runSchedule("daily");
    expect(await skein.job(id).results()).toEqual([scheduled.toUpperCase()]);
  });

  test("a standby fetches only what is read, and a full cache drops what was not used for longest", async () => {
    applyLimits({ payloadCacheBytesMax: 2.5 * length });
    const [leader, standby] = [await lead(), await start()];
    const values = [text(), text(), text(), text()];
    for (const [i, value] of values.entries()) await leader.skein.keep(`name${i}`, value);
    const stored = values.map((value) => JSON.stringify(value));
    await expect
      .poll(() => leader.cached().toSorted())
      .toEqual(stored.slice(2).map(hashOf).toSorted());
    const [oldest = ""] = stored;
    await expect.poll(() => standby.has(oldest)).toBe(true);
    expect(standby.cached()).toEqual([hashOf(oldest)]);
    for (const value of stored) expect(await leader.has(value)).toBe(true);
  });

  test.each([
    ["lost", "delete from TABLE"],
    ["damaged", "update TABLE set bytes = set_byte(bytes, 9, 0)"],
  ])(
    "an object that the database has %s is stored again from another master's copy",
    async (how, harm) => {
      const [first, second, value] = [await lead(), await start(), text()];
      await first.skein.keep("name", value);
      const [old = ""] = await keys();
      await postgres.query(`${harm.replace("TABLE", `${schema}.parts`)} where key = '${old}'`);
      await handOver(first, second);
      // Only a read finds damage.
      if (how === "damaged") expect(await second.skein.kept("name")).toBe(value);
      await expect.poll(keys).toEqual([expect.not.stringContaining(old)]);
      await expect.poll(async () => (await second.put(text())).ok).toBe(true);
      await first.vanish();
      await second.vanish();
      expect(await (await lead()).skein.kept("name")).toBe(value);
    },
  );

  test("while the table refuses writes, small jobs run, and a large result waits without running again", async () => {
    const master = await lead();
    await using _ = await master.worker();
    await master.skein.run(shout, "warm");
    await postgres.query(`alter table ${schema}.parts add constraint no check (false) not valid`);
    const refused = text();
    expect(await (await master.put(refused)).json()).toMatchObject({ code: "stalled" });
    const head = await master.call(`/v1/payloads/${hashOf(refused)}`, { method: "HEAD" });
    expect(head.status).toBe(404);
    // Each of these letters has two bytes, and its capital form has six.
    const input = "\u0390".repeat(5_000);
    const large = await master.skein.map(shout, [input]);
    await expect.poll(() => master.cached()).toContain(hashOf(JSON.stringify(input.toUpperCase())));
    await expect.poll(() => master.status()).toContain("so large values cannot be stored yet");
    expect(await master.skein.run(shout, "small")).toBe("SMALL");
    expect(await large.view()).toMatchObject({ ended: null });
    await postgres.query(`alter table ${schema}.parts drop constraint no`);
    expect(await large.results()).toEqual([input.toUpperCase()]);
    expect(await master.skein.client.task(large.id, 0)).toMatchObject({ attempt: 1 });
    await expect.poll(() => master.status()).not.toContain("so large values cannot be stored yet");
  });

  test.each(["after a put", "before a delete", "before a put", "after a delete"])(
    "a leader that ends %s loses nothing that was acknowledged, and its leftovers go",
    async (step) => {
      const { objects, reach } = await heldAt(step);
      const [first, value] = [await lead({ objects }), text()];
      await first.skein.keep("name", value);
      const needed = await keys();
      await first.skein.keep("short", text());
      const reached = reach();
      await first.skein.client.removeName("short");
      const upload =
        step.endsWith("put") &&
        first.put(text()).then(
          ({ ok }) => ok,
          () => false,
        );
      await reached;
      await first.vanish();
      expect(await upload).toBe(false);
      const second = await lead();
      await expect.poll(keys).toEqual(needed);
      expect(await second.skein.kept("name")).toBe(value);
    },
  );

  test("an upload that another leader has deleted is not recorded when its master leads again", async () => {
    const { objects, reach, release } = await heldAt("after a put");
    const [first, second, value] = [await lead({ objects }), await start(), text()];
    const [reached, upload] = [reach(), first.put(value)];
    await reached;
    await handOver(first, second);
    await expect.poll(keys).toEqual([]);
    await handOver(second, first);
    release();
    expect(await (await upload).json()).toMatchObject({ code: "not_leading" });
    expect((await first.put(value)).ok).toBe(true);
    expect(await keys()).toHaveLength(1);
  });

  test("an old leader's late delete spares the same value, which the new leader has stored again", async () => {
    const { objects, reach, release } = await heldAt("before a delete");
    const [first, second, value] = [await lead({ objects }), await start(), text()];
    await first.skein.keep("name", value);
    await Promise.all([reach(), first.skein.client.removeName("name")]);
    await handOver(first, second);
    await second.skein.keep("name", value);
    release();
    await first.vanish();
    await second.vanish();
    expect(await (await lead()).skein.kept("name")).toBe(value);
  });

  test("a master without the cluster's bucket halts, and does not start again", async () => {
    const [first, second] = [await lead(), await start({ objects: { bucket: new MemoryStore() } })];
    await handOver(first, second);
    const lacks = "The cluster stores data in s3://memory, but this master has no --store.";
    expect(await first.closed).toBe(lacks);
    await expect(start()).rejects.toThrow(lacks);
    const objects = { bucket: new MemoryStore("s3://other") };
    await expect(start({ objects })).rejects.toThrow("is configured with s3://other");
  });

  test("with a copy of the database on the same bucket, neither cluster deletes anything there", async () => {
    const bucket = new MemoryStore();
    const objects = { bucket };
    const [first, value] = [await lead({ objects }), text().repeat(3)];
    const worker = await first.worker();
    await first.skein.keep("a", `a${value}`);
    await first.skein.keep("b", `b${value}`);
    const blobs = () =>
      [...bucket.objects.values()].filter((one) => one.length === value.length + 3);
    await expect.poll(() => blobs().length).toBe(2);
    await worker[Symbol.asyncDispose]();
    await first.vanish();
    const staging = await postgres.copy();
    onTestFinished(() => staging[Symbol.asyncDispose]());
    const original = await lead({ objects });
    const copy = await lead({ objects, journalUrl: staging.journalUrl({ schema }) });
    for (const { status } of [original, copy])
      await expect.poll(status).toContain("the same bucket");
    await original.skein.client.removeName("a");
    await copy.skein.client.removeName("b");
    // Each leader lists the markers four times in a grace.
    let rounds = 0;
    bucket.before = (verb) => verb === "list" && rounds++;
    await expect.poll(() => rounds).toBeGreaterThan(24);
    expect(await original.skein.kept("b")).toBe(`b${value}`);
    expect(await copy.skein.kept("a")).toBe(`a${value}`);

    await copy.vanish();
    for (const key of bucket.objects.keys())
      if (key.includes("/markers/")) bucket.objects.delete(key);
    await expect.poll(() => blobs().length).toBe(1);
  });
});

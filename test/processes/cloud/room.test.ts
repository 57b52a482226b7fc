/** Masters and workers in this process on a real PostgreSQL: its room, its logs, and what status and doctor say. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "skein";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { examineBucket, examineDatabase } from "../../../src/cli/doctor/store-checks.ts";
import { run } from "../../../src/cli/fakes.fixture.ts";
import { silentLog as log } from "../../../src/lib/log.ts";
import { MemoryStore } from "../../../src/lib/objects/memory-store.fixture.ts";
import { freePorts } from "../../../src/lib/port/free-ports.fixture.ts";
import { version } from "../../../src/lib/version.ts";
import { startMaster, type MasterOptions } from "../../../src/master/master.ts";
import { startWorker } from "../../../src/worker/worker.ts";
import { applyLimits } from "../../simulator/knobs.ts";
import { LoopDisk, mayPlugIn } from "../../tools/loop-disk.ts";
import { hasPostgres, Postgres, postgresPassword } from "../../tools/postgres.ts";
import { bucketKeys } from "../../tools/seaweed.ts";
import { noise } from "./room-tasks.ts";

const mib = 2 ** 20;
let postgres: Postgres;

/** A master and a worker on an empty disk, which is deleted when they stop. */
async function machine(options: Partial<MasterOptions>) {
  await using opening = new AsyncDisposableStack();
  const dir = mkdtempSync(join(tmpdir(), "skein-room-"));
  opening.defer(() => rmSync(dir, { recursive: true, force: true }));
  const { url, token } = opening.use(await startMaster({ dataDir: dir, port: 0, log, ...options }));
  const offer = { id: "w", amounts: { cpu: 2_000 }, labels: {}, dataDir: join(dir, "w") };
  opening.use(await startWorker({ ...offer, masters: [url], token, version, log }));
  const skein = opening.use(await connect({ url, token }));
  const closer = opening.move();
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/x-ndjson" };
  const spec = { task: "t", code: { kind: "command", argv: ["true"] } };
  const body = `${JSON.stringify({ spec, payloads: [] })}\n"x"\n`;
  return {
    skein,
    gate: join(dir, "gate"),
    status: () => skein.client.status(),
    get: (path: string) => fetch(url + path, { headers }),
    /** Unlike the SDK, it does not try again. */
    submit: async (): Promise<unknown> =>
      (await fetch(`${url}/v1/jobs`, { method: "POST", headers, body })).json(),
    page: async () => (await run("status", { env: { SKEIN_URL: url, SKEIN_TOKEN: token } })).stdout,
    [Symbol.asyncDispose]: () => closer[Symbol.asyncDispose](),
  };
}

describe.skipIf(!hasPostgres())("a cluster on PostgreSQL (needs PostgreSQL)", () => {
  beforeAll(async () => void (postgres = await Postgres.start()));
  afterAll(() => postgres[Symbol.asyncDispose]());

  test("has its last logs and its limit after all disks are deleted", async () => {
    const journalUrl = postgres.journalUrl();
    await using first = await machine({ journalUrl, databaseBytes: 99 * mib });
    const job = await first.skein.map(noise, [{ length: 1 }, { length: 2 }]);
    await job.results();
    await first[Symbol.asyncDispose]();
    await using second = await machine({ journalUrl });
    await expect.poll(() => second.skein.client.jobLogs(job.id, {})).not.toHaveProperty("partial");
    const { items } = await second.skein.client.jobLogs(job.id, {});
    expect(items.map(({ text }) => text).toSorted()).toEqual(["making 1", "making 2"]);
    expect(await (await second.get(`/v1/jobs/${job.id}/tasks/1/logs`)).text()).toContain(
      "making 2",
    );
    await expect.poll(second.status).toMatchObject({ database: { bytesMax: 99 * mib } });
  });

  test("says that logs may be missing while it cannot replay them", async () => {
    const journalUrl = postgres.journalUrl({ schema: "unread" });
    await using first = await machine({ journalUrl });
    const job = await first.skein.map(noise, [{ length: 1 }]);
    await job.results();
    await first[Symbol.asyncDispose]();
    await postgres.query("alter table unread.logs rename writer to hidden");
    await using second = await machine({ journalUrl });
    const ofTask = async () => (await second.get(`/v1/jobs/${job.id}/tasks/0/logs`)).text();
    expect((await second.skein.client.jobLogs(job.id, {})).partial).toMatch(/still reading/);
    await expect.poll(ofTask).toMatch(/still reading/);
    await postgres.query("alter table unread.logs rename hidden to writer");
    await expect.poll(ofTask).toContain("making 1");
  });

  test("says that logs are missing if they overflowed the buffer, but not of a later job", async () => {
    onTestFinished(applyLimits({ logBufferBytesMax: 1 }));
    const journalUrl = postgres.journalUrl();
    await using first = await machine({ journalUrl });
    const job = await first.skein.map(noise, [{ length: 1 }]);
    await expect.poll(() => first.skein.client.jobLogs(job.id, {})).toMatchObject({ items: [{}] });
    await job.results();
    await first[Symbol.asyncDispose]();
    await using second = await machine({ journalUrl });
    const partialOf = async (id: string) => (await second.skein.client.jobLogs(id, {})).partial;
    await expect.poll(() => partialOf(job.id)).toMatch(/did not reach the database/);
    expect(await partialOf((await second.skein.map(noise, [{ length: 1 }])).id)).toBeUndefined();
  });

  test.each([
    { what: "stored values", length: mib, tasks: 7 },
    { what: "small results", length: 10_000, tasks: 750 },
  ])(
    "at its limit keeps all $what, and takes submits again after a deletion",
    async ({ length, tasks }) => {
      await using own = await machine({
        journalUrl: postgres.journalUrl(),
        databaseBytes: 16 * mib,
      });
      const { skein, gate } = own;
      const late = await skein.map(noise, [{ length: 50_000, gate }]);
      const inputs = Array.from({ length: tasks }, () => ({ length }));
      const small = await skein.map(noise, inputs);
      const results = await small.results();
      const large = await skein.map(noise, [{ length: 6.5 * mib }]);
      await large.results();
      await expect.poll(own.submit).toMatchObject({
        code: "journal_full",
        hint: expect.stringMatching(/skein job delete.*--database-max/),
      });
      writeFileSync(gate, "");
      expect((await late.results())[0]).toHaveLength(50_000);
      await expect.poll(own.status).toMatchObject({
        verdict: expect.stringMatching(/^Skein is using \d+ % of its 16.* so submits are rejected/),
        database: { logBytes: 0 },
        store: { checkpoint: { index: expect.any(Number) } },
      });
      expect((await small.results()).join() === results.join()).toBe(true);
      await expect
        .poll(async () => (await skein.client.jobLogs(late.id, {})).items)
        .toHaveLength(1);
      await small.delete();
      await expect.poll(own.submit).toHaveProperty("id");
      expect((await large.results())[0]).toHaveLength(6.5 * mib);
    },
  );

  test("says that every machine may vanish, unless a blob is too large for the database", async () => {
    await using own = await machine({ journalUrl: postgres.journalUrl() });
    await expect
      .poll(own.page)
      .toMatch(/Can lose every machine and disk except the database's: PostgreSQL has all/);
    expect(await own.page()).toMatch(/database +postgres.* of 10.*\ncheckpoint +none yet/);
    const job = await own.skein.map(noise, [{ length: 17 * mib }, { length: mib }]);
    await job.wait();
    await expect.poll(own.page).toMatch(/would lose 1 blob stored only on them.*--store/);
    const metrics = await (await own.get("/metrics")).text();
    expect(metrics).toContain('skein_only_on_machines{kind="blobs"} 1');
    const status = await own.status();
    expect(status.database).toMatchObject({
      security: "local",
      hasSecrets: true,
      hasSynchronousStandby: false,
    });
    expect(JSON.stringify(status)).not.toContain(postgresPassword);
  });

  test("doctor tries the database and the bucket without a master, and creates nothing", async () => {
    const [port = 0] = await freePorts(1);
    const url = postgres.journalUrl({ schema: "untouched" });
    const ask = (SKEIN_JOURNAL: string) => examineDatabase(postgres.folder, { SKEIN_JOURNAL });
    const found = [
      ...(await ask(url)),
      ...(await ask(url.replace("@", "x@"))),
      ...(await ask(postgres.journalUrl({ port }))),
      ...(await examineBucket({
        ...bucketKeys,
        SKEIN_STORE: `s3://none/x?endpoint=http://127.0.0.1:${port}`,
      })),
    ];
    expect(found.map((one) => Object.values(one).join(" "))).toEqual([
      expect.stringMatching(/^database ok .*no cluster yet/),
      expect.stringMatching(/^database bad .*Check the user and the password/),
      expect.stringMatching(/^database bad .*Check that PostgreSQL is running/),
      expect.stringMatching(/^bucket bad .*ECONNREFUSED/),
    ]);
    expect(JSON.stringify(found)).not.toContain(postgresPassword);
    expect(await postgres.query("select 1 from pg_namespace where nspname = 'untouched'")).toEqual(
      [],
    );
  });

  test.skipIf(!mayPlugIn)(
    "lives through a full disk of the database (needs loop disks)",
    async () => {
      await using disk = LoopDisk.make(128);
      await using small = await Postgres.start({ under: disk.path });
      await using own = await machine({ journalUrl: small.journalUrl() });
      const { skein, gate } = own;
      const job = await skein.map(noise, [{ length: 50_000, gate }]);
      await expect.poll(() => existsSync(`${gate}.reached`)).toBe(true);
      const filler = join(disk.path, "filler");
      spawnSync("dd", ["if=/dev/zero", `of=${filler}`, "bs=64k"]);
      await expect.poll(own.submit, { interval: 10 }).toMatchObject({
        code: "journal_full",
        detail: expect.stringMatching(/Increase the database's disk/),
      });
      writeFileSync(gate, "");
      await expect.poll(() => existsSync(`${gate}.passed`)).toBe(true);
      await expect.poll(own.page).toMatch(/Increase the database's disk/);
      expect((await own.get("/livez")).status).toBe(200);
      rmSync(filler);
      expect((await job.results())[0]).toHaveLength(50_000);
      expect(readFileSync(`${gate}.passed`, "utf8")).toBe("x");
      await expect.poll(own.submit).toHaveProperty("id");
    },
  );
});

test("on SQLite, a bucket saves the blobs but not the cluster, and the status says both", async () => {
  await using own = await machine({ objects: { bucket: new MemoryStore() } });
  await (await own.skein.map(noise, [{ length: mib }])).wait();
  await expect.poll(own.page).toMatch(/would lose the cluster.* Can lose every worker: all blobs/);
  expect(await own.status()).toMatchObject({
    store: { onlyOnMachines: { state: true, blobs: 0 } },
  });
});

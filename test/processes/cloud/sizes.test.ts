/** Clusters with small sizes: under a steady load, with a backlog, and over their quota. */
import { randomBytes, randomUUID } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "skein";
import { afterAll, beforeAll, describe, expect, onTestFailed, onTestFinished, test } from "vitest";
import { run } from "../../../src/cli/fakes.fixture.ts";
import { silentLog as log } from "../../../src/lib/log.ts";
import { version } from "../../../src/lib/version.ts";
import { limits } from "../../../src/protocol/limits.ts";
import type { StatusView } from "../../../src/protocol/views.ts";
import { startWorker } from "../../../src/worker/worker.ts";
import { mayMount, smallDisk } from "../../faults/tools.ts";
import { applyLimits } from "../../simulator/knobs.ts";
import { EtcdCluster } from "../../tools/etcd.ts";
import { findEtcd } from "../../tools/find-etcd.ts";
import { linkSkein } from "../../tools/frameworks.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { CheckpointCluster, dayMs, type Started } from "./checkpoint-cluster.ts";
import { noise as largeResult } from "./room-tasks.ts";

const mib = 2 ** 20;
/** The smallest scale at which `--database-max` is still valid. */
const scale = 625;
const jobsPerDay = Math.ceil((50 * 86_400) / scale);
let postgres: Postgres;

const source = `
import { randomUUID } from "node:crypto";
import { defineApp, defineTask } from "skein";

export default defineApp({ name: "sizes", perSlot: 100 });
export const mail = defineTask({ name: "mail", run: () => randomUUID() });
export const order = defineTask({
  name: "order",
  async run(_, ctx) {
    await ctx.step("charge", () => 1);
    await ctx.invoke("receipt", mail, "receipt");
    return ctx.waitFor("packed", { timeout: "1d" });
  },
});
`;

const noise = (length: number) => randomBytes(length).toString("base64").slice(0, length);
const mails = (count: number, input: () => unknown) =>
  Array.from({ length: count }, () => ({ task: "mail", id: randomUUID(), input: input() }));
/** About 190 bytes, as in the manual's sizing table. */
const typical = () => ({
  customer: randomUUID(),
  to: `${noise(10)}@example.com`,
  template: "order-confirmation",
  subject: "Thank you for your order, which is on its way",
  cents: Math.floor(Math.random() * 100_000),
});

/** Scales the sizes but no period of time, so nothing expires by age to make the tests easier. */
function scaledCluster(): CheckpointCluster {
  const sizes = [
    "databaseBytesMax",
    "databaseLogsBytesMax",
    "archiveBytesMax",
    "historyBytesMax",
  ] as const;
  const scaled = sizes.map((name) => [name, Math.floor(limits[name] / scale)]);
  onTestFinished(applyLimits(Object.fromEntries(scaled)));
  return new CheckpointCluster(postgres, { trashMs: {} });
}

async function workerFor(cluster: CheckpointCluster, { url, token, client }: Started) {
  const dataDir = cluster.newFolder();
  const file = join(dataDir, "jobs.mjs");
  await Promise.all([linkSkein(dataDir), writeFile(file, source)]);
  const offer = { id: "w1", amounts: { cpu: 2_000 }, labels: {}, app: { file } };
  const worker = await startWorker({ ...offer, dataDir, masters: [url], token, version, log });
  await expect.poll(() => client.status()).toMatchObject({ workers: { active: 1 } });
  return worker;
}

/** Unlike a client, this does not retry. */
async function post({ url, token }: Started, path: string, body: object): Promise<unknown> {
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  const request = { method: "POST", headers, body: JSON.stringify(body) };
  return (await fetch(`${url}/v1/${path}`, request)).json();
}

async function isAccepted(master: Started, jobs: readonly object[]): Promise<boolean> {
  const answer = JSON.stringify(await post(master, "enqueue", { jobs }));
  if (answer.includes("journal_full")) return false;
  expect(answer.match(/"created":true/g)).toHaveLength(jobs.length);
  return true;
}

/** The size of all rows, including those that Skein does not count against its quota. */
function shareOf({ database }: StatusView): number {
  if (!database) return 0;
  return (database.journalBytes + database.objectBytes + database.logBytes) / database.bytesMax;
}

async function untilIdle({ client }: Started): Promise<void> {
  await expect.poll(() => client.status()).toMatchObject({ jobs: { unfinished: 0 } });
}

/** Whether the journal has grown well past the point at which a cluster checkpoint is due. */
async function isCheckpointLate(cluster: CheckpointCluster): Promise<boolean> {
  const [bytes] = await cluster.query(`select sum(length(bytes)) from batches
    where index > (select coalesce(max(index), 0) from checkpoints)`);
  return Number(bytes) > limits.databaseBytesMax / 10;
}

/** The sizes in the database as percentages of its quota, and what the archive holds. */
function sizesLine({ database, archive, store, jobs, journal }: StatusView): string {
  const { bytes, committedBytes, journalBytes, objectBytes, leavingBytes } = database ?? {};
  const checkpointBytes = store?.checkpoint?.bytes;
  const sizes = { bytes, committedBytes, journalBytes, objectBytes, leavingBytes, checkpointBytes };
  const percents = Object.entries(sizes).map(
    ([name, size = 0]) => `${name}=${Math.round((100 * size) / limits.databaseBytesMax)}%`,
  );
  const batches = `trimmed=${journal.trimmed} checkpoint=${store?.checkpoint?.index} head=${journal.index}`;
  const archived = `archive=${archive?.bytes}/${archive?.fits?.bytes}`;
  return `${percents.join(" ")} journal=${journal.bytes} ${batches} ${archived} unfinished=${jobs.unfinished}`;
}

/**
 * Enqueues the groups without a refusal, and returns the peak usage. A day's work arrives in seconds here, so the
 * load waits for a checkpoint that is late. At full scale, the next one would not be due for hours.
 */
async function runSteadily(
  { cluster, master }: { readonly cluster: CheckpointCluster; readonly master: Started },
  groups: number,
  group: () => object[],
  pauseMs = 50,
) {
  let peak = { share: 0, line: "" };
  const trail: string[] = [];
  onTestFailed(() => void process.stderr.write(`${trail.slice(-150).join("\n")}\n`));
  for (let sent = 0; sent < groups; sent++) {
    const jobs = group();
    if (!(await isAccepted(master, jobs)))
      expect.fail(`Group ${sent} was refused: ${JSON.stringify(await master.client.status())}`);
    await sleep(pauseMs);
    const hasCaughtUp = async () => {
      const status = await master.client.status();
      const line = `group ${sent}: ${sizesLine(status)}`;
      if (line !== trail.at(-1)) trail.push(line);
      if (shareOf(status) > peak.share) peak = { share: shareOf(status), line };
      if (status.jobs.unfinished > jobs.length) return false;
      return !status.database || !(await isCheckpointLate(cluster));
    };
    await expect.poll(hasCaughtUp, { interval: 20 }).toBe(true);
  }
  return peak;
}

describe.skipIf(!hasPostgres())("with small sizes (needs PostgreSQL)", () => {
  beforeAll(async () => void (postgres = await Postgres.start()));
  afterAll(() => postgres[Symbol.asyncDispose]());

  test(
    "60 days at 50 jobs per second bring no refusal",
    { timeout: 1_800_000 },
    async ({ annotate }) => {
      const cluster = scaledCluster();
      const master = await cluster.start();
      await using _ = await workerFor(cluster, master);
      const groups = Math.ceil((60 * jobsPerDay) / 128);
      const peak = await runSteadily({ cluster, master }, groups, () => mails(128, typical), 0);
      const { verdict, archive, database, store } = await master.client.status();
      const { total } = await master.client.jobCounts();
      await annotate(JSON.stringify({ peak, total, archive, database, store }));
      expect.soft(verdict).not.toMatch(/rejected|--archive/);
      expect.soft(database?.logBytesMax).toBeGreaterThan(0);
      expect.soft(total / jobsPerDay).toBeGreaterThan(2);
      expect.soft(peak.share, peak.line).toBeLessThan(1.2);
    },
  );

  test("incompressible jobs make way for new ones, and the status says that --archive does not fit", async () => {
    const cluster = scaledCluster();
    const master = await cluster.start({ archiveBytes: 64 * mib });
    await using _ = await workerFor(cluster, master);
    const peak = await runSteadily({ cluster, master }, 150, () => mails(10, () => noise(10_000)));
    expect(peak.share, peak.line).toBeLessThan(1.2);
    await expect
      .poll(() => master.client.status())
      .toMatchObject({
        verdict: expect.stringMatching(/`--archive` is 64 MiB, but only .* fit into the database/),
        archive: { bytesMax: 64 * mib, cutBySize: true, fits: { in: "database" } },
      });
    expect((await master.client.status()).ids?.keptMs).toBeLessThan(dayMs);
    const env = { SKEIN_URL: master.url, SKEIN_TOKEN: master.token };
    expect((await run("status", { env })).stdout).toMatch(
      /ids +remembered for .*, because the archive is full/,
    );
  });

  test("a standby prunes its archive as the leader does", async () => {
    const cluster = scaledCluster();
    const master = await cluster.start();
    const { url, token } = await cluster.start({ id: "m2" });
    await using _ = await workerFor(cluster, master);
    const group = () => mails(10, () => noise(10_000));
    const peak = await runSteadily({ cluster, master }, 200, group, 100);
    expect(peak.share, peak.line).toBeLessThan(1.2);
    const headers = { authorization: `Bearer ${token}` };
    const ofStandby = async () => (await fetch(`${url}/v1/status`, { headers })).json();
    const archive = { since: expect.any(String), cutBySize: true, fits: { in: "database" } };
    await expect.poll(ofStandby).toMatchObject({ master: { id: "m2" }, archive });
  });

  test("a backlog is rejected before its checkpoints outgrow the database, and is then worked off", async () => {
    const cluster = scaledCluster();
    const master = await cluster.start();
    await (await workerFor(cluster, master))[Symbol.asyncDispose]();
    let groups = 0;
    while (
      await isAccepted(
        master,
        mails(10, () => noise(8_000)),
      )
    )
      groups++;
    expect(groups).toBeGreaterThan(20);
    // The database is at its largest when both checkpoints hold the whole backlog.
    await cluster.nextDay();
    await cluster.nextDay();
    expect(await cluster.rows()).toHaveLength(2);
    await cluster.untilNoLeftovers();
    const [stored] = await cluster.query("select sum(length(bytes)) from parts");
    expect(Number(stored)).toBeLessThan(limits.databaseBytesMax);
    await using _ = await workerFor(cluster, master);
    await untilIdle(master);
    await expect.poll(() => isAccepted(master, mails(1, typical))).toBe(true);
  });

  test("a database far over its quota finishes its jobs with their steps, children and events", async () => {
    const cluster = scaledCluster();
    const roomy = await cluster.start({ databaseBytes: 1_000 * mib });
    await (await workerFor(cluster, roomy))[Symbol.asyncDispose]();
    await isAccepted(roomy, [{ task: "order", id: "1" }]);
    for (let n = 0; n < 10; n++)
      await isAccepted(
        roomy,
        mails(20, () => noise(50_000)),
      );
    await roomy.stop();

    const master = await cluster.start({ databaseBytes: 16 * mib });
    await expect.poll(() => cluster.rows()).toHaveLength(2);
    await expect.poll(() => master.client.status().then(shareOf)).toBeGreaterThan(1.5);
    expect(await isAccepted(master, mails(1, typical))).toBe(false);
    expect((await master.client.status()).verdict).toContain("Accepted jobs continue to run");
    const sent = await post(master, "tasks/order/jobs/1/events/packed", { value: "box" });
    expect(sent).toEqual({ outcome: "accepted" });
    await using _ = await workerFor(cluster, master);
    await untilIdle(master);
    expect((await master.client.status()).tasks).toMatchObject({ succeeded: 202, failed: 0 });
    await expect.poll(() => isAccepted(master, mails(1, typical))).toBe(true);
  });

  test("stored values leave with the oldest jobs, but not before their time", async () => {
    const cluster = scaledCluster();
    onTestFinished(applyLimits({ finishedJobsMax: 0 }));
    const master = await cluster.start();
    await using _ = await workerFor(cluster, master);
    await using skein = await connect({ url: master.url, token: master.token });
    const old = await skein.map(largeResult, [{ length: 7 * mib }]);
    await old.wait();
    const recent = await skein.map(largeResult, [{ length: 6.5 * mib }]);
    await recent.wait();
    await expect.poll(() => isAccepted(master, mails(1, typical))).toBe(false);
    expect((await old.results())[0]).toHaveLength(7 * mib);
    onTestFinished(applyLimits({ resultsKeptMs: 0 }));
    await expect.poll(() => isAccepted(master, mails(1, typical))).toBe(true);
    await expect(old.view()).rejects.toMatchObject({ code: "not_found" });
    expect((await recent.results())[0]).toHaveLength(6.5 * mib);
  });

  test.skipIf(!findEtcd())("on etcd, a small quota is trimmed in time (needs etcd)", async () => {
    await using etcd = await EtcdCluster.start({ members: 1, quotaBytes: 24 * mib });
    const cluster = new CheckpointCluster(postgres, { journalUrl: etcd.url("/skein") });
    await using master = await cluster.start();
    await using _ = await workerFor(cluster, master);
    await runSteadily({ cluster, master }, 300, () => mails(10, () => noise(10_000)));
    expect((await master.client.status()).journal.trimmed).toBeGreaterThan(0);
  });

  test.skipIf(!mayMount)(
    "on SQLite, finished jobs make way on a small disk (needs root)",
    async () => {
      await using disk = smallDisk(320);
      const cluster = new CheckpointCluster(postgres, { journalUrl: undefined });
      await using master = await cluster.start({ dataDir: join(disk?.path ?? "", "data") });
      await using _ = await workerFor(cluster, master);
      await runSteadily({ cluster, master }, 500, () => mails(10, () => noise(50_000)), 100);
      const { archive } = await master.client.status();
      expect(archive).toMatchObject({
        since: expect.any(String),
        cutBySize: true,
        fits: { in: "disk" },
      });
    },
  );
});

// Masters with 512 MiB get a backlog that fills their memory while no worker runs. The kernel enforces no limit here, so
// each process gets the heap of such a container, and the test checks its peak afterward.

import { readFileSync } from "node:fs";
import type { Client } from "skein/client";
import { createProducer } from "skein/producer";
import { expect, test } from "vitest";
import { hasPostgres, Postgres } from "../tools/postgres.ts";
import { startEchoApp } from "./echo-app.ts";
import type { MasterProcess } from "./master-process.ts";
import { ProcessCluster, until } from "./process-cluster.ts";

const mib = 2 ** 20;
const limitBytes = 512 * mib;
const snapshotBatches = 300;
const isLinux = process.platform === "linux";
const env = () => ({
  SKEIN_MASTER_MEMORY: `${limitBytes}B`,
  NODE_OPTIONS: "--max-old-space-size=256 --max-semi-space-size=16",
  SKEIN_SNAPSHOT_BATCHES: String(snapshotBatches),
});

/** The options that make a job take memory, given its id and a job that has succeeded. */
type Shape = (id: number, upstream: string) => object;
/** Such a job is never packed, so its input stays in memory. */
const dependent: Shape = (_, upstream) => ({ after: upstream });
/** Such a job is packed, but its key stays in memory. */
const keyed: Shape = (id) => ({ concurrency: { key: `key-${id}`, hold: true } });
const tenanted: Shape = (id) => ({ tenant: `tenant-${id}` });

test.skipIf(!isLinux).each([
  ["dependent jobs with 100 KB inputs", 100_000, dependent],
  ["dependent jobs with 12 KB inputs", 12_000, dependent],
  ["ordered keys with 200 B inputs", 200, keyed],
  ["tenants with 200 B inputs", 200, tenanted],
])(
  "masters refuse a backlog of %s, restart, and work it off (needs Linux)",
  async (_, size, shape) => {
    expect(await peakWithBacklog(size, shape)).toBeLessThan(limitBytes);
  },
);

test.skipIf(!isLinux || !hasPostgres())(
  "so do masters on PostgreSQL (needs Linux and PostgreSQL)",
  async () => {
    await using postgres = await Postgres.start();
    expect(await peakWithBacklog(12_000, dependent, postgres.journalUrl())).toBeLessThan(
      limitBytes,
    );
  },
);

/** Returns the most memory that any master has used. */
async function peakWithBacklog(
  inputBytes: number,
  shape: Shape,
  journal?: string,
): Promise<number> {
  // The standby catches up at the limit and takes over.
  const masters = 2;
  const options = { masters, workers: 0, env, ...(journal && { journal }) };
  await using cluster = await ProcessCluster.start(options);
  const app = await startEchoApp(cluster, "w1", ["count"], "(input) => input.length");
  await using skein = await cluster.connect();
  const { client } = skein;
  const jobs = createProducer({ skein });
  const upstream = await jobs.enqueue("count", "");
  await jobs.job("count", upstream.id).result();
  await cluster.killWorker("w1");
  const [first, second] = cluster.masters as [MasterProcess, MasterProcess?];
  await second?.stop();
  const peaks: number[] = [];

  const accepted = await fill(client, inputBytes, (id) => shape(id, upstream.jobId));
  expect(accepted * (inputBytes + 1_000)).toBeGreaterThan(limitBytes / 8);
  expect((await client.status()).verdict).toMatch(/memory for queued work is \d+ % full/);
  await snapshotOfAll(client);

  second?.spawn();
  await second?.answers();
  peaks.push(peakOf(first));
  await first.kill();
  first.spawn();
  await first.answers();
  await cluster.leader();
  expect((await client.status()).jobs.unfinished).toBe(accepted);
  // This snapshot starts from a full one.
  await snapshotOfAll(client);

  cluster.startWorker("w1", ["--app", app]);
  await until(async () => (await client.status()).tasks.succeeded === accepted + 1, 240_000);
  expect(await client.enqueue({ jobs: [{ task: "count", input: "" }] })).toMatchObject({
    items: [{ created: true }],
  });
  expect(cluster.errors).toEqual([]);
  peaks.push(...cluster.masters.map(peakOf));
  console.info(
    `${inputBytes} B: ${accepted} jobs, peaks of ${peaks.map((one) => one >> 20).join()} MiB`,
  );
  return Math.max(...peaks);
}

/** Enqueues from several producers until the memory is full. Returns the number of accepted jobs. */
async function fill(
  client: Client,
  inputBytes: number,
  optionsOf: (id: number) => object,
): Promise<number> {
  const input = "x".repeat(inputBytes);
  const length = Math.min(1_000, Math.floor(2_000_000 / inputBytes));
  let [sent, accepted] = [0, 0];
  const produce = async () => {
    for (;;) {
      const jobs = Array.from({ length }, () => ({
        task: "count",
        id: ++sent,
        input,
        ...optionsOf(sent),
      }));
      const { items } = await client.enqueue({ jobs });
      const problems = items.flatMap((item) => ("problem" in item ? [item.problem] : []));
      accepted += items.length - problems.length;
      expect(accepted * inputBytes).toBeLessThan(limitBytes);
      if (problems.length > 0) return problems[0];
    }
  };
  for (const problem of await Promise.all([produce(), produce(), produce(), produce()]))
    expect(problem).toMatchObject({ code: "overloaded", detail: expect.stringMatching(/memory/) });
  return accepted;
}

/** Appends small batches until the leader has a snapshot of everything before them. */
async function snapshotOfAll(client: Client): Promise<void> {
  const { index } = (await client.status()).journal;
  const append = () => client.setQueue("other", { weight: 1 });
  for (let i = 0; i < snapshotBatches; i++) await append();
  await until(async () => {
    await append();
    return ((await client.status()).snapshot?.index ?? 0) >= index;
  }, 120_000);
}

/** The kernel would evict the pages of files, such as Node itself, before it killed the process. */
function peakOf({ child }: MasterProcess): number {
  const status = readFileSync(`/proc/${child.pid}/status`, "utf8");
  const bytes = (name: string) =>
    Number(new RegExp(`${name}:\\s+(\\d+)`).exec(status)?.[1]) * 1_024;
  return bytes("VmHWM") - bytes("RssFile");
}

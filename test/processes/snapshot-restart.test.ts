import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import type { Skein, SkeinError } from "skein";
import { expect, test } from "vitest";
import { OwnHistory } from "../../src/master/deciding/recovery/own-history.ts";
import { readLedger, startsByTask } from "./ledger.ts";
import { resultOf, work, type Work } from "./ledger-tasks.ts";
import { wrongInAny } from "./outcomes.ts";
import { hasEnded, ProcessCluster, until } from "./process-cluster.ts";

const often = () => ({ SKEIN_SNAPSHOT_BATCHES: "100" });

type Jobs = Map<string, readonly Work[]>;

test("masters that are killed go on from snapshots, and no result is lost with the trimmed journal (A2, A4, A5)", async () => {
  await using cluster = await ProcessCluster.start({ workers: 2, env: often });
  await using skein = await cluster.connect();
  const jobs: Jobs = new Map();
  const restarts: string[] = [];
  const kills = 5;
  const share = 1_250 / kills;
  for (let kill = 0; kill < kills; kill++) {
    const running = runJobs(cluster, skein, jobs, share);
    await until(() => jobs.size > (kill + 0.5) * share);
    await cluster.killMaster();
    await cluster.startMaster();
    restarts.push(grounded(cluster));
    await running;
  }
  // A trim follows the second snapshot, which may still be written.
  await until(async () => (await skein.client.status()).journal.trimmed > 0);
  const { journal, snapshot } = await skein.client.status();
  expect(snapshot?.index).toBeGreaterThan(0);
  // The state does not keep this many jobs, so the oldest are only in the archive.
  expect(jobs.size).toBeGreaterThan(1_000);
  const [first = ""] = jobs.keys();
  await until(async () => (await skein.client.job(first)).retired);
  await readAll(skein, jobs);
  expect(cluster.errors).toEqual([]);
  // A snapshot that is being written is a third file.
  await expect.poll(() => readdir(join(cluster.dir, "masters", "m1", "snapshots"))).toHaveLength(2);
  console.log(
    `${jobs.size} jobs in ${journal.index} batches, trimmed up to ${journal.trimmed}; ` +
      `restarts from ${restarts.join(", from ")}`,
  );
});

test("a damaged snapshot is named, and the one before it is used; without either the master says what is missing", async () => {
  await using cluster = await ProcessCluster.start({ workers: 1, env: often });
  await using skein = await cluster.connect();
  const jobs = await untilTrimmed(cluster, skein);
  await cluster.killMaster();
  const [newest = "", older = ""] = await snapshotFiles(cluster);
  flip(newest, 1_000);
  await cluster.startMaster();
  expect(cluster.stderr).toContain("snapshot is unusable");
  expect(cluster.stderr).toContain("is corrupt");
  expect(grounded(cluster)).toContain(`snapshot ${indexOf(older)} `);
  await readAll(skein, jobs);

  await cluster.killMaster();
  for (const file of await snapshotFiles(cluster)) writeFileSync(file, "no snapshot at all");
  const { code, said } = await refusedStart(cluster);
  expect(code).toBeGreaterThan(0);
  expect(said).toMatch(/the journal begins at batch \d+, but the newest usable snapshot is at 0/);
  expect(said).toContain("restore");
});

test("a journal with a byte that was not written halts the master, which says so", async () => {
  await using cluster = await ProcessCluster.start({ workers: 1 });
  await using skein = await cluster.connect();
  await runJobs(cluster, skein, new Map(), 20);
  const { id } = await skein.submit(work, { n: 1, ms: 0, ledger: "/mark/of/this/batch" });
  await skein.job(id).wait();
  expect(await cluster.stopMaster()).toBe(0);
  const file = join(cluster.dir, "journal.db");
  flip(file, readFileSync(file).lastIndexOf("/mark/of/this/batch"));
  const { code, said } = await refusedStart(cluster);
  expect(code).toBeGreaterThan(0);
  expect(said).toMatch(/batch \d+/);
  expect(said).toContain("restore this journal");
});

test("a journal that has lost its end gets it back from the master's history: all acknowledged jobs and results are there", async () => {
  await using cluster = await ProcessCluster.start({ workers: 1 });
  await using skein = await cluster.connect();
  const jobs: Jobs = new Map();
  await runJobs(cluster, skein, jobs, 50);
  await cluster.killWorker("w1");
  const ledger = join(cluster.dir, "ledger");
  const waiting = { n: 51, ms: 0, ledger };
  const { id } = await skein.submit(work, waiting);
  jobs.set(id, [waiting]);
  await untilInHistory(cluster, skein);
  await loseJournalsEnd(cluster);
  await cluster.startMaster();
  expect(cluster.stderr).toContain("re-appended batches that the journal had lost");
  // The job that had not started was also acknowledged, so it must run.
  cluster.startWorker("w2");
  await skein.job(id).wait();
  await readAll(skein, jobs);
  const starts = startsByTask(readLedger(ledger));
  expect(starts.size).toBe(jobs.size);
  expect([...starts].filter(([, count]) => count !== 1)).toEqual([]);
});

test("where the history is gone too, new jobs have their own results, and who asks for a lost one is told", async () => {
  await using cluster = await ProcessCluster.start({ workers: 1 });
  await using skein = await cluster.connect();
  const lost: Jobs = new Map();
  await runJobs(cluster, skein, lost, 50);
  // The archive commits lazily, and has nothing to roll back until then.
  const { journal } = await skein.client.status();
  await until(async () => (await skein.client.status()).archive.watermark >= journal.index);
  await loseJournalsEnd(cluster);
  rmSync(join(cluster.dir, "masters", "m1", "history"), { recursive: true });
  await cluster.startMaster();
  expect(cluster.stderr).toContain("resuming from the last common batch");
  const fresh: Jobs = new Map();
  // The new jobs reuse the numbers of the lost ones.
  await runJobs(cluster, skein, fresh, 50);
  await readAll(skein, fresh);
  const answers = [...lost.keys()].map((id) => skein.client.job(id));
  const codes = (await Promise.allSettled(answers)).map(codeOf);
  expect(new Set(codes)).toEqual(new Set(["older_copy"]));
});

test("a master whose archive and history are gone says what it lacks, and works on", async () => {
  await using cluster = await ProcessCluster.start({ workers: 1, env: often });
  await using skein = await cluster.connect();
  const jobs = await untilTrimmed(cluster, skein);
  const [old = ""] = jobs.keys();
  expect(await cluster.stopMaster()).toBe(0);
  for (const end of ["", "-wal", "-shm"]) {
    rmSync(join(cluster.dir, "masters", "m1", `archive.db${end}`), { force: true });
  }
  rmSync(join(cluster.dir, "masters", "m1", "history"), { recursive: true });
  await cluster.startMaster();
  expect(cluster.stderr).toContain("the archive is missing");
  expect((await skein.client.status()).verdict).toMatch(/archive is missing .*1 to \d+/);
  const gone = { code: "archive_gone" };
  const { client } = skein;
  await expect(skein.job(old).results()).rejects.toMatchObject(gone);
  await expect(client.task(old, 0)).rejects.toMatchObject(gone);
  await expect(client.results(old).next()).rejects.toMatchObject(gone);
  const fresh: Jobs = new Map();
  await runJobs(cluster, skein, fresh, 20);
  expect(await wrongInAny(skein, fresh)).toEqual([]);
});

/** Runs small jobs concurrently, and adds each to `jobs` as soon as it is acknowledged. */
async function runJobs(
  cluster: ProcessCluster,
  skein: Skein,
  jobs: Jobs,
  count: number,
): Promise<void> {
  let left = count;
  const ledger = join(cluster.dir, "ledger");
  const client = async () => {
    while (left-- > 0) {
      const input = { n: jobs.size + left * 7, ms: 0, ledger };
      const task = await skein.submit(work, input);
      jobs.set(task.id, [input]);
      expect(await task.result()).toBe(resultOf(input));
    }
  };
  await Promise.all(Array.from({ length: 4 }, client));
}

async function untilTrimmed(cluster: ProcessCluster, skein: Skein): Promise<Jobs> {
  const jobs: Jobs = new Map();
  const isTrimmed = async () => (await skein.client.status()).journal.trimmed > 0;
  while (!(await isTrimmed())) await runJobs(cluster, skein, jobs, 50);
  return jobs;
}

async function readAll(skein: Skein, jobs: Jobs): Promise<void> {
  expect(await wrongInAny(skein, jobs)).toEqual([]);
  expect((await skein.client.jobs()).total).toBe(jobs.size);
}

/** Waits until the history, which lags slightly behind the journal, has every acknowledged batch. */
async function untilInHistory(cluster: ProcessCluster, skein: Skein): Promise<void> {
  const folder = join(cluster.dir, "masters", "m1", "history");
  await until(async () => {
    const { journal } = await skein.client.status();
    return (await OwnHistory.open(folder)).last >= journal.index;
  });
}

/** Kills the master and deletes the write-ahead log, which holds the newest batches until a checkpoint. */
async function loseJournalsEnd(cluster: ProcessCluster): Promise<void> {
  await cluster.killMaster();
  rmSync(join(cluster.dir, "journal.db-wal"));
}

function codeOf(settled: PromiseSettledResult<unknown>): string {
  return settled.status === "fulfilled" ? "known" : (settled.reason as SkeinError).code;
}

/** Returns the snapshot and journal index that the master logged at its latest start. */
function grounded({ stderr }: ProcessCluster): string {
  const lines = stderr.split("\n").filter((line) => line.includes("caught up with the journal"));
  const { index, snapshot } = JSON.parse(lines.at(-1) ?? "{}") as Record<string, number>;
  return `snapshot ${snapshot} to ${index}`;
}

/** Lists the snapshot files, newest first. */
async function snapshotFiles({ dir }: ProcessCluster): Promise<string[]> {
  const folder = join(dir, "masters", "m1", "snapshots");
  const names = (await readdir(folder)).filter((name) => name.endsWith(".skein"));
  return names
    .toSorted()
    .toReversed()
    .map((name) => join(folder, name));
}

function indexOf(file: string): number {
  return Number(/(\d+)\.skein$/.exec(file)?.[1]);
}

function flip(file: string, at: number): void {
  const bytes = readFileSync(file);
  bytes[at] = (bytes[at] ?? 0) ^ 1;
  writeFileSync(file, bytes);
}

async function refusedStart(cluster: ProcessCluster): Promise<{ code: number; said: string }> {
  const before = cluster.stderr.length;
  const master = cluster.beginMaster();
  await until(() => hasEnded(master));
  await until(() => cluster.stderr.length > before);
  return { code: master.exitCode ?? 0, said: cluster.stderr.slice(before) };
}

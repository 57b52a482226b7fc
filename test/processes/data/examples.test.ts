// Runs the programs of examples/data on four machines while one of them is killed. The seed chooses the worker
// and the moment. SEEDS=1..20 tries more.

import { execFile } from "node:child_process";
import { hash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ProcessCluster } from "../process-cluster.ts";

const [firstSeed = 1, lastSeed = firstSeed] = (process.env["SEEDS"] ?? "1").split("..").map(Number);
const seeds = Array.from({ length: lastSeed - firstSeed + 1 }, (_, i) => firstSeed + i);
const samples = mkdtempSync(join(tmpdir(), "skein-samples-"));

beforeAll(async () => void (await example(undefined, "samples.ts", samples)), 120_000);
afterAll(() => rmSync(samples, { recursive: true, force: true }));

async function example(cluster: ProcessCluster | undefined, file: string, ...args: string[]) {
  const env = { ...process.env, SKEIN_URL: cluster?.url, SKEIN_TOKEN: cluster?.token };
  const argv = ["--import", "tsx", `examples/data/${file}`, ...args];
  const { stdout } = await promisify(execFile)(process.execPath, argv, { env, timeout: 200_000 });
  return stdout.trimEnd().split("\n");
}

/** Kills a worker shortly after a seeded number of the work's tasks have succeeded. It never comes back. */
async function withKill<T>(
  seed: number,
  tasks: number,
  work: (cluster: ProcessCluster) => Promise<T>,
) {
  await using cluster = await ProcessCluster.start({ workers: 4, machines: true });
  await using skein = await cluster.connect();
  const [worker = 0, moment = 0, lateMs = 0] = hash("sha256", `${seed} ${tasks}`, "buffer");
  const progress = { isOver: false };
  const working = work(cluster).finally(() => (progress.isOver = true));
  const kill = async () => {
    while (!progress.isOver) {
      const { items } = await skein.client.jobs();
      const succeeded = items.reduce((sum, { counts }) => sum + counts.succeeded, 0);
      if (items.length > 0 && succeeded >= moment % tasks) break;
      await sleep(20);
    }
    await sleep(lateMs % 64);
    await cluster.killWorker(`w${(worker % 4) + 1}`);
  };
  const [result] = await Promise.all([working, kill()]);
  return result;
}

describe.each(seeds)("while a worker is killed (seed %i)", { timeout: 240_000 }, (seed) => {
  test("the data set example finds each image's twin", async () => {
    const numbers = Array.from({ length: 24 }, (_, n) => n);
    const names = numbers.map((n) => `${n}.pgm`);
    const lines = await withKill(seed, 12, (cluster) =>
      example(cluster, "dataset.ts", `${samples}/images`, ...names),
    );
    expect(lines).toEqual(numbers.map((n) => `${n}.pgm is most similar to ${n + 100}.pgm`));
  });

  test("the shuffle returns each of ten million rows once, in order", async () => {
    const folder = `${samples}/sorted`;
    rmSync(folder, { recursive: true, force: true });
    await withKill(seed, 19, (cluster) => example(cluster, "shuffle.ts", folder));
    const found = { rows: 0, wrong: 0 };
    let last = -1;
    for (const name of readdirSync(folder).toSorted()) {
      const bytes = readFileSync(join(folder, name));
      for (let at = 0; at < bytes.length; at += 8) {
        const [id, key] = [bytes.readUInt32LE(at), bytes.readUInt32LE(at + 4)];
        // Each id has a key of its own, so rising keys also show that no row is doubled.
        if (key <= last || id >= 1e7 || key !== Math.imul(id, 0x9e3779b1) >>> 0) found.wrong++;
        found.rows++;
        last = key;
      }
    }
    expect(found).toEqual({ rows: 1e7, wrong: 0 });
  });

  test("a query over the shards counts every row once", async () => {
    const sum = (from: string, n: string) =>
      `SELECT city, ${n} AS n, sum(cents) AS cents FROM ${from} GROUP BY city ORDER BY city`;
    const lines = await withKill(seed, 16, async (cluster) => [
      ...(await example(cluster, "sql.ts", "load", "sales", `${samples}/sales.csv`)),
      ...(await example(
        cluster,
        "sql.ts",
        "query",
        "sales",
        sum("sales", "count(*)"),
        sum("parts", "sum(n)"),
      )),
    ]);
    expect(lines).toEqual([
      "sales (id, city, cents) has 8 shards",
      ...["Accra", "Lima", "Portland, Oregon", "Zürich"].map((city, i) =>
        JSON.stringify({ city, n: 25_000, cents: 25_000 * (498 + i) }),
      ),
    ]);
  });
});

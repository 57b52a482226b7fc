// Tests a cluster in the middle of a Node upgrade, when its processes run on different versions.

import { join } from "node:path";
import { expect, test } from "vitest";
import { resultOf, work } from "../processes/ledger-tasks.ts";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { findNode } from "../tools/find-node.ts";

const nodes = {
  m1: findNode(24),
  m2: findNode(26),
  w20: findNode(20),
  w24: findNode(24),
  w26: findNode(26),
};

test("masters and workers on different versions of Node are one cluster, lead after each other, and none warns", async () => {
  const now: Record<string, string> = { ...nodes };
  const node = (name: string) => now[name] ?? process.execPath;
  await using cluster = await ProcessCluster.start({ masters: 2, workers: 0, node });
  const workers = ["w20", "w24", "w26"];
  for (const id of workers) cluster.startWorker(id, ["--label", `name=${id}`]);
  await cluster.workersActive(workers.length);
  const programs = workers.map((id) => cluster.worker(id).spawnfile);
  expect(new Set(programs).size).toBe(workers.length);
  await using skein = await cluster.connect();
  const ledger = join(cluster.dir, "ledger");

  /** Pins one job to each worker, so that the fastest worker cannot take all the tasks. */
  const submit = async (ms: number) => {
    const inputs = Array.from({ length: 8 }, (_, n) => ({ n, ms, ledger }));
    const jobs = await Promise.all(
      workers.map((id) =>
        skein.map(work, inputs, { needs: { labels: { required: { name: id } } } }),
      ),
    );
    return async () => {
      for (const job of jobs) expect(await job.results()).toEqual(inputs.map(resultOf));
    };
  };

  await (
    await submit(0)
  )();
  const [first, second] = cluster.masters;
  // The master on Node 26 takes over the journal from the one on Node 24.
  const through = await submit(200);
  await first?.kill();
  expect(await cluster.leader()).toBe(second);
  await through();
  // The first master returns on Node 20, and leads with data that the newer versions wrote.
  now["m1"] = findNode(20);
  await first?.restart();
  const last = await submit(200);
  await second?.kill();
  expect(await cluster.leader()).toBe(first);
  await last();
  expect(cluster.errors).toEqual([]);
  // Node's warnings look like "(node:123) [DEP0123] DeprecationWarning: …".
  expect(cluster.stderr).not.toMatch(/\(node:\d+\)/);
});

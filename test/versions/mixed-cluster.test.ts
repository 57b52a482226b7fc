// A cluster in the middle of an upgrade of Node, as people have it: each process may run on another version.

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

  /** Each worker gets its share, whichever is the fastest. */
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
  // On 24; then 26 leads with the same journal.
  const through = await submit(200);
  await first?.kill();
  expect(await cluster.leader()).toBe(second);
  await through();
  // Back on 20, it leads with what the other two have written.
  now["m1"] = findNode(20);
  await first?.restart();
  const last = await submit(200);
  await second?.kill();
  expect(await cluster.leader()).toBe(first);
  await last();
  expect(cluster.errors).toEqual([]);
  // What Node itself warns of, as "(node:123) [DEP0123] DeprecationWarning: …".
  expect(cluster.stderr).not.toMatch(/\(node:\d+\)/);
});

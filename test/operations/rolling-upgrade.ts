// Upgrades a release's cluster one process at a time, under load.

import { expect } from "vitest";
import { cli, ProcessCluster } from "../processes/process-cluster.ts";
import { installRelease, type Release } from "../released/releases.ts";
import { startLoad } from "./load.ts";

/** `order` lists the masters m1 and m2 and the worker w1. */
export async function expectLosslessUpgrade(
  release: Release,
  order: readonly string[],
): Promise<void> {
  using old = installRelease(release);
  let installed = old.cli;
  const options = { masters: 2, workers: 1, cli: () => installed };
  await using cluster = await ProcessCluster.start(options);
  expect(cluster.master.spawnargs).toContain(old.cli);
  await using skein = await cluster.connect();
  installed = cli;
  for (const name of order) {
    const load = await startLoad(skein);
    const master = cluster.masters.find(({ id }) => id === name);
    if (master) {
      expect(await master.stop()).toBe(0);
      await master.restart();
    } else {
      await cluster.killWorker(name);
      cluster.startWorker(name);
    }
    // The client may be connected to a standby, and only the leader judges the cluster's health.
    await load.finish(skein, async () => (await cluster.leader()).status());
  }
  expect(cluster.errors).toEqual([]);
}

// Upgrades a cluster of the previous release one process at a time, under load.

import { expect, test } from "vitest";
import { cli, ProcessCluster } from "../processes/process-cluster.ts";
import { installRelease, previousRelease } from "../released/releases.ts";
import { startLoad } from "./load.ts";

const orders = [{ order: ["m2", "m1", "w1"] }, { order: ["w1", "m2", "m1"] }];

test.for(orders)(
  `an upgrade from ${previousRelease} under load, in the order $order, loses nothing`,
  async ({ order }) => {
    using old = installRelease(previousRelease);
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
  },
);

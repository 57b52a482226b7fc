// The worker sees the cgroup files of a container in a mount namespace of its own. The kernel enforces no limit here.

import { expect, test } from "vitest";
import { at, Said } from "../faults/tools.ts";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { mayBoot } from "../tools/machine.ts";
import { startLoad } from "./load.ts";
import { gatedSquare } from "./load-tasks.ts";

const limits = `mount -t tmpfs none /sys/fs/cgroup
echo ${2 ** 30} > /sys/fs/cgroup/memory.max
echo 100000 100000 > /sys/fs/cgroup/cpu.max
exec "$@"`;

test.skipIf(!mayBoot)(
  "a worker in a container with 1 CPU and 1 GiB takes no task that needs more, and status says so (needs root and namespaces)",
  async () => {
    await using cluster = await ProcessCluster.start({ workers: 0 });
    await using skein = await cluster.connect();
    const container = ["unshare", "--mount", "sh", "-ec", limits, "sh"];
    const worker = new Said(["worker", "--data", cluster.dir], at(cluster), "ignore", container);
    try {
      await cluster.workersActive(1);
      for (const needs of [{ cpu: 2 }, { memory: "2GiB" }] as const) {
        const job = await skein.map(gatedSquare, [{ n: 1, gate: null }], { needs });
        const verdict = async () => (await skein.client.status()).verdict;
        await expect.poll(verdict, { timeout: 60_000 }).toMatch(/No worker in the cluster/);
        await job.cancel();
        await (await startLoad(skein)).finish(skein);
      }
    } finally {
      await worker.ended(0);
    }
  },
);

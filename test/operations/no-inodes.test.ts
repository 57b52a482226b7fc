// A disk has free space but no free inodes, so no file can be created.

import { execFileSync } from "node:child_process";
import { mkdtempSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { square } from "../faults/fault-tasks.ts";
import { mayMount, skein as run, smallDisk } from "../faults/tools.ts";
import { ProcessCluster } from "../processes/process-cluster.ts";

test.skipIf(!mayMount)(
  "a disk without inodes loses no task: all end with their own results when there are some again (needs root)",
  async () => {
    await using disk = smallDisk(300);
    const path = disk?.path ?? "";
    const limit = (inodes: number) =>
      execFileSync("mount", ["-o", `remount,nr_inodes=${inodes}`, path]);
    limit(100_000);
    await using cluster = await ProcessCluster.start({
      workers: 1,
      dir: mkdtempSync(join(path, "data-")),
    });
    await using skein = await cluster.connect();
    const { files, ffree } = statfsSync(path);
    limit(files - ffree);
    expect(statfsSync(path).ffree).toBe(0);
    const inputs = Array.from({ length: 50 }, (_, n) => n);
    const mapped = skein.map(square, inputs);
    const held = run(cluster, "run", "--", "echo", "held");
    // By the time this command returns, both submits have reached the disk.
    expect((await run(cluster, "status")).child.exitCode).toBe(0);
    limit(100_000);
    const job = await mapped;
    expect(await job.results()).toEqual(inputs.map((n) => n * n));
    expect((await held).stdout).toBe("held\n");
    await expect.poll(async () => (await skein.client.status()).verdict).toMatch(/^Healthy/);
  },
);

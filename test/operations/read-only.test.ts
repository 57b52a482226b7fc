// After a disk error the kernel refuses all writes, until somebody mounts the file system again.

import { join } from "node:path";
import { expect, test } from "vitest";
import { at, Said } from "../faults/tools.ts";
import { hasEnded, ProcessCluster, until } from "../processes/process-cluster.ts";
import { LoopDisk, mayPlugIn } from "../tools/loop-disk.ts";
import { startLoad } from "./load.ts";

test.skipIf(!mayPlugIn)(
  "a master whose disk turns read-only says so, and all work goes on after the repair (needs root and loop devices)",
  async () => {
    await using disk = LoopDisk.make(256);
    await using cluster = await ProcessCluster.start({ workers: 1, dir: join(disk.path, "data") });
    await using skein = await cluster.connect();
    const load = await startLoad(skein);
    disk.abort();
    const submit = new Said(["run", "--detach", "--", "true"], at(cluster));
    await until(() => hasEnded(cluster.master));
    await submit.ended(0);
    expect(submit.stdout).toBe("");
    await expect.poll(() => cluster.stderr).toMatch(/disk .* is read-only/);
    expect(cluster.master.exitCode).not.toBe(0);

    await cluster.killAll();
    await disk.unplug();
    disk.mount();
    await cluster.startMaster();
    cluster.startWorker("w1");
    await load.finish(skein);
  },
);

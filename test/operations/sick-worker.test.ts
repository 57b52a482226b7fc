// A worker cannot start tasks, or a result does not fit on the disk. The cluster reports both, and other work
// continues.

import { copyFileSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Skein } from "skein";
import { skein as run } from "../faults/tools.ts";
import { endProcess, ProcessCluster, until } from "../processes/process-cluster.ts";
import { LoopDisk, mayPlugIn } from "../tools/loop-disk.ts";

const verdictOf = async (skein: Skein): Promise<string> => (await skein.client.status()).verdict;

test("Node is upgraded under a worker: it says so, and a sound one runs its work", async () => {
  await using cluster = await ProcessCluster.start({ workers: 0 });
  await using skein = await cluster.connect();
  const folder = mkdtempSync(join(tmpdir(), "skein-node-"));
  const node = join(folder, "node");
  copyFileSync(realpathSync(process.execPath), node);
  const args = ["worker", "--data", cluster.dir, "--master", cluster.url, "--id", "old"];
  const old = cluster.spawn([...args, "--cpus", "1"], node);
  await cluster.workersActive(1);
  rmSync(folder, { recursive: true });

  const held = run(cluster, "run", "--", "echo", "done");
  await until(async () =>
    /^Worker old cannot start tasks: .*node no longer exists/.test(await verdictOf(skein)),
  );
  const { items } = await skein.client.jobs();
  // The worker's complaint is shown at once. The task that it gives back needs a commit first.
  const verdict = expect.stringContaining("old: it cannot start tasks");
  await expect
    .poll(() => skein.client.why(items[0]?.id ?? "", 0))
    .toMatchObject({ state: "ready", stuck: true, verdict });
  cluster.startWorker("sound");
  expect((await held).stdout).toBe("done\n");
  await endProcess(old, "SIGKILL");
});

test.skipIf(!mayPlugIn)(
  "an output that a full disk has no room for holds up nothing else, and a cancel frees it (needs root and loop devices)",
  async () => {
    await using disk = LoopDisk.make(300);
    const dir = mkdtempSync(join(disk.path, "data-"));
    const workerArgs = ["--data-max", "0"];
    await using cluster = await ProcessCluster.start({ workers: 1, cpus: 2, dir, workerArgs });
    await using skein = await cluster.connect();
    const large = run(
      cluster,
      "run",
      "--",
      "sh",
      "-c",
      "head -c 150000000 /dev/zero > $SKEIN_OUT/x",
    );
    const said = "the master's disk has no space for its 143 MiB";
    await until(async () => (await verdictOf(skein)).includes(said));
    expect((await run(cluster, "run", "--", "echo", "another")).stdout).toBe("another\n");
    const id = (await skein.client.jobs()).items.find(({ state }) => state === "running")?.id ?? "";
    expect((await skein.client.why(id, 0)).verdict).toContain(said);
    await skein.client.cancelJob(id);
    await until(async () =>
      (await verdictOf(skein)).startsWith("Healthy: 1 worker, 0 tasks running"),
    );
    await large;
    await expect
      .poll(async () => (await skein.client.job(id)).counts)
      .toMatchObject({ cancelled: 1, assigned: 0 });
  },
);

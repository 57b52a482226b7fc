// Workers whose disks fill up or fail (B7, B10). No task may fail for it.

import { existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "vitest";
import { mayMount, smallDisk } from "../../faults/tools.ts";
import { LoopDisk, mayPlugIn } from "../../tools/loop-disk.ts";
import { ProcessCluster } from "../process-cluster.ts";
import { hashOf, makeFile, readFile, writesLate } from "./worker-tasks.ts";
import { intactOn, keepers, mib, on, scratch, startNamed } from "./worker-tools.ts";

const machines = { workers: 0, machines: true };

describe.concurrent("a worker's disk", () => {
  test("at --data-max, fetched copies make room, and a larger result goes elsewhere", async ({
    expect,
  }) => {
    await using cluster = await ProcessCluster.start(machines);
    await using skein = await cluster.connect();
    startNamed(cluster, "w1");
    startNamed(cluster, "w2", "--data-max", "5MiB");
    await keepers(skein, 2);
    const files = await (
      await skein.map(makeFile, [3 * mib, 3 * mib, 3 * mib], scratch("w1"))
    ).results();
    for (const file of files)
      expect(await skein.run(readFile, { file }, scratch("w2"))).toBe(file.hash);
    const holders = () => files.map((file) => intactOn(cluster, ["w1", "w2"], file));
    await expect.poll(holders).toEqual([["w1"], ["w1"], ["w1", "w2"]]);
    const large = await skein.run(makeFile, 6 * mib, on("w2"));
    expect(intactOn(cluster, ["w1", "w2"], large)).toEqual(["w1"]);
  });

  test.skipIf(!mayMount)(
    "if it fills during a fetch, the task waits and then runs (only root may mount a disk)",
    async ({ expect }) => {
      await using cluster = await ProcessCluster.start(machines);
      await using skein = await cluster.connect();
      const blobs = join(cluster.workerDir("w2"), "blobs");
      mkdirSync(blobs, { recursive: true });
      await using disk = smallDisk(16, blobs);
      await using _first = { [Symbol.asyncDispose]: () => cluster.killAll() };
      startNamed(cluster, "w1");
      startNamed(cluster, "w2");
      await keepers(skein, 2);
      const file = await skein.run(makeFile, 12 * mib, scratch("w1"));
      // The worker measures the disk of its own folder, so it learns of this only from a write.
      writeFileSync(join(blobs, "fill"), Buffer.alloc(10 * mib));
      const job = await skein.map(readFile, [{ file }], scratch("w2"));
      const task = async () => JSON.stringify(await skein.client.task(job.id, 0));
      await expect.poll(task).toContain("the worker has no space for made.bin (12 MiB)");
      await expect.poll(task).toContain("no_input");
      disk?.free();
      expect(await job.results()).toEqual([file.hash]);
    },
  );

  test.skipIf(!mayMount)(
    "if it is full, a put and a result wait for room (only root may mount a disk)",
    async ({ expect }) => {
      await using cluster = await ProcessCluster.start(machines);
      await using skein = await cluster.connect();
      mkdirSync(cluster.workerDir("w1"), { recursive: true });
      await using disk = smallDisk(16, cluster.workerDir("w1"));
      await using _first = { [Symbol.asyncDispose]: () => cluster.killAll() };
      startNamed(cluster, "w1", "--cpus", "2");
      const gate = join(cluster.dir, "gate");
      const inputs = [true, false].map((puts) => ({ gate, puts }));
      const job = await skein.map(writesLate, inputs, { retry: { attempts: 1 } });
      await expect.poll(() => inputs.every(({ puts }) => existsSync(`${gate}.${puts}`))).toBe(true);
      disk?.fill();
      writeFileSync(gate, "");
      for (const task of [0, 1]) {
        const why = async () => (await skein.client.why(job.id, task)).verdict;
        await expect.poll(why).toContain("its worker's disk is full");
      }
      disk?.free();
      expect(await job.results()).toEqual(inputs.map(() => "0123456789".repeat(20_000)));
    },
  );

  test.skipIf(!mayPlugIn)(
    "if it fails, results and copies go elsewhere (only root may mount a disk)",
    async ({ expect }) => {
      await using disk = LoopDisk.make(32);
      await using cluster = await ProcessCluster.start(machines);
      await using skein = await cluster.connect();
      mkdirSync(cluster.workerDir("w2"), { recursive: true });
      symlinkSync(disk.path, join(cluster.workerDir("w2"), "blobs"));
      startNamed(cluster, "w1");
      startNamed(cluster, "w2");
      await keepers(skein, 2);
      disk.abort();
      for (const id of ["w1", "w2"]) {
        const file = await skein.run(makeFile, mib, on(id));
        expect(hashOf(await file.bytes())).toBe(file.hash);
        const copies = () => skein.client.payloadCopies(file.hash);
        await expect.poll(copies).toMatchObject({ workers: ["w1"], masters: ["m1"] });
      }
    },
  );
});

import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { dataCluster, hashOf } from "../../../core/data/data-cluster.fixture.ts";
import { silentLog as log } from "../../../lib/log.ts";
import { blobFile } from "../../../payloads/blobs/blob-files.ts";
import { newFolder } from "../../listening.fixture.ts";
import { checkStored } from "./stored-elsewhere.ts";

/** A named file that the master's own store lacks. */
function named(workers: number) {
  const [cluster, dataDir] = [dataCluster(workers), newFolder()];
  cluster.keep("model", [1]);
  for (const worker of cluster.state.workers.values()) worker.holdsData = true;
  const check = (force = false) =>
    checkStored(cluster.state, { dataDir, master: "m1", force, log });
  return { cluster, dataDir, check };
}

test("a blob that only the other masters can have stops the move", async () => {
  const { check } = named(0);
  await expect(check()).rejects.toThrow("is missing 1 of the stored");
  expect(await check(true)).toBe(1);
});

test("a blob may stay on workers that run, but not on one that has stopped", async () => {
  const { cluster, check } = named(2);
  expect(await check()).toBe(1);
  cluster.lose(2);
  await expect(check()).rejects.toThrow("may be on stopped workers: w2.");
});

test("in a state from before level 7, any stopped worker may have the blob", async () => {
  const { cluster, check } = named(2);
  cluster.lose(2);
  delete cluster.workerOf(2).holdsData;
  cluster.state.featureLevel = 6;
  await expect(check()).rejects.toThrow("may be on stopped workers: w2.");
});

test("a copy in the folder of this machine's own worker is enough", async () => {
  const { cluster, dataDir, check } = named(2);
  cluster.lose(2);
  const file = blobFile(join(dataDir, "workers", "w1", "blobs"), { hash: hashOf(1), size: 1 });
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, "x");
  expect(await check()).toBe(0);
});

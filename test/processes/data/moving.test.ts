/** What happens to a worker's blobs when it is taken out of its cluster. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { until } from "../process-cluster.ts";
import { hashOf, Machines } from "./machines.ts";

test.concurrent("a worker that was lent to another cluster comes back with its blobs", async (context) => {
  const [home, other] = await Promise.all([
    Machines.start(context, ["w1", "w2"]),
    Machines.start(context, []),
  ]);
  const hash = hashOf("lent");
  await home.made("w1", { word: "lent" });
  await Promise.all(["w1", "w2"].map((id) => home.cluster.killWorker(id)));
  const dir = home.cluster.workerDir("w2");
  other.cluster.startWorker("w2", ["--data", join(dir, "..", "..")]);
  // A cluster that was restored from a backup has a new id too, and needs these blobs.
  await until(async () =>
    (await other.skein.client.blobs()).workers.some(({ blobs }) => blobs > 0),
  );
  await other.cluster.killWorker("w2");
  // The other leader would delete them after an hour.
  rmSync(join(dir, "blobs", hash.slice(0, 2)), { recursive: true });

  await home.add("w2");
  expect(await home.disksWith(hash, ["w2"])).toEqual(["w2"]);
  await until(async () => (await home.holders(hash)).includes("w2"));
});

test.concurrent("a worker is called drained only when its blobs are elsewhere (B11)", async (context) => {
  const machines = await Machines.start(context, ["w1", "w2"]);
  const { cluster, skein } = machines;
  await machines.made("w1", { word: "slow", length: 1_000_000 });
  cluster.startWorker("w3", ["--data-rate", "400KB"]);
  await until(async () => (await skein.client.blobs()).workers.length === 3);
  await skein.client.drainWorker("w1", { deadlineMs: 3_600_000, exit: false });
  await until(async () => (await skein.client.worker("w1")).state === "drained");
  expect((await machines.holders(hashOf("slow", 1_000_000))).length).toBeGreaterThan(2);
});

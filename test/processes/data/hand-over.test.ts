/** Workers are stopped, and their disks are deleted, as when containers are replaced. */
import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import { endProcess } from "../tools.ts";
import { textOf } from "./copy-tasks.ts";
import { hashOf, Machines } from "./machines.ts";

const ids = ["w1", "w2"];

test("workers that all get SIGTERM hand their blobs over to the masters (B11)", async (context) => {
  const machines = await Machines.start(context, ids);
  const { cluster, skein } = machines;
  await machines.made("w1", { word: "last" });
  expect(await machines.holders(hashOf("last"))).toEqual(ids);
  const workers = ids.map((id) => cluster.worker(id));
  await Promise.all(workers.map((worker) => endProcess(worker, "SIGTERM")));
  expect(workers.map(({ exitCode }) => exitCode)).toEqual([0, 0]);
  for (const id of ids) rmSync(cluster.workerDir(id), { recursive: true });
  const bytes = await skein.client.payload(hashOf("last"));
  expect(JSON.parse(Buffer.from(bytes).toString())).toBe(textOf("last"));
});

test("a worker fails if no leader confirms the copies of its blobs (B11)", async (context) => {
  const machines = await Machines.start(context, ["w1"], { workerArgs: ["--grace", "1s"] });
  const { cluster } = machines;
  await machines.made("w1", { word: "alone" });
  // A client that closes later would wait for the masters.
  await machines.skein[Symbol.asyncDispose]();
  await Promise.all(cluster.masters.map((master) => master.kill()));
  const worker = cluster.worker("w1");
  await endProcess(worker, "SIGTERM");
  expect(worker.exitCode).toBe(1);
  await expect.poll(() => cluster.stderr).toMatch(/last copy.*Up to \d+ blob/);
});

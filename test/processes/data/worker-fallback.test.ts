// Files and large results work on every kind of worker: one that keeps no blobs, one that nobody can dial, and
// one that is alone.

import type { Skein } from "skein";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ProcessCluster } from "../process-cluster.ts";
import { hashOf, makeFile, makeText, measure, readFile } from "./worker-tasks.ts";
import { intactOn, keepers, mib, on, startNamed, Wire } from "./worker-tools.ts";

const firewall = new Wire();
let cluster: ProcessCluster;
let skein: Skein;

beforeAll(async () => {
  cluster = await ProcessCluster.start({ workers: 0, machines: true });
  skein = await cluster.connect();
  startNamed(cluster, "passing", "--data-max", "0");
  startNamed(cluster, "hidden", "--advertise", `127.0.0.1:${await firewall.listen()}`);
});
afterAll(async () => {
  firewall[Symbol.dispose]();
  await skein?.[Symbol.asyncDispose]();
  await cluster?.[Symbol.asyncDispose]();
});

/** Passes a file and a large value from one worker to another. Returns where the file's copies are. */
async function pass(from: string, to: string) {
  const file = await skein.run(makeFile, 2 * mib, on(from));
  const slice = hashOf(await file.slice(1_000, 2_000).bytes());
  expect(await skein.run(readFile, { file, by: "slice" }, on(to))).toBe(slice);
  expect(await skein.run(readFile, { file, by: "path" }, on(to))).toBe(file.hash);
  const job = await skein.map(makeText, [200_000], on(from));
  expect(await skein.run(measure, job.outputs, on(to))).toEqual([200_000]);
  expect(intactOn(cluster, ["passing"], file)).toEqual([]);
  return skein.client.payloadCopies(file.hash);
}

test("while no worker keeps blobs, the master does", async () => {
  expect(await pass("passing", "hidden")).toMatchObject({ masters: ["m1"] });
  expect(await pass("hidden", "passing")).toMatchObject({ workers: [], masters: ["m1"] });
});

test("the only worker that keeps blobs exchanges them with the others through the master", async () => {
  startNamed(cluster, "alone");
  await keepers(skein, 1);
  for (const other of ["alone", "passing", "hidden"]) {
    expect((await pass("alone", other)).workers).toContain("alone");
    expect((await pass(other, "alone")).workers).toContain("alone");
  }
  expect(cluster.errors).toEqual([]);
});

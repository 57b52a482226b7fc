// Tasks use stored files on real workers: two that keep blobs, and one that keeps none.

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Skein } from "skein";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ProcessCluster } from "../process-cluster.ts";
import { look, make, scribble, tail, twice } from "./file-tasks.ts";

let cluster: ProcessCluster;
let skein: Skein;
const on = (at: string) => ({ needs: { labels: { required: { at } } } });
const digits = (size: number) => Buffer.alloc(size, "0123456789").toString();

beforeAll(async () => {
  cluster = await ProcessCluster.start({ workers: 0 });
  cluster.startWorker("w1", ["--label", "at=one"]);
  cluster.startWorker("w2", ["--label", "at=two"]);
  cluster.startWorker("w3", ["--label", "at=bare", "--data-max", "0"]);
  await cluster.workersActive(3);
  skein = await cluster.connect();
});
afterAll(async () => {
  await using _ = cluster;
  await skein.close();
});

test.each([
  ["one", "two", [0, 65_535, 65_536, 65_537, 2 ** 20 + 1]],
  ["one", "bare", [7, 70_001]],
  ["bare", "one", [8, 70_002]],
])("files that are put on %s are sliced and passed on by %s", async (from, to, sizes) => {
  const files = await (await skein.map(make, sizes, on(from))).results();
  const ends = await (await skein.map(tail, files, on(to))).results();
  expect(ends.map((end) => end.tail)).toEqual(sizes.map((size) => digits(size).slice(-3)));
  expect(await Promise.all(ends.map(({ file }) => file.text()))).toEqual(sizes.map(digits));
});

test("a task that writes to its input damages no copy, though the copies are hard links", async () => {
  const file = await skein.run(make, 200_000, on("one"));
  for (const at of ["one", "one", "two"])
    expect(await skein.run(scribble, file, on(at))).toBe("012");
  expect(await file.text()).toBe(digits(200_000));
});

test("a kept folder is unpacked once for setup and all tasks", async () => {
  const path = join(cluster.dir, "model");
  mkdirSync(path);
  writeFileSync(join(path, "weights"), digits(100_000));
  const folder = await skein.put({ path });
  await skein.keep("model", folder);
  const job = await skein.map(look, [folder, folder], on("two"));
  expect(await job.results()).toEqual(Array(2).fill({ isSame: true, size: 100_000 }));
});

test("a command reads the file of another job, and leaves a stored file", async () => {
  const made = await skein.submit(make, 90_000, on("one"));
  const { outputs } = await skein.run(twice, made.output, on("two"));
  expect(outputs.twice).toMatchObject({ name: "twice", size: 180_000, encoding: "bytes" });
  expect(await outputs.twice?.text()).toBe(digits(180_000));
});

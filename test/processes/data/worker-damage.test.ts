// Three workers on separate machines fetch from each other, while disks, wires and tasks damage blobs (B12).

import { chmodSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Skein } from "skein";
import { afterAll, beforeAll, expect, test } from "vitest";
import { freePort } from "../../../src/lib/port/free-ports.fixture.ts";
import { listBlobFiles, type BlobId } from "../../../src/payloads/blobs/blob-files.ts";
import { hasEnded, ProcessCluster, until } from "../process-cluster.ts";
import { isText } from "./large-bundle-tasks.ts";
import { hashOf, makeFile, makeText, measure, readFile, scribble } from "./worker-tasks.ts";
import { fileOn, intactOn, keepers, mib, on, scratch, startNamed, Wire } from "./worker-tools.ts";

const ids = ["w1", "w2", "w3"];
const wire = new Wire();
let cluster: ProcessCluster;
let skein: Skein;

beforeAll(async () => {
  cluster = await ProcessCluster.start({ workers: 0, machines: true });
  skein = await cluster.connect();
  startNamed(cluster, "w1");
  startNamed(cluster, "w2");
  const advertised = `127.0.0.1:${await wire.listen()}`;
  wire.target = await freePort();
  startNamed(cluster, "w3", "--port", String(wire.target), "--advertise", advertised);
  await keepers(skein, 3);
});
afterAll(async () => {
  wire[Symbol.dispose]();
  await skein?.[Symbol.asyncDispose]();
  await cluster?.[Symbol.asyncDispose]();
});

const holders = (blob: BlobId) => intactOn(cluster, ids, blob);
const scratchOn = (id: string) => skein.run(makeFile, 3 * mib, scratch(id));

function flipBit(path: string): void {
  const { atime, mtime } = statSync(path);
  const bytes = readFileSync(path);
  bytes[1_500] = (bytes[1_500] ?? 0) ^ 1;
  chmodSync(path, 0o644);
  writeFileSync(path, bytes, { flag: "r+" });
  utimesSync(path, atime, mtime);
}

test("a large bundle comes from the worker that has it", async () => {
  for (const id of ["w3", "w1"]) expect(await skein.run(isText, "a", on(id))).toBe(true);
  expect(wire.forwardedBytes).toBeGreaterThan(65_536);
});

test("a result has two copies when its task ends, and a scratch result has one", async () => {
  expect(holders(await skein.run(makeFile, 3 * mib, on("w1")))).toHaveLength(2);
  expect(holders(await scratchOn("w1"))).toEqual(["w1"]);
});

test("a file stays on workers only above 64 KiB, and reads the same at each size", async () => {
  for (const size of [0, 65_535, 65_536, 65_537]) {
    const file = await skein.run(makeFile, size, on("w1"));
    expect(holders(file)).toHaveLength(size > 65_536 ? 2 : 0);
    expect(await skein.run(readFile, { file }, on("w2"))).toBe(file.hash);
  }
});

test("a job's outputs come from the worker that made them, also after a bit has flipped", async () => {
  const lengths = [10, 30_000, 200_000];
  const job = await skein.map(makeText, lengths, scratch("w1"));
  expect(await skein.run(measure, job.outputs, scratch("w2"))).toEqual(lengths);
  const fetched = await listBlobFiles(join(cluster.workerDir("w2"), "blobs"));
  const blob = fetched.find(({ size }) => size === 200_002) ?? expect.unreachable();
  flipBit(fileOn(cluster, "w1", blob));
  expect(await skein.run(measure, job.outputs, scratch("w1"))).toEqual(lengths);
  expect(holders(blob)).toEqual(["w1", "w2"]);
});

test.for(["bytes", "path", "slice"] as const)(
  "a task that reads by %s does not see a flipped bit, and the copy is replaced",
  async (by) => {
    const file = await skein.run(makeFile, 3 * mib, on("w1"));
    const id = holders(file)[1] ?? "";
    const path = fileOn(cluster, id, file);
    const right = by === "slice" ? hashOf(readFileSync(path).subarray(1_000, 2_000)) : file.hash;
    flipBit(path);
    expect(await skein.run(readFile, { file, by }, on(id))).toBe(right);
    await until(() => holders(file).length >= 2);
  },
);

test("a task that writes to its input harms neither the only copy nor the next task", async () => {
  const file = await scratchOn("w1");
  await skein.run(scribble, file, scratch("w1"));
  expect(holders(file)).toEqual(["w1"]);
  expect(await skein.run(readFile, { file, by: "path" }, scratch("w1"))).toBe(file.hash);
});

test("the next task's file is fetched while the slot still works", async () => {
  const files = [await scratchOn("w1"), await scratchOn("w1")];
  const gate = join(cluster.dir, "gate");
  const inputs = files.map((file) => ({ file, gate }));
  const job = await skein.map(readFile, inputs, scratch("w2"));
  try {
    await until(() => files.every((file) => holders(file).includes("w2")));
  } finally {
    writeFileSync(gate, "");
  }
  expect(await job.results()).toEqual(files.map(({ hash }) => hash));
});

test("tasks that read slices fetch no file whole", async () => {
  const files = [await scratchOn("w1"), await scratchOn("w1"), await scratchOn("w1")];
  const inputs = files.map((file) => ({ file, by: "slice" as const }));
  const job = await skein.map(readFile, inputs, scratch("w2"));
  const bytes = files.map((file) => readFileSync(fileOn(cluster, "w1", file)));
  expect(await job.results()).toEqual(bytes.map((all) => hashOf(all.subarray(1_000, 2_000))));
  expect(files.flatMap(holders)).toEqual(["w1", "w1", "w1"]);
});

test.for(["a wrong chunk", "half a chunk", "nothing after 99 %"] as const)(
  "a task gets the right bytes from a peer that once sends %s",
  async (kind) => {
    const file = await scratchOn("w3");
    wire.fault = { kind, after: file.size * (kind === "nothing after 99 %" ? 0.99 : 0.5) };
    expect(await skein.run(readFile, { file }, scratch("w1"))).toBe(file.hash);
    expect(wire.fault).toBeUndefined();
  },
);

test("copies are made again after the blobs of a running worker are deleted", async () => {
  const file = await skein.run(makeFile, mib, on("w2"));
  rmSync(join(cluster.workerDir("w2"), "blobs"), { recursive: true, maxRetries: 5 });
  await until(() => holders(file).length >= 2);
  expect(holders(await skein.run(makeFile, mib, on("w2")))).toContain("w2");
});

test("a drained worker leaves only when its last copy of a blob is elsewhere", async () => {
  const file = await scratchOn("w3");
  await skein.client.drainWorker("w3", { exit: true, deadlineMs: 3_600_000 });
  await until(() => hasEnded(cluster.worker("w3")));
  expect(intactOn(cluster, ["w1", "w2"], file)).not.toEqual([]);
});

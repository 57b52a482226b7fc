// Programs that put, keep and save files, on each kind of cluster.

import { randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { connect, StoredFile, type PutProgress, type Skein } from "skein";
import { startTestCluster } from "skein/testing";
import { expect, test } from "vitest";
import { folderWith } from "../../../src/files/folder.fixture.ts";
import { ProcessCluster, until } from "../process-cluster.ts";
import { align, merge } from "./genome-tasks.ts";

async function runPipeline(skein: Skein): Promise<void> {
  const bases = "GATTACA".repeat(20_000);
  const at = await folderWith({ "genome.fa": bases, "1.fq": "lane 1", "2.fq": "lane 2" });
  const lanes = [at("1.fq"), at("2.fq")];

  const genome = await skein.put({ path: at("genome.fa") });
  const job = await skein.map(
    align,
    lanes.map(async (path) => ({ genome, reads: await skein.put({ path }) })),
  );
  const merged = await skein.submit(merge, { parts: job.outputs });
  for (const { bam } of await job.results()) await bam.save(at(`out/${bam.name}`));

  expect(await merged.result()).toEqual(["lane 1", "lane 2"]);
  for (const n of [1, 2])
    expect(await readFile(at(`out/${n}.fq.bam`), "utf8")).toBe(`${bases}lane ${n}`);
}

test("files pass through a pipeline on the cluster that connect() starts", async () => {
  await using skein = await connect({ url: "", temporary: true });
  await runPipeline(skein);
});

test("files pass through a pipeline on a test cluster", async () => {
  await using cluster = await startTestCluster({ workers: 2, cpus: 1 });
  await runPipeline(cluster.skein);
});

test("a kept value comes back with its types and files, whatever its size", async () => {
  await using cluster = await startTestCluster();
  const { skein } = cluster;
  expect(await skein.kept("model")).toBeUndefined();
  for (const length of [1, 5_000, 50_000]) {
    const value = {
      file: await skein.put(`${length}`),
      sums: new Map([[1n, new Int32Array(length).fill(7)]]),
    };
    await skein.keep("model", value, { for: "90d" });
    const back = await skein.kept<typeof value>("model");
    expect(back).toEqual(value);
    expect(back?.file).toBeInstanceOf(StoredFile);
    expect(await back?.file.text()).toBe(`${length}`);
    expect(await skein.client.nameInfo("model")).toMatchObject({
      files: 1,
      until: expect.any(String),
    });
  }
  await skein.keep("model", null);
  expect(await skein.kept("model")).toBeNull();
  await expect(skein.keep("cafe", 1)).rejects.toThrow("job id prefix");
  await expect(skein.keep("model", 1, { for: 0 })).rejects.toThrow("longer than 0 s");
  await expect(skein.keep("model", { page: Promise.resolve() })).rejects.toThrow("at .page");
});

test("a put outlasts its worker, and a put and a download outlast the leader", async () => {
  await using cluster = await ProcessCluster.start({
    masters: 2,
    workers: 1,
    machines: true,
    retryMs: 200_000,
  });
  await using skein = await cluster.connect();
  await until(async () => (await skein.client.blobs()).workers.length === 1);
  // The sockets' buffers hold much less than half of this.
  const bytes = randomBytes(40 * 2 ** 20);
  const putWhile = async (kill: () => unknown) => {
    let tries = 0;
    const onProgress = ({ step, bytes: sent }: PutProgress) => {
      if (step === "sending" && sent === bytes.length / 2 && ++tries === 1) kill();
    };
    const file = await skein.put(bytes, { onProgress });
    expect(tries).toBeGreaterThan(1);
    return file;
  };
  const first = await putWhile(() => cluster.worker("w1").kill("SIGKILL"));
  await skein.keep("first", first);
  await cluster.killWorker("w1");
  cluster.startWorker("w1");
  await cluster.workersActive(1);

  const reader = first.slice()[Symbol.asyncIterator]();
  const chunks = [(await reader.next()).value ?? new Uint8Array()];
  const original = Buffer.from(bytes);
  bytes.reverse();
  const leader = await cluster.leader();
  const second = await putWhile(() => leader.child.kill("SIGKILL"));
  for await (const chunk of reader) chunks.push(chunk);
  expect(original.equals(Buffer.concat(chunks))).toBe(true);
  expect(bytes.equals(await second.bytes())).toBe(true);
});

// Runs examples/data/share.sh while a worker is killed. SEED=n chooses another worker and moment.

import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { Random } from "../../simulator/random.ts";
import { ProcessCluster, until } from "../process-cluster.ts";

const script = fileURLToPath(new URL("../../../examples/data/share.sh", import.meta.url));
const seed = process.env["SEED"] ?? "1";
let cluster: ProcessCluster;

beforeAll(async () => {
  // The limit stretches a run to more than a second, so that the kill falls into a transfer.
  const workerArgs = ["--data-rate", "8MB"];
  cluster = await ProcessCluster.start({ workers: 3, machines: true, workerArgs });
  await using skein = await cluster.connect();
  await until(async () => (await skein.client.blobs()).workers.length === 3);
});
afterAll(() => cluster[Symbol.asyncDispose]());

async function share() {
  const file = join(cluster.dir, "my talk.mp4");
  await writeFile(file, randomBytes(4_000_000));
  const env = { PATH: process.env["PATH"], SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
  const child = spawn("sh", [script, file], { env });
  onTestFinished(() => void child.kill());
  const closed = once(child, "close");
  let said = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (said += text));
  const succeeds = async () => {
    await closed;
    expect(said).toContain("The download is the same file.");
    expect(child.exitCode).toBe(0);
  };
  return { child, said: () => said, succeeds };
}

test(`the file is shared although a worker is killed at any moment (seed ${seed})`, async () => {
  const random = new Random(`share/${seed}`);
  const { child, succeeds } = await share();
  child.stdin.end();
  await sleep(random.between(0, 1_200));
  await cluster.killWorker(`w${random.between(1, 3)}`);
  await succeeds();
});

test("the file is still there after its first worker was killed", async () => {
  const { child, said, succeeds } = await share();
  await until(() => said().includes("press Enter") || child.exitCode !== null);
  expect(said()).toMatch(/\["w\d","w\d"\]/);
  await cluster.killWorker(/"(w\d)"/.exec(said())?.[1] ?? "");
  child.stdin.end("\n");
  await succeeds();
});

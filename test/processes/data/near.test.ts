import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Skein } from "skein";
import { afterAll, beforeAll, expect, test } from "vitest";
import { cli, ProcessCluster, until } from "../process-cluster.ts";
import { consume, linger, produce } from "./near-tasks.ts";

let cluster: ProcessCluster;
let skein: Skein;
const on = (name: string) => ({ needs: { labels: { required: { name } } } });

beforeAll(async () => {
  cluster = await ProcessCluster.start({ workers: 0, cpus: 1, machines: true });
  skein = await cluster.connect();
  for (const id of ["a", "b"]) cluster.startWorker(id, ["--label", `name=${id}`]);
  await until(async () => (await skein.client.blobs()).workers.length === 2);
}, 120_000);

afterAll(async () => {
  await skein?.[Symbol.asyncDispose]();
  await cluster?.[Symbol.asyncDispose]();
});

test.each(["a", "b"])(
  "the next task runs on %s if the only copy of its input is there (N1)",
  async (id) => {
    const made = await skein.submit(produce, id, { ...on(id), scratch: true });
    expect(await skein.run(consume, made.output)).toBe(`${id} to ${id}`);
  },
);

test("an attempt that waits behind a long task moves to a worker that becomes idle (N2)", async () => {
  const [first, second] = [join(cluster.dir, "first"), join(cluster.dir, "second")];
  await skein.submit(linger, { gate: first, text: "" }, on("b"));
  const text = "x".repeat(100_000);
  const job = await skein.map(
    linger,
    [second, first].map((gate) => ({ gate, text })),
  );
  const stateOf = async (task: number) => (await skein.client.task(job.id, task)).state;
  await until(async () => (await stateOf(0)) === "running" && (await stateOf(1)) === "assigned");
  writeFileSync(first, "");
  await until(async () => (await stateOf(1)) === "succeeded");
  writeFileSync(second, "");
  expect(await job.results()).toEqual(["a", "b"]);
});

test("a freed job stays in the archive, and whoever needs its result is told that it was freed", async () => {
  const made = await skein.submit(produce, "freed");
  await until(async () => (await skein.client.job(made.id)).state === "succeeded");
  expect(await skein.client.freeResults(made.id)).toMatchObject({ payloads: 1 });
  expect((await skein.client.task(made.id, 0)).state).toBe("succeeded");
  // Workers delete their copies a moment later.
  await expect
    .poll(() => skein.job(made.id).results().catch(String), { timeout: 60_000 })
    .toMatch(/It was freed/);
  await expect(skein.run(consume, made.output)).rejects.toThrow(
    `${made.id}/0 has no result: its stored result was freed`,
  );
  const env = { ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
  const run = (...args: string[]) => promisify(execFile)(process.execPath, [cli, ...args], { env });
  await expect(run("results", made.id)).rejects.toThrow("1 result whose data was freed or lost");
  expect((await run("events", "--job", made.id)).stdout).toContain("were freed");
});

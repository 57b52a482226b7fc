import { afterAll, beforeAll, expect, test } from "vitest";
import { defineCommand, type Skein } from "skein";
import { ProcessCluster } from "./process-cluster.ts";
import { fragile, gather, parent } from "./sharing-tasks.ts";

let cluster: ProcessCluster;
let skein: Skein;

beforeAll(async () => {
  cluster = await ProcessCluster.start({ workers: 1, cpus: 1 });
  skein = await cluster.connect();
});

afterAll(async () => {
  await skein.close();
  await cluster[Symbol.asyncDispose]();
});

test("200 attempts run at once in one process on one cpu, each with its own log", async () => {
  const job = await skein.map(gather, Array<number>(200).fill(200));
  expect(new Set(await job.results()).size).toBe(1);
  expect((await skein.client.job(job.id)).perSlot).toBe(200);
  let log = "";
  for await (const { bytes } of job.logs(77)) log += Buffer.from(bytes).toString();
  expect(log).toBe("task 77\n");
});

test("an attempt that crashes its process fails alone, although its neighbours have no retry", async () => {
  const job = await skein.map(fragile, [false, false, true, false]);
  const ends: string[] = [];
  for await (const outcome of job.outcomes()) {
    ends[outcome.task] = outcome.state === "succeeded" ? "ok" : outcome.error.message;
  }
  expect(ends).toEqual(["ok", "ok", expect.stringContaining("exited with code 3"), "ok"]);
});

test("parents that share a slot have their own files, checkpoints and children, also with large values", async () => {
  const texts = ["a", "bb", "c".repeat(300_000)];
  const results = await (await skein.map(parent, texts)).results();
  expect(results).toMatchObject(
    texts.map(({ length }) => ({ length, isSaved: true, isOwn: true })),
  );
  expect(await Promise.all(results.map(({ file }) => file.text()))).toEqual(texts);
});

test("a command with perSlot is refused", async () => {
  const command = defineCommand({ name: "true", argv: ["true"], perSlot: 2 });
  await expect(skein.submit(command, null)).rejects.toThrow("A command cannot have perSlot");
});

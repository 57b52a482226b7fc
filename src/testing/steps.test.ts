import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createProducer } from "../producer/index.ts";
import type { Skein } from "../sdk/index.ts";
import { startTestCluster, type TestCluster } from "./cluster.ts";
import { order } from "./steps.fixture.ts";

let cluster: TestCluster;
let skein: Skein;
beforeAll(async () => {
  const app = fileURLToPath(new URL("steps.fixture.ts", import.meta.url));
  cluster = await startTestCluster({ cpus: 2, app });
  skein = cluster.skein;
});
afterAll(() => cluster[Symbol.asyncDispose]());

test.each(["bundled", "named"])(
  "a %s flow waits without a process, and repeats no step",
  async (how) => {
    const id =
      how === "named"
        ? (await createProducer({ skein }).enqueue("order")).jobId
        : (await skein.submit(order, null)).id;
    const waitsOf = async () => (await skein.client.job(id)).suspended?.waits;
    await expect.poll(waitsOf).toMatchObject([{ name: "paid" }]);
    expect(await skein.client.sendEvent(id, "paid", { value: 21 })).toEqual({
      outcome: "accepted",
    });
    expect(await skein.job(id).results()).toEqual([
      {
        reserved: [1, 100_000, "label"],
        doubled: 42,
        all: [2, 4],
        failed: expect.stringContaining("RangeError: negative"),
        missed: null,
      },
    ]);
    expect(await skein.client.sendEvent(id, "never")).toEqual({ outcome: "late" });
    const { items } = await skein.client.steps(id);
    expect(items.map(({ kind, state }) => `${kind} ${state}`).join()).toBe(
      "step done,event done,child done,child done,child failed,event timed_out",
    );
    expect((await skein.client.job(id)).children).toBe(3);
  },
);

test("neither a replay nor a retry runs the tasks of an invokeAllSettled again", async () => {
  const { jobId } = await createProducer({ skein }).enqueue("tolerant");
  const waitsOf = async () => (await skein.client.job(jobId)).suspended?.waits;
  await expect.poll(waitsOf, { timeout: 20_000 }).toMatchObject([{ name: "checked" }]);
  await skein.client.cancelJob(jobId);
  const retry = await skein.job(jobId).retry({ force: true });
  await skein.client.sendEvent(retry.id, "checked");
  const outcomes = [
    { state: "succeeded", value: 2 },
    { state: "failed", error: { name: "RangeError", message: "negative" } },
    { state: "succeeded", value: 6 },
  ];
  expect(await retry.results()).toEqual([{ outcomes, unstored: "succeeded" }]);
  expect((await skein.client.jobs({ filter: `parent:${retry.id}` })).items).toEqual([]);
});

test("a suspension ends in the wrapper, and what it leaves behind does not retire a shared slot", async () => {
  const { id } = await createProducer({ skein }).enqueue("untidy");
  expect(await createProducer({ skein }).job("untidy", id).result()).toEqual({
    isSameProcess: true,
    seen: ["wrapped untidy 1 true", "threw"],
  });
});

test("an enqueue that the wrapper does not await at a suspension is not lost", async () => {
  await createProducer({ skein })
    .job("napper", (await createProducer({ skein }).enqueue("napper")).id)
    .result();
  expect(await createProducer({ skein }).job("double", "of the wrapper").result()).toBe(8);
});

test("a loop of short sleeps is never replayed", async () => {
  expect(
    await createProducer({ skein })
      .job("poller", (await createProducer({ skein }).enqueue("poller", 20)).id)
      .result(),
  ).toBe(1);
});

// Undos on a real cluster. Effects are counted in a ledger that Skein does not write.

import {
  appendFileSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { createProducer } from "../producer/index.ts";
import type { Skein } from "../sdk/index.ts";
import { startTestCluster, type TestCluster } from "./cluster.ts";
import { agency, tour, trip, type Trip } from "./undos.fixture.ts";

let cluster: TestCluster;
let skein: Skein;
let folder: string;
beforeAll(async () => {
  const app = fileURLToPath(new URL("undos.fixture.ts", import.meta.url));
  cluster = await startTestCluster({ cpus: 2, app });
  skein = cluster.skein;
});
afterAll(() => cluster[Symbol.asyncDispose]());
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "skein-ledger-"));
  appendFileSync(join(folder, "ledger"), "");
});
afterEach(() => rmSync(folder, { recursive: true }));

interface Line {
  readonly effect: string;
  readonly key?: string;
}

function ledger(): Line[] {
  const lines = readFileSync(join(folder, "ledger"), "utf8").split("\n").slice(0, -1);
  return lines.map((line) => JSON.parse(line) as Line);
}

const effects = () => ledger().map(({ effect }) => effect);
const linesOf = (wanted: string) => ledger().filter(({ effect }) => effect === wanted);
const input = (next: Trip["next"], name = "a"): Trip => ({ folder, name, next });

async function enqueued(given: Trip, options = {}): Promise<string> {
  return (await createProducer({ skein }).enqueue("trip", given, options)).jobId;
}

/** Waits until the job's first undo has this state, and returns the undo's id. */
async function undoOf(id: string, state = "succeeded"): Promise<string> {
  const first = async () => (await skein.client.job(id)).undos?.items[0];
  await expect.poll(async () => (await first())?.state).toBe(state);
  return (await first())?.job ?? "";
}

async function untilSuspended(id: string): Promise<void> {
  await expect.poll(async () => (await skein.client.job(id)).suspended?.tasks).toBe(1);
}

test("the undo of a failed task gets its parsed input, its stored values and its keys", async () => {
  const luggage = "x".repeat(3_000_000);
  const { id } = await skein.submit(trip, { ...input("throw"), luggage });
  const undo = await undoOf(id);
  expect(effects()).toEqual(["book A", "release A", "refund A"]);
  expect(linesOf("release A")[0]).toMatchObject({
    key: linesOf("book A")[0]?.key,
    state: "failed",
    error: "no seats",
    luggage: [luggage.length, luggage.length],
  });
  const undoOfTask = { job: id, task: 0 };
  expect(await skein.client.job(undo)).toMatchObject({ task: "trip/undo", undoOf: undoOfTask });
});

test.each([1, 4])(
  "a cancelled job is undone, with the step that finished meanwhile, with perSlot %i",
  async (perSlot) => {
    const working = await enqueued(input("work"), { perSlot });
    const waiting = await enqueued(input("wait", "b"), { perSlot });
    await untilSuspended(waiting);
    await expect.poll(effects).toContain("work A");
    for (const id of [working, waiting]) await skein.client.cancelJob(id);
    for (const id of [working, waiting]) await undoOf(id);
    const same = { state: "cancelled", setup: 1 };
    expect(linesOf("release A")).toMatchObject([{ ...same, work: "finished in the grace period" }]);
    expect(linesOf("release B")).toMatchObject([same]);
  },
);

test("of a cancelled map, only the tasks that had started are undone", async () => {
  const rest = Array.from({ length: 40 }, (_, i) => input("work", `w${i}`));
  // The quick ones make the leader send the others ahead.
  const quick = Array.from({ length: 100 }, () => input("return", "quick"));
  const job = await skein.map(trip, [...quick, ...rest]);
  await expect.poll(() => effects().filter((one) => one.startsWith("work")).length).toBe(2);
  await job.cancel();
  const states = async () =>
    (await skein.client.job(job.id)).undos?.items.map(({ state }) => state);
  await expect.poll(async () => new Set(await states())).toEqual(new Set(["succeeded"]));
  const namesOf = (effect: string) =>
    effects().flatMap((one) => (one.startsWith(effect) ? one.slice(effect.length) : []));
  // A cancel reaches the tasks one by one, so more than two may start, and each of them needs its undo. A quick task
  // is also undone if the cancel was recorded before its success.
  const started = namesOf("start W").toSorted();
  expect(namesOf("release W").toSorted()).toEqual(started);
  expect(namesOf("refund W").toSorted()).toEqual(started);
});

test("the children of a cancelled task are undone before it is", async () => {
  const { id } = await skein.submit(tour, [input("wait"), input("wait", "b")]);
  await expect.poll(() => effects().length).toBe(2);
  await skein.client.cancelJob(id);
  await undoOf(id);
  expect(effects().slice(2, -1).toSorted().join()).toBe("refund A,refund B,release A,release B");
  const [child] = (await skein.client.jobs({ filter: `parent:${id}` })).items;
  expect(ledger().at(-1)).toEqual({ effect: "apologize ", trips: child?.id });
});

test("an undo gets the results that its task never collected, and no cleanup removes them first", async () => {
  const [fares, parties] = [
    createProducer({ skein }).queue("fares"),
    createProducer({ skein }).queue("parties"),
  ];
  await fares.set({ paused: true });
  const { jobId } = await createProducer({ skein }).enqueue("party", input("wait"));
  await untilSuspended(jobId);
  await parties.set({ paused: true });
  await fares.set({ paused: false });
  await expect.poll(() => fares.counts()).toMatchObject({ succeeded: 2, failed: 3 });
  await skein.client.cancelJob(jobId);
  expect(await fares.delete({ state: "succeeded" })).toMatchObject({ done: 0 });
  await parties.set({ paused: false });
  await undoOf(jobId);
  const settled = [
    { state: "failed", error: { name: "Error", message: "declined" } },
    { state: "succeeded", value: 5 },
  ];
  expect(ledger()).toEqual([
    { effect: "repay a", values: { one: 1, list: [2], some: [3, null, 4], settled } },
  ]);
});

test("a job runs again only after its undo has succeeded, from its start and with new keys", async () => {
  writeFileSync(join(folder, "A"), "");
  const id = await enqueued(input("throw"));
  const undo = await undoOf(id, "failed");
  expect(await skein.client.why(id, 0)).toMatchObject({
    change: [{ command: `skein job retry ${undo.slice(0, 8)}` }],
  });
  await expect(skein.client.retryJob(id, { fromStart: true })).rejects.toThrow("did not succeed");
  rmSync(join(folder, "A"));
  await skein.client.retryJob(undo);
  await undoOf(id);
  expect(effects()).toEqual(["book A", "release A", "refund A"]);
  await expect(skein.client.retryJob(id)).rejects.toThrow("was undone");
  await undoOf((await skein.client.retryJob(id, { fromStart: true })).id);
  const keys = (effect: string) => linesOf(effect).map(({ key }) => key);
  expect([new Set(keys("book A")).size, keys("release A")]).toEqual([2, keys("book A")]);
});

test("the retry of a parent restarts its undone child with new keys, and keeps its own steps", async () => {
  writeFileSync(join(folder, "A"), "");
  const job = await skein.submit(agency, input("throw"));
  await job.wait();
  const [child] = (await skein.client.jobs({ filter: `parent:${job.id}` })).items;
  const undo = await undoOf(child?.id ?? "", "failed");
  await expect(skein.client.retryJob(job.id)).rejects.toThrow(
    `the undo of the related job ${child?.id} (trip), job ${undo}, did not`,
  );
  renameSync(join(folder, "A"), join(folder, "seats"));
  await skein.job((await skein.client.retryJob(undo)).id).wait();
  await skein.job((await skein.client.retryJob(job.id)).id).results();
  expect(effects()).toEqual(["quote a", "book A", "release A", "refund A", "book A"]);
  expect(new Set(linesOf("book A").map(({ key }) => key)).size).toBe(2);
});

test("a deletion runs no undo, and takes earlier undos along", async () => {
  const job = await skein.map(trip, [input("throw"), input("wait", "b")]);
  const undo = await undoOf(job.id);
  await untilSuspended(job.id);
  expect(await skein.client.deleteJob(job.id)).toMatchObject({ jobs: 2 });
  await expect(skein.client.job(undo)).rejects.toMatchObject({ code: "not_found" });
  expect((await skein.client.jobs({ filter: `undoOf:${job.id}` })).total).toBe(0);
});

// A message that a task publishes reaches each subscriber once, however often the task repeats (C15, I24).

import { afterAll, beforeAll, expect, test } from "vitest";
import { z } from "zod";
import { createProducer, type NamedJob, type Producer } from "../../src/producer/index.ts";
import { defineTask, defineTopic, type TaskContext } from "../../src/sdk/index.ts";
import { runTask } from "../../src/testing/index.ts";
import { startHosted } from "./hosted.ts";

/** `run` counts from 1, across attempts. */
type Program = (ctx: TaskContext, run: number) => Promise<unknown>;

let program: Program;
let runs = 0;
let jobs: Producer;
let cluster: Awaited<ReturnType<typeof startHosted>>;
let seen: string[] = [];

const said = defineTopic({ name: "said", input: z.string().trim() });
const subscribers = ["a", "b"].map((name) =>
  defineTask({ name, subscribe: said, run: (text) => void seen.push(`${name} ${text}`) }),
);
const strict = defineTask({
  name: "strict",
  subscribe: said,
  input: z.string().max(10),
  run: (text, ctx) => [text, ctx.id],
});
const scored = defineTopic<{ n: number; model?: string }>({ name: "scored" });
const bulk = defineTask({
  name: "bulk",
  subscribe: scored,
  batch: { size: 3, wait: "1h", key: { from: "model" as never } },
  run: (inputs, ctx) => inputs.map(({ n }) => `${n} of ${inputs.length} for ${ctx.tenant}`),
});
const single = defineTask({ name: "single", subscribe: scored, run: (_, ctx) => ctx.tenant ?? "" });
const parent = defineTask({
  name: "parent",
  retry: { attempts: 3, backoff: 0 },
  run: (_: null, ctx) => program(ctx, ++runs),
});

beforeAll(async () => {
  cluster = await startHosted([parent, strict, bulk, single, ...subscribers]);
  jobs = cluster.worker.jobs as Producer;
});
afterAll(() => cluster[Symbol.asyncDispose]());

/** Returns what the subscribers have seen, once all jobs have ended. */
async function seenAfter(
  given: Program,
  meanwhile?: (job: NamedJob) => Promise<unknown>,
): Promise<string[]> {
  [program, runs, seen] = [given, 0, []];
  const job = jobs.job("parent", (await jobs.enqueue("parent", null)).id);
  await meanwhile?.(job);
  await job.result();
  await expect.poll(() => jobs.subscriptions()).toMatchObject(Array(5).fill({ unfinished: 0 }));
  return seen.toSorted();
}

const retried: Program = async (_, run) => {
  const { publish } = createProducer();
  await Promise.all([publish(said, " x "), publish(said, " x "), publish(said, "y", { id: "1" })]);
  if (run < 3) throw new Error("planned");
};

test("a retried task publishes each message once, and equal ones as often as one try does", async () => {
  const seenByAll = await seenAfter(async (_, run) => {
    await Promise.all([jobs.publish(said, " x "), jobs.publish(said, " x ")]);
    if (run < 3) throw new Error("planned");
  });
  expect(seenByAll).toEqual(["a x", "a x", "b x", "b x"]);
});

test("a workflow publishes once between its steps and in a retried step, across a suspension", async () => {
  let tries = 0;
  const wake = async (job: NamedJob) => {
    await expect.poll(async () => (await job.view()).phase).toBe("suspended");
    await job.send("go");
  };
  const seenByAll = await seenAfter(async (ctx) => {
    await jobs.publish(said, "before");
    await ctx.step("announce", async () => {
      await jobs.publish(said, "inside");
      if (++tries === 1) throw new Error("planned");
    });
    await ctx.waitFor("go", { timeout: "1d" });
    await jobs.publish(said, "after");
  }, wake);
  expect(runs).toBeGreaterThan(1);
  expect(seenByAll).toEqual(
    ["a", "b"].flatMap((to) => ["after", "before", "inside"].map((text) => `${to} ${text}`)),
  );
});

test("a task that cancels one subscriber's job does not publish again in its retry", async () => {
  const seenByAll = await seenAfter(async (_, run) => {
    await jobs.enqueue("strict", "other", { id: `other-${run}`, delay: "1h" });
    await jobs.job("strict", `other-${run}`).cancel();
    const { id } = await jobs.publish(said, "z", { delay: "1h" });
    await jobs.job("a", `topic/said/${id}`).cancel();
    if (run === 1) throw new Error("planned");
    for (const task of ["b", "strict"])
      await jobs.job(task, `topic/said/${id}`).change({ at: new Date() });
  });
  expect(seenByAll).toEqual(["b z"]);
});

test("a subscriber whose own schema rejects a message fails alone", async () => {
  const text = "longer than ten";
  const seenByAll = await seenAfter(async () => {
    await jobs.publish(said, text, { id: "long" });
    await jobs.publish(said, " short", { id: "short" });
  });
  expect(seenByAll).toEqual([`a ${text}`, "a short", `b ${text}`, "b short"]);
  await expect(jobs.job("strict", "topic/said/long").result()).rejects.toThrow("BadInput");
  const id = "topic/said/short";
  expect(await jobs.job("strict", id).result()).toEqual([" short", id]);
});

test("a batch task gets messages together, and they inherit the publishing task's tenant", async () => {
  program = async () => {
    for (const n of [1, 2, 3]) await jobs.publish(scored, { n, model: "a" }, { id: `${n}` });
    await jobs.publish(scored, { n: 4 }, { id: "4", tenant: null });
  };
  await jobs.job("parent", (await jobs.enqueue("parent", null, { tenant: "acme" })).id).result();
  const resultOf = (task: string, n: number) => jobs.job(task, `topic/scored/${n}`).result();
  expect(await resultOf("bulk", 2)).toBe("2 of 3 for acme");
  await expect(resultOf("bulk", 4)).rejects.toThrow('takes its batch key from the field "model"');
  expect([await resultOf("single", 1), await resultOf("single", 4)]).toEqual(["acme", ""]);
});

test("unsubscribe tells a missing subscription from one that a worker declares", async () => {
  expect(await jobs.unsubscribe("said", "parent")).toBe(false);
  await expect(jobs.unsubscribe("said", "a")).rejects.toMatchObject({ code: "conflict" });
});

test("runTask lists each message once", async () => {
  [program, runs] = [retried, 0];
  const { published, enqueued } = await runTask(parent, null);
  expect(published).toMatchObject([
    { topic: "said", input: " x " },
    { topic: "said", input: " x " },
    { topic: "said", input: "y", id: "1" },
  ]);
  expect(enqueued).toEqual([]);
});

test("an enqueue of a topic points to publish", async () => {
  const enqueue = async () => jobs.enqueue(said as never, "x");
  await expect(enqueue()).rejects.toMatchObject({ hint: expect.stringContaining("publish()") });
});

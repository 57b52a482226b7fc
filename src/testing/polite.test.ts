import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { loadTasks, type Task } from "../sdk/index.ts";
import { startTestCluster, type TestCluster } from "./cluster.ts";

let cluster: TestCluster;
let dir: string;
let call: Task<unknown, unknown>;
let beside: Task<boolean, unknown>;
let slow: Task<unknown, unknown>;
let parent: Task<unknown, unknown>;

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), "skein-polite-"));
  cluster = await startTestCluster({ cpus: 1 });
  const file = join(dir, "calls.mjs");
  await writeFile(
    file,
    `import { defineTask } from "skein";
     export const call = defineTask({ name: "call", run: ({ told = [], fails = false }, ctx) => {
       const header = told[ctx.attempt - 1];
       if (header !== undefined) throw ctx.retryAfter(header, { pauseKey: true });
       const fields = { status: 502, isLast: ctx.isLastAttempt, response: { secret: "x" } };
       if (fails) throw Object.assign(new Error("bad gateway"), fields);
       return ctx.attempt;
     } });
     export const slow = defineTask({ name: "slow", run: (_, ctx) => {
       ctx.progress(40, "page 2 of 5");
       return new Promise((_, reject) => ctx.signal.addEventListener("abort", reject));
     } });
     export const beside = defineTask({ name: "beside", run: (fails, ctx) => Promise.all([
       ctx.step("sibling", () => fails ? Promise.reject(new Error("500")) : new Promise((done) => ctx.signal.addEventListener("abort", done))),
       ctx.step("call", async () => {
         await new Promise((done) => setTimeout(done, 20));
         throw ctx.retryAfter("1h", { pauseKey: true });
       }),
     ]) });
     export const parent = defineTask({ name: "parent", run: async (_, ctx) => {
       return (await ctx.skein.submit(call, {})).id;
     } });`,
  );
  const tasks = await loadTasks(file);
  call = tasks.get("call") as typeof call;
  slow = tasks.get("slow") as typeof slow;
  beside = tasks.get("beside") as typeof beside;
  parent = tasks.get("parent") as typeof parent;
});
afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
  await rm(dir, { recursive: true, force: true });
});

test.each([1, 10])(
  "a task that is told to retry later uses no attempt, knows its last one, and keeps its error's fields (perSlot %i)",
  async (perSlot) => {
    const options = { perSlot, retry: { attempts: 2, backoff: 10 } };
    const job = await cluster.skein.submit(call, { told: ["0.01", null], fails: true }, options);
    await expect(job.result()).rejects.toMatchObject({
      cause: { message: "bad gateway", fields: { status: 502, isLast: true } },
    });
    const { attempts, error } = await cluster.skein.client.task(job.id, 0);
    expect(attempts.slice(0, 3)).toMatchObject([
      { reason: "retry_later", charged: false, error: { message: "retry in 10 ms" } },
      {
        reason: "retry_later",
        charged: false,
        error: { message: "retry after the usual backoff" },
      },
      { reason: "error", charged: true, error: { fields: { isLast: false } } },
    ]);
    expect(JSON.stringify(error)).not.toContain("secret");
  },
);

test("a task that gets a 429 holds back the other jobs of its key, and only those", async () => {
  const { skein } = cluster;
  const options = { concurrency: { key: "stripe", limit: 5 } };
  const told = await skein.submit(call, { told: ["3600"] }, options);
  await expect.poll(async () => (await skein.client.task(told.id, 0)).state).toBe("backoff");
  const held = await skein.submit(call, {}, options);
  expect(await skein.run(call, {})).toBe(1);
  expect((await skein.client.why(held.id, 0)).verdict).toMatch(
    new RegExp(`^Key "stripe" is paused until .* job ${told.id.slice(0, 8)} asked to be retried`),
  );
  await Promise.all([told.cancel(), held.cancel()]);
});

test("a child inherits its parent's tenant, and a filter finds both", async () => {
  const child = await cluster.skein.run(parent, null, { tenant: "acme inc" });
  const { items } = await cluster.skein.client.jobs({ filter: 'tenant:"acme inc"' });
  expect(items).toMatchObject([{ id: child, tenant: "acme inc" }, { task: "parent" }]);
});

test("another program follows a job's progress, and an operator gives the job its result", async () => {
  const { skein } = cluster;
  const job = await skein.submit(slow, null);
  const seen = [];
  for await (const { percent, message, state } of skein.job(job.id).progress({ every: 20 })) {
    seen.push([state, percent, message]);
    if (percent === 40) await skein.client.markTask(job.id, 0, { state: "succeeded", result: [7] });
  }
  expect(seen.slice(-2)).toEqual([
    ["running", 40, "page 2 of 5"],
    ["succeeded", undefined, undefined],
  ]);
  expect(await job.result()).toEqual([7]);
  await expect(skein.client.markTask(job.id, 0, { state: "failed" })).rejects.toMatchObject({
    code: "conflict",
  });
});

test("a job that never ran is marked as failed with a reason, and a result that is too large changes nothing", async () => {
  const { client } = cluster.skein;
  const job = await cluster.skein.submit(call, {}, { delay: "1h" });
  const large = client.markTask(job.id, 0, { state: "succeeded", result: "x".repeat(20_000) });
  await expect(large).rejects.toMatchObject({ code: "too_large" });
  await client.markTask(job.id, 0, { state: "failed", reason: "the account is closed" });
  await expect(job.result()).rejects.toThrow("the account is closed");
});

test.each([
  ["fails", true],
  ["runs", false],
])("a step pauses its key although a parallel step %s", async (key, fails) => {
  const options = { concurrency: { key, limit: 5 }, retry: { attempts: 3, backoff: "1h" } };
  const job = await cluster.skein.submit(beside, fails, options);
  const startsLater = async () => {
    const next = await cluster.skein.submit(call, {}, options);
    const { verdict } = await cluster.skein.client.why(next.id, 0);
    await next.cancel();
    return verdict;
  };
  await expect.poll(startsLater, { timeout: 10_000, interval: 200 }).toMatch(/paused/);
  await job.cancel();
});

// Two versions of one app run side by side in hosted workers.

import { afterAll, beforeAll, expect, test } from "vitest";
import type { TaskContext } from "../../../src/sdk/index.ts";
import { defineTask } from "../../../src/worker/hosted/index.ts";
import { Stage, watched } from "./stage.ts";

let stage: Stage;
beforeAll(async () => void (stage = await Stage.start()));
afterAll(() => stage[Symbol.asyncDispose]());

/** Leaves a job that has failed after its first step on the new worker. Only the old worker is still running. */
async function failedOnNew(oldVersion?: string, newVersion?: string) {
  const access = await stage.newApp();
  const name = `order-${access.app}`;
  const old = watched({ ...access, version: oldVersion });
  old.worker.setConcurrency({ task: name }, 0);
  const run = (_: unknown, ctx: TaskContext) => ctx.step("charge", () => 1).then(() => "old");
  await old.worker.handle(defineTask({ name, run })).start();
  const order = defineTask({
    name,
    retry: { attempts: 1 },
    run: async (_: unknown, ctx) => {
      await ctx.step("charge", () => 1);
      throw new Error("bad deploy");
    },
  });
  const { worker } = watched({ ...access, version: newVersion });
  await worker.handle(order).start();
  await old.jobs.enqueue(name, null, { id: "1" });
  const job = old.jobs.job(name, "1");
  await expect(job.result()).rejects.toThrow("bad deploy");
  await worker.close();
  old.worker.setConcurrency({ task: name }, 1);
  return { app: access.app, job, problems: old.seen.problem };
}

test("a retry that inherits steps waits for their version, and then falls back with a warning", async () => {
  const { app, job, problems } = await failedOnNew("v1", "v2");
  await job.retry();
  const { verdict } = await stage.admin.why((await job.view()).id, 0);
  expect(verdict).toContain("runs the older version v1, and the job has steps from version v2");
  // This ends the wait, because a version that is removed is not expected back.
  await stage.admin.removeApp(app);
  expect(await job.result()).toBe("old");
  expect(problems).toMatchObject([{ message: expect.stringContaining("on an older version") }]);
});

test("workers without a version hold nothing back, although their tasks differ", async () => {
  const { job, problems } = await failedOnNew();
  await job.retry();
  expect([await job.result(), problems]).toEqual(["old", []]);
});

test("a worker that is not started enqueues a new task, whose jobs wait for the deploy", async () => {
  const access = await stage.newApp();
  const name = `fax-${access.app}`;
  const fax = defineTask({ name, queue: "phone", run: () => "sent" });
  const old = watched({ ...access, version: "v1" });
  await old.worker.handle(defineTask({ name: `mail-${access.app}`, run: () => {} })).start();
  const { worker, jobs } = watched({ ...access, version: "v2" });
  worker.handle(fax);
  const { jobId } = await jobs.enqueue(name, null, { id: "1" });
  expect((await stage.admin.why(jobId, 0)).verdict).toContain("to deploy a worker with this task");
  await expect(jobs.enqueue(`${name}x`)).rejects.toThrow(`Did you mean "${name}"`);
  // Each call declares the task again if the cluster has forgotten it.
  await stage.admin.removeApp(access.app);
  await jobs.enqueueMany([{ task: name, input: null, id: "2" }]);
  await stage.admin.removeApp(access.app);
  await jobs.schedule(name, { every: "1d" }, name);
  await watched({ ...access, version: "v2" })
    .worker.handle(fax)
    .start();
  for (const job of [jobs.job(name, "1"), jobs.job(name, "2")]) {
    expect(await job.result()).toBe("sent");
    expect(await job.view()).toMatchObject({ queue: "phone", attempts: 1 });
  }
});

test.each(["app", "admin"])(
  "with the token of an %s, children wait for the first worker of their task, and say so",
  async (role) => {
    const access = { ...(await stage.newApp()), ...(role === "admin" && { token: stage.token }) };
    const name = `convert-${access.app}`;
    const convert = defineTask({ name, queue: "heavy", run: (n: number) => 2 * n });
    const train = defineTask({ name: `train-${access.app}`, needs: { gpu: 1 }, run: () => {} });
    const upload = defineTask({
      name: `upload-${access.app}`,
      run: async (_: null, ctx) => {
        await ctx.step("train", async () => {
          await ctx.skein.submit(train, undefined, { detached: true });
        });
        return Promise.all([ctx.invoke("one", convert, 1), ctx.invokeAll("all", convert, [2, 3])]);
      },
    });
    const { worker, jobs } = watched(access);
    await worker.handle(upload).start();
    const { id, jobId } = await jobs.enqueue(upload.name, null);
    const queues = async () =>
      (await stage.admin.jobs({ filter: `task:${name}` })).items.map(({ queue }) => queue);
    await expect.poll(queues).toEqual(["heavy", "heavy"]);
    await expect
      .poll(async () => JSON.stringify(await stage.admin.why(jobId, 0)), { timeout: 20_000 })
      .toContain(`runs ${name}, which no worker offers`);
    await watched(access).worker.handle(convert).start();
    expect(await jobs.job(upload.name, id).result()).toEqual([2, [4, 6]]);
  },
);

test("a refused declaration fails only the jobs of unknown tasks, and says why", async () => {
  const access = await stage.newApp();
  const known = defineTask({ name: `known-${access.app}`, run: () => {} });
  await watched(access).worker.handle(known).start();
  const { worker, jobs } = watched({ ...access, app: "other" });
  worker.handle(known).handle(defineTask({ name: "new", run: () => {} }));
  expect(await Promise.allSettled([jobs.enqueue(known.name), jobs.enqueue("new")])).toMatchObject([
    { value: { created: true } },
    { reason: { code: "unknown_task", message: expect.stringContaining("not for other") } },
  ]);
});

test("a task that is handled but never enqueued stays free for another app, even if an input names it", async () => {
  const [shop, bank] = [await stage.newApp(), await stage.newApp()];
  const order = defineTask({ name: `order-${shop.app}`, run: () => {} });
  const pay = defineTask({ name: `pay-${bank.app}`, run: () => {} });
  const { worker, jobs } = watched(shop);
  worker.handle(order).handle(pay);
  const input = { task: pay.name };
  await jobs.enqueue(order.name, input);
  await jobs.enqueueMany([{ task: order.name, input }]);
  await expect(watched(bank).worker.handle(pay).start()).resolves.toBeUndefined();
});

test("with a producer's token, known tasks are still enqueued", async () => {
  const access = await stage.newApp();
  const known = defineTask({ name: `known-${access.app}`, run: () => {} });
  const fresh = defineTask({ name: `new-${access.app}`, run: () => {} });
  await watched(access).worker.handle(known).start();
  const { token } = await stage.admin.createToken({ name: "web", role: "producer" });
  const { worker, jobs } = watched({ ...access, token });
  worker.handle(known).handle(fresh);
  const enqueued = [jobs.enqueue(known.name), jobs.enqueue(fresh.name)];
  expect(await Promise.allSettled(enqueued)).toMatchObject([
    { value: { created: true } },
    { reason: { code: "unknown_task", message: expect.stringContaining("producer") } },
  ]);
});

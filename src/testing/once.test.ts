// Steps with `once` on a real cluster: at the run timeout (T7), and as an undo sees them after a deploy (Q30).

import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { createProducer } from "../producer/index.ts";
import { defineTask, type TaskContext } from "../sdk/index.ts";
import { createWorker } from "../worker/hosted/index.ts";
import { startTestCluster, type TestCluster } from "./cluster.ts";
import { alone, transferTask } from "./once.fixture.ts";
import { runTask } from "./run-task.ts";

let cluster: TestCluster;
beforeAll(async () => {
  const app = fileURLToPath(new URL("once.fixture.ts", import.meta.url));
  cluster = await startTestCluster({ cpus: 4, app });
});
afterAll(() => cluster[Symbol.asyncDispose]());

async function enqueue(task: string, input: string | null) {
  const id = input ?? "1";
  const jobs = createProducer({ url: cluster.url, token: cluster.token, callTimeout: "30s" });
  await jobs.enqueue(task, input, { id });
  return jobs.job(task, id);
}

const workerOf = (app: string, version?: string) =>
  createWorker({ app, version, url: cluster.url, token: cluster.token });

describe.concurrent("at the run timeout", () => {
  let hosted: ReturnType<typeof workerOf>;
  beforeAll(async () => {
    hosted = workerOf("bank");
    await hosted.handle(transferTask("hosted")).start();
  });
  afterAll(() => hosted.close());

  test.each(["alone", "shared", "hosted", "runTask"])(
    "a `once` step finishes with its nested step, and then the attempt times out: %s",
    async (where) => {
      const results = (["returns", "continues"] as const).map(async (then) =>
        where === "runTask"
          ? (await runTask(alone, then)).result
          : (await enqueue(where, then)).result(),
      );
      for (const { wired, next } of (await Promise.all(results)) as {
        wired: number;
        next: number;
      }[])
        expect(next).toBeGreaterThan(wired);
    },
  );

  test("a `once` step that blocks the event loop is still ended", async () => {
    const job = await enqueue("spin", null);
    await expect(job.result()).rejects.toThrow("run timeout");
  });
});

describe("mayHaveRun", () => {
  type Run = (ctx: TaskContext) => Promise<unknown>;
  let apps = 0;

  function payouts() {
    const name = `payout${++apps}`;
    const answers: string[][] = [];
    let worker: ReturnType<typeof workerOf> | undefined;
    onTestFinished(() => worker?.close());
    return {
      async deploy(version: string | undefined, run: Run, { hasUndo = true } = {}) {
        await worker?.close();
        worker = workerOf(name, version);
        const task = defineTask({
          name,
          retry: { attempts: 2, backoff: "1h" },
          run: (_: null, ctx) => run(ctx),
          undo: hasUndo
            ? (_, _ctx, { mayHaveRun }) => answers.push(["wire", "later"].filter(mayHaveRun))
            : undefined,
        });
        await worker.handle(task).start();
      },
      enqueue: () => enqueue(name, null),
      async answer() {
        await expect.poll(() => answers.length).toBe(1);
        return answers.pop();
      },
    };
  }

  const wait: Run = (ctx) => ctx.waitFor("settled", { timeout: "1d" });
  const fail = () => Promise.reject(Object.assign(new Error("refused"), { final: true }));
  const reaches = (job: { view(): Promise<unknown> }, view: object) =>
    expect.poll(() => job.view()).toMatchObject(view);

  test.each<[string, () => unknown]>([
    ["succeeded", () => 1],
    ["failed", fail],
  ])("is true only for the step that %s before a deploy", async (_, wire) => {
    const app = payouts();
    await app.deploy("1", (ctx) =>
      ctx
        .step("wire", wire)
        .catch(String)
        .then(() => wait(ctx)),
    );
    const job = await app.enqueue();
    await reaches(job, { phase: "suspended" });
    await app.deploy("2", wait);
    await job.cancel();
    expect(await app.answer()).toEqual(["wire"]);
  });

  test.each([
    ["1", "2"],
    [undefined, undefined],
  ])("is true for every step if older code may have left no record: %s, %s", async (old, next) => {
    const app = payouts();
    await app.deploy(old, (ctx) => ctx.step("wire", () => Promise.reject(ctx.retryAfter("1h"))));
    const job = await app.enqueue();
    await reaches(job, { retryAt: expect.anything() });
    await app.deploy(next, wait);
    await job.cancel();
    expect(await app.answer()).toEqual(["wire", "later"]);
  });

  test.each([
    ["1", []],
    ["2", ["wire", "later"]],
  ])("depends on the undo's version if a cancel cuts off version 1: %s", async (version, names) => {
    const app = payouts();
    let isRunning = false;
    await app.deploy("1", (ctx) =>
      ctx.step("debit", async () => {
        isRunning = true;
        await once(ctx.signal, "abort");
        ctx.signal.throwIfAborted();
      }),
    );
    const job = await app.enqueue();
    await expect.poll(() => isRunning).toBe(true);
    await createProducer({ skein: cluster.skein }).queue("default").set({ paused: true });
    await job.cancel();
    await app.deploy(version, wait);
    await createProducer({ skein: cluster.skein }).queue("default").set({ paused: false });
    expect(await app.answer()).toEqual(names);
  });

  test("covers a try that a retry has dropped, until an undo has reversed it", async () => {
    const app = payouts();
    await app.deploy("1", (ctx) => ctx.step("wire", fail), { hasUndo: false });
    const job = await app.enqueue();
    await reaches(job, { state: "failed" });
    await app.deploy("2", fail);
    const retry = await job.retry();
    expect(await app.answer()).toContain("wire");
    await cluster.skein.client.retryJob(retry.id, { fromStart: true });
    expect(await app.answer()).toEqual([]);
  });
});

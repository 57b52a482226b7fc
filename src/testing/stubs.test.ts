// `runTask` with stubbed steps, calls to other jobs, and backoffs in virtual time.

import { describe, expect, test } from "vitest";
import { createProducer } from "../producer/index.ts";
import { defineTask, type TaskContext } from "../sdk/index.ts";
import { runTask, type RunTaskOptions } from "./index.ts";

const jobs = createProducer();
const [second, hour] = [1_000, 3_600_000];

function ran<T>(run: (ctx: TaskContext) => Promise<T>, options?: RunTaskOptions, retry = {}) {
  const task = defineTask({ name: "flow", retry, run: (_: null, ctx) => run(ctx) });
  return runTask(task, null, options);
}

function real(): string {
  throw new Error("the real function ran");
}

const codeOf = (call: Promise<unknown>) => call.catch(({ code }) => code);

describe("a stubbed step", () => {
  test("runs once in place of its function, and its own name precedes a pattern", async () => {
    const called: string[] = [];
    const steps = { "page:*": (name: string) => called.push(name), "page:2": () => "own" };
    const { result } = await ran(
      async (ctx) => {
        const pages = [await ctx.step("page:1", real), await ctx.step("page:2", real)];
        await ctx.sleep("night", "1d");
        return [...pages, await ctx.step("other", () => "real")];
      },
      { steps },
    );
    expect([result, called]).toEqual([[1, "own", "real"], ["page:1"]]);
  });

  test("that throws is retried by the step's policy", async () => {
    let tries = 0;
    const charge = () => (++tries < 3 ? Promise.reject(new Error("503")) : "ch_1");
    const retry = { attempts: 3, backoff: "1h" } as const;
    const run = await ran((ctx) => ctx.step("charge", real, { retry }), { steps: { charge } });
    expect([run.result, run.elapsedMs]).toEqual(["ch_1", 2 * hour]);
  });

  test("applies in a child and in an undo", async () => {
    const called: string[] = [];
    const child = defineTask({ name: "child", run: (_: null, ctx) => ctx.step("inner", real) });
    const task = defineTask({
      name: "parent",
      async run(_: null, ctx) {
        await ctx.invoke("child", child, null);
        throw new Error("planned");
      },
      undo: (_, ctx) => ctx.step("refund", real),
    });
    const stub = (name: string) => called.push(name);
    const run = runTask(task, null, { steps: { inner: stub, refund: stub } });
    await expect(run).rejects.toThrow("planned");
    expect(called).toEqual(["inner", "refund"]);
  });

  test.each([
    [{ chrage: () => 1 }, 'no step for the stub "chrage"'],
    [{ "pgae:*": () => 1 }, 'no step for the stub "pgae:*"'],
    [{ charge: "ch_1" as never }, "is not a function"],
  ])("is refused if it is %o", async (steps, text) => {
    const run = ran(
      (ctx) => Promise.all([ctx.step("charge", Number), ctx.step("page:1", Number)]),
      { steps },
    );
    await expect(run).rejects.toThrow(text);
  });
});

describe("calls to other jobs", () => {
  test("are listed in order, and a replay repeats none", async () => {
    const { calls } = await ran(async (ctx) => {
      const job = jobs.job("order", "a/7");
      await job.send("paid", { at: new Date(5) });
      await job.change({ priority: 3 });
      await job.cancel();
      await job.retry({ fromStart: true });
      await job.delete();
      await jobs.schedule("digest", { every: "1h" }, "mail", { to: "ada" }, { tenant: "acme" });
      await jobs.unschedule("old");
      await jobs.queue("mail").set({ paused: true });
      await jobs.where({ tenant: "acme" }).cancel({ dryRun: true });
      await jobs.where({ tenant: "acme" }).cancel();
      await jobs.where({ tenant: "acme" }).retry();
      await jobs.queue("mail").delete({ state: "failed" });
      await ctx.sleep("night", "1d");
    });
    const order = { task: "order", id: "a/7" };
    const ofAcme = expect.stringMatching(/tenant:"?acme/);
    expect(calls).toEqual([
      { call: "send", ...order, name: "paid", value: { at: new Date(5) } },
      { call: "change", ...order, options: { priority: 3 } },
      { call: "cancel", ...order },
      { call: "retry", ...order, options: { fromStart: true } },
      { call: "delete", ...order },
      {
        call: "schedule",
        name: "digest",
        timing: { everyMs: hour },
        task: "mail",
        input: { to: "ada" },
        options: { tenant: "acme" },
      },
      { call: "unschedule", name: "old" },
      { call: "setQueue", name: "mail", settings: { paused: true } },
      { call: "cancelJobs", filter: ofAcme },
      { call: "retryJobs", filter: ofAcme },
      { call: "deleteJobs", filter: expect.stringContaining("failed") },
    ]);
  });

  test("are not listed if they are dry runs", async () => {
    const [acme, dry] = [jobs.where({ tenant: "acme" }), { dryRun: true }];
    const { calls, result } = await ran(async () => {
      await Promise.all([acme.cancel(dry), jobs.erase({ tenant: "acme", ...dry })]);
      return acme.retry(dry);
    });
    expect(calls).toEqual([]);
    expect(result).toEqual({ done: 0, refused: [], restarted: [], undos: [] });
  });

  test("get the responses of a cluster in which the job waits", async () => {
    const { result, enqueued } = await ran(async () => {
      const job = jobs.job("mail", "7");
      await jobs.enqueue("mail", 1, { id: "7", tenant: "acme" });
      const { state, tenant } = await job.view();
      const sent = [
        await job.send("go", 1),
        await job.send("go", 1),
        await codeOf(job.send("go", 2)),
      ];
      const cancelled = [
        (await job.cancel()).state,
        await job.send("stop"),
        await codeOf(job.result()),
      ];
      const { created } = await jobs.enqueue("mail", 2, { id: "7", reuseId: true });
      const deleted = [await job.delete(), await job.delete(), await codeOf(job.view())];
      return { state, tenant, sent, cancelled, created, deleted };
    });
    expect(result).toEqual({
      state: "waiting",
      tenant: "acme",
      sent: ["accepted", "duplicate", "conflict"],
      cancelled: ["cancelled", "late", "task_failed"],
      created: true,
      deleted: [true, false, "not_found"],
    });
    expect(enqueued.map(({ input }) => input)).toEqual([1, 2]);
  });

  test("get a result from the stub of its task, and otherwise an error that names the option", async () => {
    const run = async () => jobs.job("sum", (await jobs.enqueue("sum", 20)).id).result();
    expect((await ran(run, { children: { sum: (n: number) => n + 1 } })).result).toBe(21);
    await expect(ran(run)).rejects.toMatchObject({ hint: expect.stringContaining("children") });
  });

  test("replay a result from the same job after its retry, and park the task after its deletion", async () => {
    const after = (change: "retry" | "delete") =>
      ran(
        async (ctx) => {
          const sum = await jobs.job("sum", "7").result();
          await ctx.step("change", async () => void (await jobs.job("sum", "7")[change]()));
          await ctx.sleep("later", "1h");
          return sum;
        },
        { children: { sum: () => 21 } },
      );
    expect(await after("retry")).toMatchObject({ result: 21 });
    await expect(after("delete")).rejects.toThrow(/can no longer read that job/);
  });

  test("see the task's own schedules, and are refused for a cron expression that is not valid", async () => {
    const { result } = await ran(async () => {
      await jobs.schedule("b", { cron: "0 7 * * *" }, "mail");
      await jobs.schedule("a", { every: "1h" }, "mail");
      const removed = [await jobs.unschedule("a"), await jobs.unschedule("a")];
      const names = (await jobs.schedules()).map(({ name }) => name);
      return [removed, names, await codeOf(jobs.schedule("c", { cron: "0 25 * * *" }, "mail"))];
    });
    expect(result).toEqual([[true, false], ["b"], "invalid"]);
  });
});

describe("virtual time", () => {
  const failing = (times: number) => async (ctx: TaskContext) => {
    if (ctx.attempt <= times) throw new Error("503");
    return Date.now();
  };

  test("includes the backoffs of the task, which advanceDate shows", async () => {
    const retry = { attempts: 10, backoff: "1h", backoffMax: "1d" };
    const began = Date.now();
    const { elapsedMs, result } = await ran(failing(9), { advanceDate: true }, retry);
    expect(elapsedMs).toBe((1 + 2 + 4 + 8 + 16 + 4 * 24) * hour);
    expect(result).toBeGreaterThanOrEqual(began + elapsedMs);
  });

  test("includes a retryAfter, and the usual backoff for one without a time", async () => {
    const { elapsedMs } = await ran(async (ctx) => {
      if (ctx.attempt < 3) throw ctx.retryAfter(ctx.attempt === 1 ? "2h" : null);
    });
    expect(elapsedMs).toBe(2 * hour + 2 * second);
  });

  test("lets a wait time out during the task's backoff, before its event arrives", async () => {
    const options = { events: { paid: true }, eventDelays: { paid: "30m" } } as const;
    const run = async (ctx: TaskContext) => {
      const paid = ctx.waitFor("paid", { timeout: "10m" });
      await ctx.step("begin", Number);
      if (ctx.attempt === 1) throw new Error("503");
      return paid;
    };
    const { result, elapsedMs } = await ran(run, options, { attempts: 2, backoff: "1h" });
    expect([result, elapsedMs]).toEqual([null, hour]);
  });
});

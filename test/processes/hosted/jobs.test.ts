// A hosted worker in this process runs jobs as a worker with `--app` does.

import { AsyncLocalStorage } from "node:async_hooks";
import { setImmediate } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { z } from "zod";
import { limits } from "../../../src/protocol/limits.ts";
import { connect, type StoredFile } from "../../../src/sdk/index.ts";
import { defineTask } from "../../../src/worker/hosted/index.ts";
import { Stage, untilAborted, watched } from "./stage.ts";

let stage: Stage;
beforeAll(async () => void (stage = await Stage.start()));
afterAll(() => stage[Symbol.asyncDispose]());

type Jobs = ReturnType<typeof watched>["jobs"];

async function run(jobs: Jobs, task: string, input?: unknown): Promise<unknown> {
  return jobs.job(task, (await jobs.enqueue(task, input)).id).result();
}

async function logOf(jobId: string, follow = false): Promise<string> {
  let text = "";
  for await (const { bytes } of stage.admin.logs(jobId, 0, { follow }))
    text += Buffer.from(bytes).toString();
  return text;
}

describe("a hosted worker", () => {
  test("runs a closure with its ctx, setup and wrap, and emits its events", async () => {
    const order: string[] = [];
    const wrap = async ({ name }: { name: string }, next: () => Promise<void>) => {
      order.push(`wrap ${name}`);
      await next();
    };
    const { worker, jobs, seen } = watched({ ...(await stage.newApp()), wrap });
    const greet = defineTask({
      name: "greet",
      queue: "mail",
      retry: { attempts: 3, backoff: 1 },
      setup: ({ signal }) => {
        order.push("setup");
        const flush = (): unknown => setImmediate().then(() => order.push("flushed"));
        signal.addEventListener("abort", flush);
      },
      run: (to: string, ctx) => {
        if (ctx.failures === 0) throw new RangeError("not yet");
        ctx.progress(50, "half");
        ctx.log.warn("sent", { to });
        const { id, queue, failures, maxAttempts, enqueuedAt } = ctx;
        return { id, queue, failures, maxAttempts, enqueuedAt: enqueuedAt.toISOString() };
      },
    });
    await worker.handle(greet).start();
    const { jobId } = await jobs.enqueue("greet", "ada", { id: "7" });
    const result = await jobs.job("greet", "7").result();
    const { created } = await jobs.job("greet", "7").view();
    expect(result).toEqual({
      id: "7",
      queue: "mail",
      failures: 1,
      maxAttempts: 3,
      enqueuedAt: created,
    });
    await worker.close();
    const job = { id: "7", jobId, task: "greet", queue: "mail", input: "ada" };
    expect(seen).toEqual({
      started: [1, 2].map((attempt) => ({ ...job, attempt })),
      failed: [
        { ...job, attempt: 1, error: new RangeError("not yet"), reason: "error", isLast: false },
      ],
      progress: [{ ...job, attempt: 2, percent: 50, message: "half" }],
      log: [{ ...job, attempt: 2, level: "warn", message: "sent", fields: { to: "ada" } }],
      succeeded: [{ ...job, attempt: 2, result }],
      problem: [],
    });
    expect(order).toEqual(["setup", "wrap greet", "wrap greet", "flushed"]);
    expect(await logOf(jobId)).toContain('"msg":"sent","to":"ada"');
    expect((await jobs.enqueue("greet", "after the close")).state).toBe("waiting");
  });

  test("runs each step once across waits, and invokes a child that another worker handles", async () => {
    const app = await stage.newApp();
    const [parent, other] = [watched(app), watched(app)];
    const ran: string[] = [];
    const runningOf = async (id: string) => (await stage.admin.steps(id)).running;
    const double = defineTask({ name: "double", run: (n: number) => 2 * n });
    const flow = defineTask({
      name: "flow",
      run: async (_: unknown, ctx) => {
        const large = await ctx.step("large", async () => {
          ran.push("large");
          await expect.poll(() => runningOf(ctx.job)).toMatchObject([{ name: "large" }]);
          return "x".repeat(200_000);
        });
        const paid = await ctx.waitFor<number>("paid", { timeout: "1h" });
        const doubled = await ctx.invoke("double", double, paid ?? 0);
        return `${await ctx.skein.run(double, doubled)}${large}`;
      },
    });
    await Promise.all([parent.worker.handle(flow).start(), other.worker.handle(double).start()]);
    const job = parent.jobs.job(
      "flow",
      (await parent.jobs.enqueue("flow", "y".repeat(100_000))).id,
    );
    await expect.poll(async () => (await parent.jobs.queue("default").counts()).suspended).toBe(1);
    await job.send("paid", 2);
    expect(await job.result()).toBe(`8${"x".repeat(200_000)}`);
    expect([ran, other.seen.started.length, parent.seen.failed]).toEqual([["large"], 2, []]);
    const { items } = await stage.admin.steps((await job.view()).id);
    const measured = { attempt: 1, version: expect.any(String), runMs: expect.any(Number) };
    expect(items[0]?.tries).toMatchObject([measured]);
  });

  test("lends the place of a parent to its child, and runs an undo", async () => {
    const { worker, jobs, seen } = watched(await stage.newApp());
    const undone = Promise.withResolvers<unknown>();
    const child = defineTask({ name: "book", queue: "trips", run: () => "room 7" });
    const trip = defineTask({
      name: "trip",
      queue: "trips",
      retry: { attempts: 2, backoff: 1 },
      run: async (_: unknown, ctx) => {
        await ctx.skein.run(child, null);
        await ctx.step("pay", () => Promise.reject(new Error("declined")));
      },
      undo: (input) => undone.resolve(input),
    });
    await worker.handle(child).handle(trip).setConcurrency({ queue: "trips" }, 1).start();
    await expect(run(jobs, "trip", "rome")).rejects.toThrow("declined");
    expect(await undone.promise).toBe("rome");
    expect(seen.failed.map(({ isLast }) => isLast)).toEqual([false, true]);
  });

  test("retries an undo under its own policy until the outage is over", async () => {
    const { worker, jobs } = watched(await stage.newApp());
    const refunded = Promise.withResolvers<number>();
    const deposit = defineTask({
      name: "deposit",
      run: (reason: string) => Promise.reject(new Error(reason)),
      undo: (_, ctx) =>
        ctx.step("refund", () => {
          if (ctx.failures < limits.undoTriesRecordedMax + 5) throw new Error("503");
          refunded.resolve(ctx.maxAttempts);
        }),
      undoRetry: { attempts: Infinity, backoff: 1, backoffMax: 1 },
    });
    await worker.handle(deposit).start();
    await expect(run(jobs, "deposit", "503")).rejects.toThrow("503");
    expect(await refunded.promise).toBe(Infinity);
  });

  test("gets the event of a hook as its input", async () => {
    const { worker, jobs } = watched(await stage.newApp());
    const told = Promise.withResolvers<unknown>();
    worker.handle(defineTask({ name: "sell", run: () => Promise.reject(new Error("sold out")) }));
    await worker.handle(defineTask({ name: "alert", run: told.resolve })).start();
    await stage.admin.setHook("alert", { on: ["job.failed"], for: ["sell"], task: "alert" });
    const { jobId } = await jobs.enqueue("sell", { item: 7 });
    expect(await told.promise).toMatchObject({ job: { id: jobId, input: { item: 7 } } });
  });

  test("keeps to its limits as they change, and serves tenants round-robin", async () => {
    const { worker, jobs, seen } = watched(await stage.newApp());
    const gate = Promise.withResolvers<void>();
    worker.handle(defineTask({ name: "index", queue: "search", run: () => gate.promise }));
    await worker.setConcurrency({ queue: "search" }, 0).start();
    const tenants = ["a", "a", "a", "a", "a", "b"];
    const all = await jobs.enqueueMany(
      tenants.map((tenant) => ({ task: "index", input: tenant, tenant })),
    );
    const why = async () => JSON.stringify(await stage.admin.why(all[4]?.jobId ?? "", 0));
    expect(await why()).toContain("queue search");
    worker.setConcurrency({ queue: "search" }, 2);
    await expect.poll(why).toContain("2 of 2");
    await expect.poll(() => seen.started.map(({ input }) => input)).toEqual(["a", "b"]);
    worker.setConcurrency({ task: "index" }, 3);
    await expect.poll(why).toContain("3 of 3");
    await expect.poll(() => seen.started).toHaveLength(3);
    gate.resolve();
    await expect.poll(() => seen.succeeded).toHaveLength(6);
    expect(seen.started.map(({ attempt }) => attempt)).toEqual([1, 1, 1, 1, 1, 1]);
  });

  test("registers nothing without handlers, and a late handler before the next enqueue", async () => {
    const app = await stage.newApp();
    const { worker, jobs } = watched(app);
    await worker.start();
    expect(JSON.stringify(await stage.admin.workers())).not.toContain(`${app.app}@`);
    for (const name of ["late-1", "late-2"]) {
      worker.handle(defineTask({ name, run: () => name }));
      expect(await run(jobs, name)).toBe(name);
    }
  });

  test("reports a timeout, a cancel and bad input as the cluster records them", async () => {
    const { worker, jobs, seen } = watched(await stage.newApp());
    const swallows = (_: unknown, { signal }: { signal: AbortSignal }) =>
      untilAborted(signal).catch(() => "fine");
    worker.handle(defineTask({ name: "slow", timeouts: { run: 20 }, run: swallows }));
    worker.handle(
      defineTask({ name: "waits", run: (_: unknown, ctx) => untilAborted(ctx.signal) }),
    );
    await worker.handle(defineTask({ name: "strict", input: z.number(), run: (n) => n })).start();
    await expect(run(jobs, "slow")).rejects.toThrow("run timeout");
    await expect(run(jobs, "strict", "seven")).rejects.toThrow("BadInput");
    const { id } = await jobs.enqueue("waits");
    await expect.poll(() => seen.started).toHaveLength(2);
    await jobs.job("waits", id).cancel();
    await expect
      .poll(() => seen.failed.map(({ reason, isLast, input }) => [reason, isLast, input]))
      .toEqual([
        ["run_timeout", true, null],
        ["bad_input", true, "seven"],
        ["cancelled", true, null],
      ]);
    expect(seen.succeeded).toEqual([]);
  });

  test("lets a reader follow the log of a running job", async () => {
    const { worker, jobs } = watched(await stage.newApp());
    const gate = Promise.withResolvers<void>();
    const talk = defineTask({
      name: "talk",
      run: async (_: unknown, { log }) => (
        log.info("before"),
        await gate.promise,
        log.info("after")
      ),
    });
    await worker.handle(talk).start();
    const { jobId } = await jobs.enqueue("talk");
    await expect.poll(() => logOf(jobId).catch(String)).toContain("before");
    let text = "";
    for await (const { bytes } of stage.admin.logs(jobId, 0, { follow: true })) {
      text += Buffer.from(bytes).toString();
      gate.resolve();
    }
    expect(text).toMatch(/^.*before.*\n.*after.*\n$/);
  });

  test("starts each job outside the AsyncLocalStorage contexts of the caller of start and of other jobs", async () => {
    const tenant = new AsyncLocalStorage<string>();
    const { worker, jobs } = watched(await stage.newApp());
    const inherited = new Set<string | undefined>();
    const observe = () => void inherited.add(tenant.getStore());
    const enters = defineTask({
      name: "enters",
      setup: () => tenant.enterWith("setup"),
      run: async (_: unknown, { log }) => {
        observe();
        tenant.enterWith("job");
        await setImmediate();
        log.info("entered");
      },
    });
    await tenant.run("request", () => worker.handle(enters).on("succeeded", observe).start());
    await Promise.all(Array.from({ length: 50 }, () => run(jobs, "enters")));
    tenant.disable();
    expect([...inherited]).toEqual([undefined]);
  });

  test("reports a thrown value that is not an error, even if it cannot be converted to a string", async () => {
    const { worker, jobs, seen } = watched(await stage.newApp());
    const reject = () => Promise.reject(Object.create(null));
    await worker
      .handle(defineTask({ name: "odd", run: reject }))
      .on("failed", reject)
      .start();
    await expect(run(jobs, "odd")).rejects.toMatchObject({ code: "task_failed" });
    await expect.poll(() => seen.problem).toMatchObject([{ kind: "listener" }]);
    expect(seen.failed).toMatchObject([{ error: expect.any(Error) }]);
  });

  test("is not affected by a listener that throws or rejects", async () => {
    const { worker, jobs, seen } = watched(await stage.newApp());
    const fail = () => {
      throw new Error("in a listener");
    };
    worker
      .on("started", fail)
      .on("succeeded", async () => fail())
      .on("problem", fail);
    await worker.handle(defineTask({ name: "calm", run: () => 1 })).start();
    expect(await run(jobs, "calm")).toBe(1);
    await expect.poll(() => seen.problem.map(({ kind }) => kind)).toEqual(["listener", "listener"]);
  });
});

describe("without a disk", () => {
  test("a file can be read and passed on, but not stored, mapped to a path, or read above 16 MiB", async () => {
    const huge = () => "x".repeat(limits.hostedValueBytesMax);
    let forgotten: Promise<unknown>[] = [];
    const files = defineTask({
      name: "files",
      retry: { attempts: 5, backoff: 1 },
      run: async (act: string, ctx) => {
        if (act === "put") return ctx.put(new Uint8Array(1));
        if (act === "step") return (await ctx.step("huge", huge)).length;
        if (act === "checkpoint") return ctx.checkpoint(1, huge());
        const file = (await ctx.kept<StoredFile>(
          act === "large" ? "large" : "small",
        )) as StoredFile;
        if (act === "forget")
          return void setImmediate().then(
            () => (forgotten = [file.text(), file.slice(1).bytes(), file.arrayBuffer()]),
          );
        return act === "path" ? file.path() : [await file.slice(1, 3).text(), file];
      },
    });
    // Only an operator's token may read kept values.
    const operator = watched({ app: "files", url: stage.url, token: stage.token });
    await operator.worker.handle(files).start();
    await using skein = await connect({ url: stage.url, token: stage.token });
    await skein.keep("small", await skein.put(Buffer.from("hello")));
    await skein.keep("large", await skein.put(Buffer.alloc(limits.hostedValueBytesMax + 1)));
    expect(await run(operator.jobs, "files", "read")).toMatchObject(["el", { size: 5 }]);
    for (const act of ["put", "path", "large"]) {
      await expect(run(operator.jobs, "files", act)).rejects.toMatchObject({
        hint: expect.stringContaining("--app"),
      });
    }
    for (const act of ["step", "checkpoint"])
      await expect(run(operator.jobs, "files", act)).rejects.toThrow(
        `${limits.hostedValueBytesMax} bytes`,
      );
    expect(operator.seen.started).toHaveLength(6);

    // An unhandled rejection would end the application, and fails this run.
    await run(operator.jobs, "files", "forget");
    await expect.poll(() => forgotten).toHaveLength(3);
    await setImmediate();
    expect(await Promise.allSettled(forgotten)).toMatchObject(
      Array(3).fill({ reason: { name: "AbortError" } }),
    );
  });
});

describe("a refusal", () => {
  const noop = (name: string, more = {}) => defineTask({ name, run: () => name, ...more });

  test("rejects start", async () => {
    const app = await stage.newApp();
    await watched(await stage.newApp())
      .worker.handle(noop("taken"))
      .start();
    const start = (options: object, task = noop("free")) =>
      watched({ ...app, ...options })
        .worker.handle(task)
        .start();
    await expect(start({ token: "wrong" })).rejects.toMatchObject({ code: "unauthorized" });
    await expect(start({ app: "other" })).rejects.toMatchObject({ code: "forbidden" });
    await expect(start({}, noop("taken"))).rejects.toMatchObject({ code: "forbidden" });
    await expect(start({}, noop("eager", { priority: 5_000 }))).rejects.toMatchObject({
      code: "invalid",
      message: expect.stringContaining("eager"),
    });
  });

  test("undoes a late handle, and the worker keeps its other tasks and its running jobs", async () => {
    await watched(await stage.newApp())
      .worker.handle(noop("owned"))
      .start();
    const { worker, jobs, seen } = watched(await stage.newApp());
    const gate = Promise.withResolvers<string>();
    await worker.start();
    worker.handle(noop("owned"));
    await expect.poll(() => seen.problem).toHaveLength(1);
    worker.handle(defineTask({ name: "mine", run: () => gate.promise }));
    const running = run(jobs, "mine");
    await expect.poll(() => seen.started).toHaveLength(1);
    worker.handle(noop("owned"));
    await setImmediate();
    worker.handle(noop("next"));
    expect(await run(jobs, "next")).toBe("next");
    gate.resolve("done");
    expect([await running, seen.started.length]).toEqual(["done", 2]);
    const refused = {
      kind: "refused",
      message: expect.stringContaining("the task owned"),
      error: { code: "forbidden" },
    };
    expect(seen.problem).toMatchObject([refused, refused]);
    await expect(jobs.enqueue("owned")).rejects.toMatchObject({ code: "forbidden" });
  });

  test.each(["first", "later"])(
    "of one among the %s tasks keeps the other changes of that turn",
    async (when) => {
      const { worker, jobs, seen } = watched(await stage.newApp());
      if (when === "later") worker.handle(noop("early"));
      await worker.start();
      const [before, after, stopped] = [`${when}-1`, `${when}-2`, `${when}-3`];
      worker
        .handle(noop(before))
        .handle(noop("eager", { priority: 5_000 }))
        .handle(noop(after));
      worker.handle(noop(stopped)).setConcurrency({ task: stopped }, 0);
      await jobs.enqueue(stopped);
      expect([await run(jobs, before), await run(jobs, after)]).toEqual([before, after]);
      expect(seen.started).toHaveLength(2);
      expect(seen.problem).toMatchObject([
        { kind: "refused", message: expect.stringContaining("dropped the task eager, because") },
      ]);
    },
  );
});

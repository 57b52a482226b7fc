import { once } from "node:events";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { SkeinError } from "../protocol/errors.ts";
import { z } from "zod";
import { limits } from "../protocol/limits.ts";
import { served } from "../protocol/responses.fixture.ts";
import { connect, defineTask, type TaskContext } from "../sdk/index.ts";
import { fakeTaskContext } from "./fakes.ts";
import { runTask } from "./run-task.ts";
import type { RunTaskOptions } from "./run-task-types.ts";
import { createProducer } from "../producer/index.ts";

function ran<T>(run: (ctx: TaskContext) => Promise<T>, attempts = 1, options?: RunTaskOptions) {
  const task = defineTask({ name: "flow", retry: { attempts }, run: (_: null, ctx) => run(ctx) });
  return runTask(task, null, options);
}

/** Throws in its first calls. */
function flaky(log: string[], name: string, failures: number) {
  return () => {
    log.push(name);
    if (log.filter((one) => one === name).length <= failures) throw new Error(`${name} failed`);
    return name;
  };
}

const invoice = defineTask({ name: "makeInvoice", run: (id: number) => `pdf ${id}` });

describe("an order", () => {
  const log: string[] = [];
  const order = defineTask({
    name: "order",
    input: z.object({ id: z.number() }),
    async run({ id }, { step, waitFor, invoke, sleep, skein }) {
      log.push("start");
      await step("reserve", () => void log.push("reserve"));
      if (!(await waitFor("paid", { timeout: "3d" }))) return step("release", () => "released");
      const pdf = await invoke("invoice", invoice, id);
      await sleep("before-review", "7d");
      await step("review", () => createProducer({ skein }).enqueue("review", { id }, { id: "r" }));
      return pdf;
    },
  });

  test("that is paid restarts at every wait, and runs each step once", async () => {
    const events = { paid: { cents: 5 } };
    const { steps, emitted, ...rest } = await runTask(order, { id: 7 }, { events });
    expect(emitted).toEqual([]);
    const enqueued = [{ task: "review", id: "r", input: { id: 7 } }];
    expect(rest).toEqual({
      result: "pdf 7",
      enqueued,
      published: [],
      calls: [],
      attempts: 4,
      elapsedMs: 7 * 86_400_000,
    });
    expect(log).toEqual(["start", "reserve", "start", "start", "start"]);
    expect(steps.map(({ kind, name }) => `${kind} ${name}`).join()).toBe(
      "step reserve,event paid,child invoice,sleep before-review,step review",
    );
  });

  test("times out without its event, takes a stub for its child, and checks its input", async () => {
    expect((await runTask(order, { id: 7 })).result).toBe("released");
    const options = { events: { paid: true }, children: { invoice: () => "fake" } };
    expect((await runTask(order, { id: 7 }, options)).result).toBe("fake");
    await expect(runTask(order, { id: "7" } as never)).rejects.toMatchObject({ code: "bad_input" });
  });
});

test("even the first run gets the recorded copy of a value, small or large", async () => {
  const given = {
    at: new Date(5),
    big: "x".repeat(limits.inlineBytesMax),
    map: new Map([[1, 2n]]),
  };
  const { result } = await ran(async (ctx) => {
    const value = await ctx.step("a", () => given);
    return [Object.is(value, given), value, (await ctx.step("b", () => {})) === undefined];
  });
  expect(result).toEqual([false, given, true]);
});

test("a finally around a wait runs only in the attempt that gets past it, and the signal aborts", async () => {
  const log: string[] = [];
  await ran(async (ctx) => {
    ctx.signal.addEventListener("abort", () => log.push("abort"));
    try {
      await ctx.sleep("s", await ctx.step("when", () => new Date(Date.now() + 60_000)));
    } finally {
      log.push(`finally ${ctx.attempt}`);
    }
  });
  expect(log).toEqual(["abort", "finally 2"]);
});

test("a race keeps its winner in later attempts", async () => {
  const winners: unknown[] = [];
  await ran(async (ctx) => {
    const timed = (name: string, time: string) => ctx.sleep(name, time).then(() => name);
    winners.push(await Promise.race([timed("slow", "2d"), timed("fast", "1d")]));
    await ctx.sleep("later", "9d");
  });
  expect(winners).toEqual(["fast", "fast", "fast"]);
});

test("a replay finds its steps by name, and passes one that is gone", async () => {
  const { result } = await ran(async (ctx) => {
    if (ctx.attempt === 1) await ctx.step("removed", () => 0);
    const kept = await ctx.step("kept", () => ctx.attempt);
    await ctx.sleep("s", "1h");
    return kept;
  });
  expect(result).toBe(1);
});

describe("the error of a step", () => {
  test("has all attempts for itself", async () => {
    const log: string[] = [];
    const lasts: boolean[] = [];
    await ran(async (ctx) => {
      await ctx.step("a", flaky(log, "a", 1));
      lasts.push(ctx.isLastAttempt);
      await ctx.step("b", flaky(log, "b", 1));
    }, 2);
    expect([log.join(""), lasts]).toEqual(["aabb", [false, true]]);
  });

  const paying = (log: string[], failures: number) => async (ctx: TaskContext) => {
    try {
      return await ctx.step("charge", flaky(log, "charge", failures));
    } catch (error) {
      await ctx.step("refund", flaky(log, "refund", 1));
      await ctx.sleep("s", "1h");
      return (error as Error).message;
    }
  };

  test("causes no refund if it passes, and no second charge after one", async () => {
    const [passing, lasting]: [string[], string[]] = [[], []];
    expect((await ran(paying(passing, 1), 2)).result).toBe("charge");
    expect((await ran(paying(lasting, 2), 2)).result).toBe("charge failed");
    expect([passing.join(), lasting.join()]).toEqual([
      "charge,charge",
      "charge,charge,refund,refund",
    ]);
  });

  test("fails the attempt even if the function returns, once a step beside it has finished", async () => {
    const log: string[] = [];
    const slow = () => new Promise((resolve) => setTimeout(resolve, 5)).then(flaky(log, "b", 0));
    const { result } = await ran(async (ctx) => {
      const all = [ctx.step("b", slow), ctx.step("a", flaky(log, "a", 1)), ctx.sleep("s", 1)];
      return Promise.all(all).catch(() => "caught");
    }, 2);
    expect([result, log.join("")]).toEqual([["b", "a", null], "aba"]);
  });

  test("is final for the task once it is recorded and thrown again", async () => {
    const declined = Object.assign(new Error("declined"), { final: true, status: 402 });
    let starts = 0;
    const running = ran(async (ctx) => {
      starts++;
      try {
        await ctx.step("charge", () => Promise.reject(declined));
      } finally {
        await ctx.sleep("s", 1);
      }
    }, 5);
    await expect(running).rejects.toMatchObject({ message: "declined", status: 402 });
    expect(starts).toBe(2);
  });

  test("that asks for a later retry is not recorded, even in the last attempt", async () => {
    const { result } = await ran((ctx) => {
      const call = () => (ctx.attempt < 3 ? Promise.reject(ctx.retryAfter("1s")) : "answered");
      return ctx.step("call", call).catch(() => ctx.step("give up", () => "gave up"));
    });
    expect(result).toBe("answered");
  });
});

test("invokeAll returns results in order, and a failed child is a final error that can be caught", async () => {
  const broken = defineTask({ name: "broken", run: () => Promise.reject(new TypeError("no")) });
  const { result } = await ran(async (ctx) => {
    const all = await ctx.invokeAll("all", invoice, [1, 2]);
    const caught = await ctx.invoke("broken", broken, null).catch((error: SkeinFailure) => error);
    await ctx.sleep("s", 1);
    return [all, caught.code, caught.cause.name];
  });
  expect(result).toEqual([["pdf 1", "pdf 2"], "task_failed", "TypeError"]);
  const uncaught = ran((ctx) => ctx.invoke("broken", broken, null), 3);
  await expect(uncaught).rejects.toMatchObject({ code: "task_failed", final: true });
});

interface SkeinFailure {
  readonly code: string;
  readonly cause: Error;
}

test.each<[string, (ctx: TaskContext) => Promise<unknown>]>([
  ["used for two steps", (ctx) => Promise.all([ctx.step("a", () => 1), ctx.sleep("a", 1)])],
  ["waits inside the step", (ctx) => ctx.step("a", () => ctx.sleep("b", 1))],
  ["is not a valid step or event name", (ctx) => ctx.step("", () => 1)],
  ["has no duration or deadline", (ctx) => ctx.waitFor("a", undefined as never)],
  ["is not a valid duration", (ctx) => ctx.sleep("a", "soon")],
  ["longer than 5 years", (ctx) => ctx.sleep("a", "2000d")],
])("a misuse is final, even if it is caught: %s", async (message, run) => {
  const error = { message: expect.stringContaining(message), final: true };
  await expect(ran((ctx) => run(ctx).catch(() => "caught"), 3)).rejects.toMatchObject(error);
});

test("returning a value that cannot be recorded is a success, and only reading the result throws", async () => {
  const done = await ran((ctx) => ctx.step("a", () => () => {}), 3);
  expect(done.attempts).toBe(1);
  expect(() => done.result).toThrow("could not be stored: it is a function");
});

test("the jobs of a producer inside the task are noted", async () => {
  const jobs = createProducer({ url: "", token: "" });
  const { enqueued } = await ran((ctx) => ctx.step("mail", () => jobs.enqueue("mail", { to: 1 })));
  expect(enqueued).toMatchObject([{ task: "mail", input: { to: 1 } }]);
});

test("an input above 4 MiB is refused, and the step that enqueues it is not retried", async () => {
  let tries = 0;
  const post = defineTask({
    name: "post",
    retry: { attempts: 3 },
    run: (chars: number, ctx) =>
      ctx.step("send", () => {
        tries++;
        return createProducer({ skein: ctx.skein }).enqueue("mail", "x".repeat(chars));
      }),
  });
  await expect(runTask(post, 2 ** 22 - 1)).rejects.toMatchObject({ code: "too_large" });
  expect(tries).toBe(1);
  expect((await runTask(post, 2 ** 22 - 2)).enqueued).toHaveLength(1);
});

test("a too_large that may pass, as for the cluster's memory, is retried", async () => {
  let tries = 0;
  const run = () => {
    if (++tries < 3) throw new SkeinError("too_large", "The cluster's memory is too full.");
  };
  await runTask(defineTask({ name: "parent", retry: { attempts: 3 }, run }), null);
  expect(tries).toBe(3);
});

test("a job that reuses its id is noted as it was given", async () => {
  const options = { id: "7", reuseId: true };
  const { enqueued } = await ran((ctx) =>
    createProducer({ skein: ctx.skein }).enqueue("index", 1, options),
  );
  expect(enqueued).toEqual([{ task: "index", input: 1, ...options }]);
});

test("a producer that was used before sends nothing out of the task", async () => {
  const fetch = vi.fn(async () => served({ items: [{ id: "1", created: true }] }));
  vi.stubGlobal("fetch", fetch).stubEnv("SKEIN_URL", "https://a.test");
  onTestFinished(() => void vi.unstubAllGlobals().unstubAllEnvs());
  const jobs = createProducer({ token: "secret" });
  await jobs.enqueue("outside");
  const { enqueued } = await ran(() => jobs.enqueue("inside"));
  expect(enqueued).toMatchObject([{ task: "inside" }]);
  expect(fetch).toHaveBeenCalledOnce();
});

test("connect() inside the task reaches no cluster, and may be closed", async () => {
  const { enqueued } = await ran(async () => {
    await using skein = await connect();
    await createProducer({ skein }).enqueue("mail");
  });
  expect(enqueued).toMatchObject([{ task: "mail" }]);
});

test("none of too many parallel steps has its effect", async () => {
  const { cappedStepsMax, stepsMax } = limits;
  Object.assign(limits, { stepsMax: cappedStepsMax });
  onTestFinished(() => void Object.assign(limits, { stepsMax }));
  let effects = 0;
  const names = Array.from({ length: limits.stepsMax + 1 }, (_, i) => `${i}`);
  const running = ran((ctx) => Promise.all(names.map((name) => ctx.step(name, () => effects++))));
  await expect(running).rejects.toMatchObject({ code: "too_large" });
  expect(effects).toBe(0);
});

test("a fake context runs steps at once, and has no events", async () => {
  const { step, sleep, waitFor } = fakeTaskContext();
  await sleep("s", "9d");
  expect([await step("a", () => 1), await waitFor("e", { timeout: "1d" })]).toEqual([1, null]);
});

test("a step's key is the same in every attempt, and each child has its own", async () => {
  const child = defineTask({ name: "child", run: (_: number, ctx) => ctx.stepKey("charge") });
  const own = new Set<string>();
  const parent = defineTask({
    name: "parent",
    run: async (_: null, ctx) => {
      own.add(ctx.stepKey("charge"));
      return [await ctx.invoke("one", child, 0), ...(await ctx.invokeAll("all", child, [0, 0]))];
    },
  });
  const { result, attempts } = await runTask(parent, null);
  expect([attempts, own.size, new Set([...own, ...result]).size]).toEqual([3, 1, 4]);
});

describe("time", () => {
  const dayMs = 86_400_000;
  const advancing = { advanceDate: true };
  const block = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

  test.each([
    ["2d", 5, "paid", 2],
    ["4d", 5, "patience,remind,paid", 4],
    ["8d", null, "patience,remind,paid", 7],
  ])(
    "a wait with a reminder, whose event arrives after %s, returns %s",
    async (paid, value, names, days) => {
      const order = async (ctx: TaskContext) => {
        const payment = ctx.waitFor("paid", { timeout: "7d" });
        if (!(await Promise.race([payment, ctx.sleep("patience", "3d")])))
          await ctx.step("remind", () => {});
        return payment;
      };
      const { result, steps, elapsedMs } = await ran(order, 1, {
        events: { paid: 5 },
        eventDelays: { paid },
      });
      expect([result, steps.map(({ name }) => name).join(), elapsedMs / dayMs]).toEqual([
        value,
        names,
        days,
      ]);
    },
  );

  test("a second wait for an event is told how to keep the first one open", async () => {
    const twice = ran(
      async ({ waitFor }) =>
        (await waitFor("paid", { timeout: 1 })) ?? waitFor("paid", { timeout: 1 }),
    );
    await expect(twice).rejects.toMatchObject({
      hint: expect.stringContaining("race its promise"),
    });
  });

  test("stopWaiting gets no event from the future, and a delay needs its event", async () => {
    const stop = (eventDelays: Record<string, string>) =>
      ran((ctx) => ctx.stopWaiting("paid"), 1, { events: { paid: 5 }, eventDelays });
    expect((await stop({ paid: "1d" })).result).toBeNull();
    await expect(stop({ payed: "1d" })).rejects.toThrow("no value");
  });

  test("a loop reaches its deadline, and only its own task and children see that date", async () => {
    const [start, original] = [Date.now(), Date];
    const day = () => Math.round((new Date().getTime() - start) / dayMs);
    const child = defineTask({
      name: "child",
      run: (_: null, ctx) => ctx.sleep("s", "1d").then(day),
    });
    const loop = (days: number) =>
      ran(
        async (ctx) => {
          const deadline = await ctx.step("deadline", () => Date.now() + (days - 0.5) * dayMs);
          for (let n = 0; (await ctx.step(`now:${n}`, () => Date.now())) < deadline; n++)
            await ctx.sleep(`day:${n}`, "1d");
          return [day(), await ctx.invoke("child", child, null)];
        },
        1,
        advancing,
      );
    const real = ran((ctx) => ctx.sleep("s", "9d").then(day));
    const runs = await Promise.all([loop(2), loop(5), real]);
    expect(runs.map(({ result }) => result)).toEqual([[2, 3], [5, 6], 0]);
    expect(Date).toBe(original);
  });

  test("the date of an undo continues that of its task, on top of fake timers", async () => {
    vi.useFakeTimers({ now: 0, toFake: ["Date"] });
    onTestFinished(() => void vi.useRealTimers());
    const undo = vi.fn(() => new Date());
    const run = (_: null, ctx: TaskContext) => ctx.sleep("s", "1d").then(flaky([], "trip", 1));
    await expect(runTask(defineTask({ name: "trip", run, undo }), null, advancing)).rejects.toThrow(
      "trip failed",
    );
    expect(undo).toHaveReturnedWith(new Date(dayMs));
  });

  test.each<[string, (ctx: TaskContext) => unknown]>([
    ["heeds its signal", ({ signal }) => once(signal, "abort")],
    ["blocks and throws", () => (block(20), Promise.reject(new Error("late")))],
    ["hangs", () => new Promise(() => {})],
  ])("a function that %s exceeds its run timeout, and is retried", async (_, act) => {
    vi.useFakeTimers({ toFake: ["setTimeout"] });
    onTestFinished(() => void vi.useRealTimers());
    const run = vi.fn((_input: null, ctx: TaskContext) => act(ctx));
    const task = defineTask({ name: "slow", timeouts: { run: 5 }, retry: { attempts: 2 }, run });
    await expect(runTask(task, null)).rejects.toThrow("run timeout of 5 ms");
    expect(run).toHaveBeenCalledTimes(2);
  });

  const wait = () => new Promise((resolve) => setTimeout(resolve, 400));
  test.each<[string, (ctx: TaskContext) => unknown]>([
    ["blocks", () => block(120)],
    ["waits", wait],
    ["has finished a step, waits", (ctx) => ctx.step("a", () => 1).then(wait)],
  ])("a function that %s beyond its run timeout and returns has succeeded", async (_, act) => {
    const run = vi.fn(async (_input: null, ctx: TaskContext) => (await act(ctx), "sent"));
    const task = defineTask({ name: "mail", timeouts: { run: 100 }, retry: { attempts: 2 }, run });
    expect(await runTask(task, null)).toMatchObject({ result: "sent", attempts: 1 });
  });

  test("an advancing Date is the constructor of its dates, and survives a stub of now", async () => {
    const original = Object.getOwnPropertyDescriptors(Date);
    onTestFinished(() => void Object.defineProperties(Date, original));
    const run = async (ctx: TaskContext) => {
      await ctx.sleep("s", "1d");
      const { now } = Date;
      Date.now = () => 7;
      const stubbed = Date.now();
      Date.now = now;
      return [new Date().constructor === Date, stubbed];
    };
    expect((await ran(run, 1, advancing)).result).toEqual([true, 7]);
    expect([Date.now, new Date().constructor]).toEqual([original.now.value, Date]);
  });

  test("a long loop of sleeps is told once that its date does not advance", async () => {
    const warn = vi.spyOn(console, "error").mockImplementation(() => {});
    onTestFinished(() => warn.mockRestore());
    await ran(async (ctx) => {
      for (let n = 0; n < 52; n++) await ctx.sleep(`day:${n}`, "1d");
    });
    expect(warn.mock.calls).toEqual([[expect.stringContaining("advanceDate")]]);
  });

  test("the time for which a child blocks the thread is not its parent's run time", async () => {
    const now = vi.spyOn(performance, "now").mockReturnValue(0);
    onTestFinished(() => now.mockRestore());
    const child = defineTask({ name: "render", run: () => void now.mockReturnValue(dayMs) });
    const run = (_: null, ctx: TaskContext) => ctx.invoke("render", child, null).then(() => "done");
    const parent = defineTask({ name: "parent", timeouts: { run: "1h" }, run });
    expect((await runTask(parent, null)).result).toBe("done");
  });

  test("a sleep is not run time", async () => {
    const task = defineTask({
      name: "nap",
      timeouts: { run: "1h" },
      run: (_: null, ctx) => ctx.sleep("s", "1d"),
    });
    expect((await runTask(task, null)).elapsedMs).toBe(dayMs);
  });
});

describe("values", () => {
  test("what a cluster would refuse is refused", async () => {
    const echo = defineTask({ name: "echo", run: (input: unknown) => input });
    await runTask(echo, { id: 7, note: undefined }, { events: { paid: [1], lost: undefined } });
    const url = new URL("https://shop.example/");
    await expect(runTask(echo, { url })).rejects.toThrow(/input of echo .* at \.url/);
    await expect(runTask(echo, 1, { events: { paid: url } })).rejects.toThrow(/event paid .* URL/);
    const events = { scanned: "x".repeat(300_000) };
    await expect(runTask(echo, 1, { events })).rejects.toThrow("256 KiB");
  });

  test("a schema that wants a Date is told to convert the string", async () => {
    const run = (input: z.ZodType) =>
      runTask(defineTask({ name: "remind", input, run() {} }), new Date(0).toJSON());
    await expect(run(z.date())).rejects.toThrow("z.coerce.date()");
    await expect(run(z.coerce.date().min(1))).rejects.toThrow(/^(?!.*coerce)/);
  });
});

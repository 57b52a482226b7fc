// A replay that changes the inputs of its children parks its job, and a correct one finds them (F16).

import { setTimeout } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { NamedJob } from "../../src/producer/index.ts";
import { defineTask, type Skein, type TaskContext } from "../../src/sdk/index.ts";
import { runTask } from "../../src/testing/index.ts";
import { startHosted } from "./hosted.ts";

/** `run` counts from 1, across attempts and manual retries. */
type Program = (ctx: TaskContext, run: number) => Promise<unknown>;

let program: Program;
let runs = 0;
let problems: string[] = [];
const echo = defineTask({ name: "echo", run: (input: unknown) => input });
const flaky = defineTask({
  name: "flaky",
  retry: { attempts: 1 },
  run: (input: unknown) => (runs === 1 ? fail() : input),
});
let approve: () => void;
const approved = new Promise<void>((resolve) => (approve = resolve));
const payout = defineTask({
  name: "payout",
  tenant: { from: "seller" },
  concurrency: { key: { from: "seller" }, hold: true },
  run: ({ seller }: { seller: string }) => approved.then(() => seller),
});
const parent = defineTask({
  name: "parent",
  retry: { attempts: 4, backoff: 0, finalErrors: ["RangeError"] },
  run: (_: null, ctx) => program(ctx, ++runs),
});

let cluster: Awaited<ReturnType<typeof startHosted>>;
beforeAll(async () => {
  cluster = await startHosted([parent, echo, flaky, payout]);
  cluster.worker.on("problem", ({ message }) => {
    // This count comes up to 10 s late, and so during another test. A parked job also rejects its own `result()`.
    if (/^Parked \d+ more job/.test(message)) return;
    if (message.includes("of the task parent")) problems.push(message);
  });
});
afterAll(() => cluster[Symbol.asyncDispose]());

function fail(type: new (message: string) => Error = Error): never {
  throw new type("planned");
}

async function start(given: Program) {
  [program, runs, problems] = [given, 0, []];
  const { id } = await cluster.worker.jobs.enqueue("parent", null);
  return cluster.worker.jobs.job("parent", id);
}

const resultOf = async (given: Program) => (await start(given)).result();

async function resultOfRetry(given: Program) {
  const job = await start(given);
  await expect(job.result()).rejects.toThrow("planned");
  await job.retry();
  return job.result();
}

/** Fails the first run after the program has finished. */
function twice(given: Program, type?: typeof RangeError): Program {
  return (ctx, run) => given(ctx, run).then((value) => (run === 1 ? fail(type) : value));
}

const parkedFor = (text: string) => ({ code: "parked", message: expect.stringContaining(text) });

test.each<[string, (call: Promise<unknown>) => Promise<unknown>]>([
  ["swallows", (call) => call.catch(() => "lost")],
  ["wraps", (call) => call.catch(() => fail(RangeError))],
])(
  "a step that %s the error of an invalid call runs again once that is corrected",
  async (_, around) => {
    const job = await start((ctx, run) =>
      ctx.step("remind", () => {
        const options = { [run === 1 ? "dealy" : "delay"]: 0 };
        return around(cluster.worker.jobs.enqueue("echo", 1, options).then(() => "enqueued"));
      }),
    );
    await expect(job.result()).rejects.toMatchObject(parkedFor("Unknown option dealy"));
    await cluster.skein.client.releaseJobs({ ids: [(await job.view()).id] });
    expect(await job.result()).toBe("enqueued");
  },
);

test("a replay that throws an invalid call's error before its first step is parked", async () => {
  const job = await start(async (ctx, run) => {
    if (run === 2) await cluster.worker.jobs.enqueue("echo", 1, { dealy: 0 } as object);
    const paid = await ctx.step("pay", () => run);
    return run === 1 ? fail() : paid;
  });
  await expect(job.result()).rejects.toMatchObject(parkedFor("Unknown option dealy"));
  await cluster.skein.client.releaseJobs({ ids: [(await job.view()).id] });
  expect(await job.result()).toBe(1);
});

describe("an invoke", () => {
  const long = Array.from({ length: 50_000 }, (_, id) => ({ id }));
  test.each<[string, unknown[], unknown[]]>([
    ["fewer inputs", ["a", "b"], ["b"]],
    ["no inputs", ["a"], []],
    ["reordered inputs", ["a", "b"], ["b", "a"]],
    ["another value in a Map", [new Map([[1, 1n]])], [new Map([[1, 2n]])]],
    ["another end of a large input", [[...long, 1]], [[...long, 2]]],
  ])("with %s parks its job", async (_, first, second) => {
    const invoke: Program = (ctx, run) => ctx.invokeAll("all", echo, run === 1 ? first : second);
    await expect(resultOf(twice(invoke))).rejects.toMatchObject(parkedFor('"all" other inputs'));
  });

  test("ignores the order of keys, and the form of dates and errors", async () => {
    const first = { at: new Date(0), set: new Set([1, 2]), error: new Error("x"), no: undefined };
    const second = { error: new Error("x"), set: new Set([2, 1]), at: first.at.toJSON() };
    await resultOf(twice((ctx, run) => ctx.invokeAll("all", echo, [run === 1 ? first : second])));
    expect(problems).toEqual([]);
  });

  test("compares files by their contents", async () => {
    const put = (ctx: TaskContext, bytes: Buffer, name: string) =>
      ctx.unrecorded(() => cluster.skein.put(bytes, { name }));
    const files = twice(async (ctx, run) => {
      await ctx.invokeAll("name", echo, [await put(ctx, Buffer.from("a"), `${run}.txt`)]);
      await ctx.invokeAll("contents", echo, [await put(ctx, Buffer.from([run]), "a.txt")]);
    });
    await expect(resultOf(files)).rejects.toMatchObject(parkedFor('"contents"'));
  });

  test("does not read a generator in a replay", async () => {
    let reads = 0;
    function* inputs() {
      yield ++reads;
    }
    expect(await resultOf(twice((ctx) => ctx.invokeAll("all", echo, inputs())))).toEqual([1]);
    expect([reads, problems]).toEqual([1, []]);
  });

  test.each([echo, flaky])("of $name is compared in a manual retry", async (task) => {
    await resultOfRetry(twice((ctx) => ctx.invokeAll("all", task, [1]), RangeError));
    const changing = twice((ctx, run) => ctx.invokeAll("all", task, [run]), RangeError);
    await expect(resultOfRetry(changing)).rejects.toMatchObject(parkedFor("other inputs"));
  });

  test("is compared by runTask", async () => {
    program = (ctx) => ctx.invokeAll("all", echo, [ctx.attempt]);
    await expect(runTask(parent, null)).rejects.toMatchObject({ code: "replay_diverged" });
  });

  test("of a single input is found by its name alone", async () => {
    const changing = twice((ctx, run) => ctx.invoke("one", echo, run));
    expect([await resultOf(changing), problems]).toEqual([1, []]);
  });

  test("per tenant survives the cancellation of one tenant", async () => {
    const { worker, skein } = cluster;
    const job = await start(async (ctx) => {
      const pay = (seller: string) => ctx.invoke(`pay:${seller}`, payout, { seller });
      return (await Promise.allSettled(["a", "b", "c"].map(pay))).map(({ status }) => status);
    });
    const payouts = async () => (await skein.client.jobs({ filter: "task:payout" })).items;
    await expect.poll(payouts, { timeout: 30_000 }).toHaveLength(3);
    await worker.jobs.where({ tenant: "b" }).cancel();
    approve();
    expect(await job.result()).toEqual(["fulfilled", "rejected", "fulfilled"]);
  });
});

describe("a child of ctx.skein between steps", () => {
  const beforeStep = (given: Program, type?: typeof RangeError) =>
    twice((ctx, run) => given(ctx, run).then(() => ctx.step("next", () => {})), type);

  async function childrenOf(job: NamedJob): Promise<number> {
    return (await cluster.skein.client.jobs({ filter: `parent:${(await job.view()).id}` })).total;
  }

  test.each<[string, Program]>([
    ["the input of a run", (ctx, run) => ctx.skein.run(echo, run)],
    ["the input of a submit", (ctx, run) => ctx.skein.submit(echo, run)],
    ["the inputs of a map", (ctx, run) => ctx.skein.map(echo, [0, run])],
    ["a label", (ctx, run) => ctx.skein.run(echo, 0, { labels: { run: `${run}` } })],
    [
      "an input after a step",
      (ctx, run) => ctx.step("first", () => {}).then(() => ctx.skein.run(echo, run)),
    ],
  ])("parks its job before a second one exists if %s changes", async (_, changing) => {
    const job = await start(beforeStep(changing));
    await expect(job.result()).rejects.toMatchObject(parkedFor("child:echo:"));
    expect(await childrenOf(job)).toBe(1);
  });

  test("is compared in a manual retry", async () => {
    const changing = beforeStep((ctx, run) => ctx.skein.run(echo, run), RangeError);
    await expect(resultOfRetry(changing)).rejects.toMatchObject(parkedFor("child:echo:"));
  });

  test("is found again beside an equal one, whatever its priority is", async () => {
    const equal: Program = (ctx, priority) =>
      Promise.all([0, 0].map((input) => ctx.skein.run(echo, input, { priority })));
    const job = await start(beforeStep(equal));
    await job.result();
    expect([runs, await childrenOf(job)]).toEqual([2, 2]);
  });

  test("is not created by a replay that has lost a step", async () => {
    const job = await start(async (ctx, run) => {
      await (run === 1 ? ctx.step("first", () => {}).then(() => fail()) : ctx.skein.run(echo, 0));
    });
    await expect(job.result()).rejects.toMatchObject(parkedFor('"first"'));
    expect(await childrenOf(job)).toBe(0);
  });

  test("is compared by runTask", async () => {
    program = (ctx) => ctx.skein.run(echo, ctx.attempt).then(() => ctx.sleep("night", "1d"));
    const skein = { run: () => setTimeout(1) } as unknown as Skein;
    await expect(runTask(parent, null, { context: { skein } })).rejects.toThrow("child:echo:");
  });
});

describe("a new child beside an unclaimed one", () => {
  const changing: Program = (ctx, run) => ctx.skein.run(echo, run);

  test("is created by a task without steps, also in a manual retry", async () => {
    expect(await resultOf(twice(changing))).toBe(2);
    expect(await resultOfRetry(twice(changing, RangeError))).toBe(2);
  });

  test("is created by the next try of a step", async () => {
    expect(await resultOf((ctx, run) => ctx.step("pay", () => twice(changing)(ctx, run)))).toBe(2);
  });

  test.each<[string, Program]>([
    [
      "a later attempt claims it",
      async (ctx, run) => {
        if (run > 1) await ctx.skein.run(echo, "new");
        if (run !== 2) await ctx.skein.run(echo, "old");
        if (run < 3) fail();
      },
    ],
    [
      "it belongs to a finished step",
      async (ctx, run) => {
        await ctx.step("first", () => changing(ctx, run));
        await (run === 1 ? fail() : changing(ctx, run));
      },
    ],
    ["it has another task", twice((ctx, run) => ctx.skein.run(run === 1 ? echo : flaky, 1))],
    [
      "it depends on a child that runs again",
      async (ctx) => {
        const first = await ctx.skein.submit(flaky, 1);
        const second = await ctx.skein.submit(echo, 2, { after: [first] });
        await ctx.skein.run(echo, 3, { after: [second] });
      },
    ],
  ])("is no problem if %s", async (_, correct) => {
    await resultOf(correct);
    expect([runs > 1, problems]).toEqual([true, []]);
  });
});

/** The first run fails in the round `failing`, before its checkpoint. */
function loop(failing: number, inputOf: (round: number, run: number) => unknown): Program {
  return async (ctx, run) => {
    await ctx.skein.run(echo, "status");
    let round = (await ctx.lastCheckpoint())?.step ?? 0;
    await ctx.skein.run(echo, "prepare");
    while (round < 4) {
      await ctx.skein.run(echo, inputOf(round, run));
      if (run === 1 && round === failing) fail();
      await ctx.checkpoint(++round, null);
    }
    await ctx.skein.run(echo, "status");
  };
}

describe("with checkpoints", () => {
  test.each<[string, Program]>([
    ["skipped iterations and children that every attempt needs", loop(2, (round) => round)],
    ["equal children since the last checkpoint", loop(2, (round) => Math.min(round, 2))],
  ])("%s are no problem", async (_, correct) => {
    await resultOf(correct);
    expect([runs, problems]).toEqual([2, []]);
  });
});

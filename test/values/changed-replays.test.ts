// A replay that changes its work causes a problem, and a correct one causes none (F16).

import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { defineTask, type TaskContext } from "../../src/sdk/index.ts";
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

const one = (text: string) => [expect.stringContaining(text)];

describe("an invoke", () => {
  const long = Array.from({ length: 50_000 }, (_, id) => ({ id }));
  test.each<[string, unknown[], unknown[]]>([
    ["fewer inputs", ["a", "b"], ["b"]],
    ["no inputs", ["a"], []],
    ["reordered inputs", ["a", "b"], ["b", "a"]],
    ["another value in a Map", [new Map([[1, 1n]])], [new Map([[1, 2n]])]],
    ["another end of a large input", [[...long, 1]], [[...long, 2]]],
  ])("with %s is a problem, and returns the original results", async (_, first, second) => {
    const invoke: Program = (ctx, run) => ctx.invokeAll("all", echo, run === 1 ? first : second);
    expect(await resultOf(twice(invoke))).toHaveLength(first.length);
    expect(problems).toEqual(one('"all" was replayed with different inputs'));
  });

  test("ignores the order of keys, and the form of dates and errors", async () => {
    const first = { at: new Date(0), set: new Set([1, 2]), error: new Error("x"), no: undefined };
    const second = { error: new Error("x"), set: new Set([2, 1]), at: first.at.toJSON() };
    await resultOf(twice((ctx, run) => ctx.invoke("one", echo, run === 1 ? first : second)));
    expect(problems).toEqual([]);
  });

  test("compares files by their contents", async () => {
    await resultOf(
      twice(async (ctx, run) => {
        await ctx.invoke(
          "name",
          echo,
          await cluster.skein.put(Buffer.from("a"), { name: `${run}.txt` }),
        );
        await ctx.invoke("contents", echo, await cluster.skein.put(Buffer.from([run])));
      }),
    );
    expect(problems).toEqual(one('"contents"'));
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
    await resultOfRetry(twice((ctx) => ctx.invoke("one", task, 1), RangeError));
    expect(problems).toEqual([]);
    const changing = twice((ctx, run) => ctx.invoke("one", task, run), RangeError);
    expect(await resultOfRetry(changing)).toBe(1);
    expect(problems).toEqual(one("a different input"));
  });

  test("is compared by runTask", async () => {
    using printed = vi.spyOn(console, "error").mockReturnValue();
    program = (ctx) => ctx.invoke("one", echo, ctx.attempt);
    expect((await runTask(parent, null)).result).toBe(1);
    expect(printed.mock.calls.flat()).toEqual(one("a different input"));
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

describe("a new child beside an unclaimed one", () => {
  const changing: Program = (ctx, run) => ctx.skein.run(echo, run);
  const unclaimed = one("did not claim the earlier child");

  test("is a problem when the task succeeds, also in a manual retry", async () => {
    expect([await resultOf(twice(changing)), problems]).toEqual([2, unclaimed]);
    expect([await resultOfRetry(twice(changing, RangeError)), problems]).toEqual([2, unclaimed]);
  });

  test("is a problem when the task fails permanently", async () => {
    const failing: Program = (ctx, run) => twice(changing)(ctx, run).then(() => fail(RangeError));
    await expect(resultOf(failing)).rejects.toThrow("planned");
    expect(problems).toEqual(unclaimed);
  });

  test("is a problem once its step has finished", async () => {
    await resultOf(async (ctx, run) => {
      await ctx.step("pay", () => twice(changing)(ctx, run));
      if (run === 2) fail();
    });
    expect(problems).toEqual(one('A replay of the step "pay" created'));
  });

  test("is a problem at a suspension if it has happened twice", async () => {
    const job = await start(async (ctx, run) => {
      await changing(ctx, run);
      await (run < 3 ? fail() : ctx.sleep("long", "1d"));
    });
    await expect.poll(() => problems, { timeout: 30_000 }).toEqual(unclaimed);
    await job.cancel();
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
  test.each([1, 3])("an earlier iteration's child is a problem in round %i", async (round) => {
    await resultOf(loop(round, () => "next"));
    expect(problems).toEqual(one("from before its last checkpoint"));
  });

  test("a changed child of the repeated iteration is a problem", async () => {
    await resultOf(loop(2, (round, run) => [round, run]));
    expect(problems).toEqual(one("did not claim"));
  });

  test.each<[string, Program]>([
    ["skipped iterations and children that every attempt needs", loop(2, (round) => round)],
    ["equal children since the last checkpoint", loop(2, (round) => Math.min(round, 2))],
  ])("%s are no problem", async (_, correct) => {
    await resultOf(correct);
    expect([runs, problems]).toEqual([2, []]);
  });
});

// What a workflow may await outside its steps, seen through `runTask`.

import { setImmediate, setTimeout as pause } from "node:timers/promises";
import pLimit from "p-limit";
import { beforeEach, describe, expect, test } from "vitest";
import { defineTask, type TaskContext } from "../sdk/index.ts";
import { runTask } from "./run-task.ts";
import type { RunTaskOptions } from "./run-task-types.ts";

type Flow = (ctx: TaskContext) => Promise<unknown>;

let effects: string[];
const effect = (name: string) => () => void effects.push(name);
beforeEach(() => void (effects = []));

function taskOf(flow: Flow, name = "flow") {
  const retry = { attempts: 3 };
  return defineTask({ name, retry, run: (_: null, ctx) => flow(ctx), undo: effect("undo") });
}

const ran = (flow: Flow, options?: RunTaskOptions) => runTask(taskOf(flow), null, options);
const refusal = { code: "unrecorded_await", hint: expect.stringContaining("ctx.step(") };
const day = { timeout: "1d" } as const;
const child = defineTask({ name: "child", run: effect("child") });

describe.each<[string, () => Promise<unknown>]>([
  ["a timer", () => pause(1)],
  ["an immediate", () => setImmediate()],
  ["a tick", () => new Promise((resolve) => process.nextTick(resolve))],
])("after %s", (_, foreign) => {
  test.each<[string, Flow]>([
    ["a step", (ctx) => ctx.step("late", effect("late"))],
    ["a sleep", (ctx) => ctx.sleep("late", "1s")],
    ["a wait", (ctx) => ctx.waitFor("late", day)],
    ["a stop", (ctx) => ctx.stopWaiting("late")],
    ["an invoke", (ctx) => ctx.invoke("late", child, null)],
  ])("%s is refused before it begins, and nothing is retried or undone", async (_call, call) => {
    const flow = ran(async (ctx) => {
      effects.push("start");
      await ctx.step("first", effect("first"));
      await foreign();
      return call(ctx);
    });
    await expect(flow).rejects.toMatchObject(refusal);
    await expect(flow).rejects.toThrow('between "first" and "late"');
    expect(effects).toEqual(["start", "first"]);
  });
});

test.each<[string, Flow]>([
  [
    "it catches the refusal",
    async (ctx) => {
      await pause(1);
      await ctx.step("charge", effect("charge")).catch(() => ctx.step("refund", effect("refund")));
    },
  ],
  [
    "ctx.unrecorded follows the await",
    async (ctx) => {
      await pause(1);
      await ctx.unrecorded(() => pause(1));
      await ctx.step("charge", effect("charge"));
    },
  ],
  [
    "ctx.put follows the await",
    async (ctx) => {
      await pause(1);
      await ctx.put(Buffer.from("text"));
      await ctx.step("charge", effect("charge"));
    },
  ],
  [
    "the await is in a branch beside a wait",
    async (ctx) => {
      const asked = pause(20).then(() => ctx.step("ask", effect("ask")));
      await ctx.waitFor("approved", day);
      return asked;
    },
  ],
  [
    "a race of earlier waits begins after the await",
    async (ctx) => {
      const waits = ["yes", "no"].map((name) => ctx.waitFor(name, day));
      await pause(20);
      return Promise.race(waits);
    },
  ],
  [
    "a slower step hides the await",
    async (ctx) => {
      const slow = ctx.step("slow", () => pause(30));
      await pause(1);
      await slow;
      await ctx.step("charge", effect("charge"));
    },
  ],
  [
    "a step is made inside ctx.unrecorded",
    (ctx) => ctx.unrecorded(() => ctx.step("charge", effect("charge"))),
  ],
  [
    "ctx.unrecorded awaits a step",
    (ctx) => {
      const step = ctx.step("load", () => 1);
      return ctx.unrecorded(() => step);
    },
  ],
])("a workflow is refused if %s", async (_, flow) => {
  await expect(ran(flow)).rejects.toMatchObject({ code: "unrecorded_await" });
  expect(effects).toEqual([]);
});

test("a child's refusal is no failure that its parent could catch", async () => {
  const late = taskOf((ctx) => pause(1).then(() => ctx.step("late", effect("late"))), "late");
  const flow = ran((ctx) => ctx.invoke("late", late, null).catch(effect("caught")));
  await expect(flow).rejects.toMatchObject(refusal);
  expect(effects).toEqual([]);
});

test("a refused job leaves a limiter that it shares with others", async () => {
  const limit = pLimit(1);
  const charge: Flow = (ctx) => limit(() => ctx.step("charge", () => pause(5)));
  const ends = await Promise.allSettled([ran(charge), ran(charge), ran(charge)]);
  expect(ends.map(({ status }) => status)).toEqual(["fulfilled", "rejected", "rejected"]);
  expect(limit.activeCount).toBe(0);
});

test.each<[string, (ctx: TaskContext) => Promise<unknown>]>([
  ["ctx.unrecorded", (ctx) => ctx.unrecorded(() => pause(1))],
  [
    "a failed ctx.unrecorded",
    (ctx) => ctx.unrecorded(() => Promise.reject(new Error())).catch(() => {}),
  ],
  ["nested calls of ctx.unrecorded", (ctx) => ctx.unrecorded(() => ctx.unrecorded(() => pause(1)))],
  ["ctx.put and its file", async (ctx) => (await ctx.put(Buffer.from("text"))).text()],
  ["the path of a file", async (ctx) => (await ctx.put(Buffer.from("text"))).path()],
  ["checkpoints", (ctx) => ctx.lastCheckpoint().then(() => ctx.checkpoint(1, null))],
  ["ctx.kept", (ctx) => ctx.kept("model")],
  ["ctx.gang", (ctx) => ctx.gang.barrier()],
  [
    "a chain of promises",
    async () => await Promise.all([1, 2].map((n) => Promise.resolve(n).then(String))),
  ],
  [
    "its own limiter",
    (ctx) => pLimit(2).map([1, 2, 3, 4], (n) => ctx.step(`item ${n}`, () => pause(5 - n))),
  ],
  [
    "steps inside a step, after I/O",
    (ctx) => ctx.step("outer", () => pause(1).then(() => ctx.step("inner", () => 1))),
  ],
])("a workflow may await %s", async (_, between) => {
  await ran(async (ctx) => {
    await ctx.step("first", effect("first"));
    await between(ctx);
    await ctx.sleep("night", "1d");
    await ctx.step("last", effect("last"));
  });
  expect(effects).toEqual(["first", "last"]);
});

test("code after the last call may await anything, also a step that is still running", async () => {
  const { result } = await ran(async (ctx) => {
    const last = ctx.step("last", () => pause(5, "done"));
    void ctx.waitFor("stop", day);
    await pause(1);
    return await last;
  });
  expect(result).toBe("done");
});

describe("ctx.unrecorded", () => {
  test("runs in every replay, and is not recorded", async () => {
    const { result, steps } = await ran(async (ctx) => {
      const secret = await ctx.unrecorded(() => pause(1, `secret ${ctx.attempt}`));
      await ctx.sleep("night", "1d");
      return secret;
    });
    expect([result, steps.map(({ name }) => name)]).toEqual(["secret 2", ["night"]]);
  });

  test("cannot change which branch takes a number, however long it takes", async () => {
    const { result } = await ran(async (ctx) => {
      let count = 0;
      const branch = async (id: string, ms: number) => {
        await ctx.unrecorded(() => pause(ctx.attempt === 1 ? ms : 20 - ms));
        return ctx.step(`item ${count++}`, () => id);
      };
      const ids = await Promise.all([branch("a", 19), branch("b", 1)]);
      await ctx.sleep("night", "1d");
      return ids;
    });
    expect(result).toEqual(["a", "b"]);
  });

  test("keeps the winner of a race that begins after it", async () => {
    const options = { events: { yes: "yes", no: "no" }, eventDelays: { no: "1h", yes: "2h" } };
    const { result } = await ran(async (ctx) => {
      const waits = ["yes", "no"].map((name) => ctx.waitFor(name, day));
      await ctx.unrecorded(() => pause(20));
      const winner = await Promise.race(waits);
      await Promise.all(waits);
      return winner;
    }, options);
    expect(result).toBe("no");
  });

  test("that fails in a replay uses an attempt, and parks nothing", async () => {
    const { attempts } = await ran(async (ctx) => {
      await ctx.unrecorded(() => (ctx.attempt === 2 ? Promise.reject(new Error("503")) : null));
      await ctx.sleep("night", "1d");
    });
    expect(attempts).toBe(3);
  });
});

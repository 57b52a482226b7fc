// Limits on calls in `runTask`, which also tests the step engine's part of them.

import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { defineLimit, defineTask, type TaskContext } from "../sdk/index.ts";
import { runTask } from "./run-task.ts";

const one = defineLimit({ name: "one", concurrency: 1 });
const hourly = defineLimit({ name: "hourly", rate: "1/1h" });
const tokens = defineLimit({ name: "tokens", rate: "100/1h" });
const customer = defineLimit({ name: "customer", concurrency: 1, per: "tenant" });
const host = defineLimit({ name: "host", rate: "1/1h", per: "key" });

const run = <T>(act: (ctx: TaskContext) => Promise<T>, more = {}) =>
  runTask(defineTask({ name: "t", ...more, run: (_: null, ctx) => act(ctx) }), null);
const hoursOf = ({ elapsedMs }: { elapsedMs: number }) => Math.round(elapsedMs / 3_600_000);

test("parallel steps keep a concurrency, and each runs once", async () => {
  const calls: string[] = [];
  const call = async (name: string) => {
    calls.push(name);
    await setImmediate();
    calls.push(name.toUpperCase());
  };
  const ran = await run((ctx) =>
    Promise.all(["a", "b", "c"].map((name) => ctx.step(name, () => call(name), { uses: [one] }))),
  );
  expect(calls.join("")).toBe("aAbBcC");
  expect(ran.elapsedMs).toBe(0);
});

test("each try of a step pays, and a replay does not", async () => {
  let tries = 0;
  const ran = await run(async (ctx) => {
    const flaky = () => (++tries < 3 ? Promise.reject(new Error("no")) : tries);
    const value = await ctx.step("flaky", flaky, { uses: [hourly], retry: { attempts: 3 } });
    await ctx.sleep("pause", 1);
    return value;
  });
  expect([ran.result, hoursOf(ran)]).toEqual([3, 2]);
});

test("a task's own limits are charged for each attempt", async () => {
  expect(hoursOf(await run((ctx) => ctx.sleep("pause", 1), { uses: [hourly] }))).toBe(1);
});

test("keys have allowances of their own", async () => {
  const ran = await run(async (ctx) => {
    for (const [at, key] of ["a", "b", "a"].entries())
      await ctx.step(`get ${at}`, () => {}, { uses: [{ limit: host, key }] });
  });
  expect(hoursOf(ran)).toBe(1);
});

test("a corrected cost frees the rest of the estimate", async () => {
  const ran = await run(async (ctx) => {
    for (const name of "abc")
      await ctx.step(name, () => ctx.setCost(tokens, 1), { uses: [{ limit: tokens, cost: 90 }] });
  });
  expect(ran.elapsedMs).toBe(0);
  await expect(run((ctx) => ctx.step("a", () => ctx.setCost(tokens, 1)))).rejects.toThrow(
    "neither this task nor the running step uses",
  );
});

test("a step that loses a race while it waits still makes its call before the task ends", async () => {
  const calls: string[] = [];
  const ran = await run(async (ctx) => {
    const step = (name: string) => ctx.step(name, () => calls.push(name), { uses: [hourly] });
    await step("a");
    return Promise.race([step("b"), ctx.sleep("deadline", "1m").then(() => "late")]);
  });
  expect([ran.result, calls]).toEqual(["late", ["a", "b"]]);
});

test("stopWaiting ends a step that waits for its limits", async () => {
  const calls: string[] = [];
  const ran = await run(async (ctx) => {
    const step = (name: string) => ctx.step(name, () => calls.push(name), { uses: [hourly] });
    await step("a");
    await Promise.race([step("b"), ctx.sleep("deadline", "1m")]);
    return ctx.stopWaiting("b");
  });
  expect([ran.result, calls, hoursOf(ran)]).toEqual([null, ["a"], 0]);
});

test("a once step that waits has not started, so it runs after the suspension", async () => {
  const ran = await run(async (ctx) => {
    await ctx.step("a", () => 1, { uses: [hourly] });
    return ctx.step("b", () => 2, { uses: [hourly], once: true });
  });
  expect([ran.result, hoursOf(ran)]).toEqual([2, 1]);
});

test("what a cluster refuses is refused", async () => {
  const step = (uses: never) => (ctx: TaskContext) => ctx.step("s", () => {}, { uses });
  await expect(run(step([{ limit: tokens, cost: 101 }] as never))).rejects.toThrow("can never fit");
  await expect(run(step([hourly] as never), { uses: [hourly] })).rejects.toThrow("already uses");
  await expect(run(step([host] as never))).rejects.toThrow("no key is given");
  await expect(run((ctx) => ctx.step("outer", () => step([one] as never)(ctx)))).rejects.toThrow(
    'inside the step "outer"',
  );
  const uses = [{ limit: tokens, cost: { from: "tokens" } }];
  await expect(run(async () => {}, { uses })).rejects.toThrow("has no such field");
});

test("a child may not need the concurrency of its parent's tenant", async () => {
  const child = defineTask({ name: "child", uses: [customer], run: () => 1 });
  const invoking = (options: { tenant?: string }) =>
    run((ctx) => ctx.invoke("c", child, undefined, options), { uses: [customer] });
  await expect(invoking({})).rejects.toThrow("already holds the concurrency of limit customer");
  expect((await invoking({ tenant: "other" })).result).toBe(1);
});

test.for([
  [{ name: "a b", concurrency: 1 }, "not a valid name"],
  [{ name: "a" }, "neither a concurrency nor a rate"],
  [{ name: "a", concurrency: 0 }, "positive integer"],
  [{ name: "a", rate: "fast" }, "rate"],
  [{ name: "a", concurrency: 1, per: "user" }, "per must be"],
] as const)("defineLimit refuses %j", ([options, text]) => {
  expect(() => defineLimit(options as never)).toThrow(text);
});

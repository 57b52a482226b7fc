// What an app's `wrap` and the code that the function has left behind can still do after a suspension.

import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { endReasons } from "../../../protocol/model.ts";
import type { StepRecord } from "../../../protocol/model/steps.ts";
import { nodeTimers, type StepPort } from "../../steps/step-port.ts";
import type { AttemptHost, RunnerAttempt } from "./slot-attempt.ts";
import type { SlotTaskContext } from "./slot-context.ts";
import { FunctionRunner } from "./slot-function.ts";
import { processScope } from "./process-scope.ts";
import { SlotSkein } from "./slot-skein.ts";

type Ctx = SlotTaskContext;

/** Resolves to the attempt's end. Its worker knows every kept name, and gives no task token. */
function attempt(
  wrap: (ctx: Ctx, next: () => Promise<void>) => unknown,
  run: (ctx: Ctx) => unknown = (ctx) => ctx.sleep("night", "1d"),
  job: Partial<RunnerAttempt["job"]> = {},
): Promise<{ code: number; value: string }> {
  const records: StepRecord[] = [];
  const exchange: StepPort["exchange"] = async ({ add = [], after, wait }) => {
    if (wait) await new Promise(() => {});
    for (const ask of add) records.push({ value: "0", ...ask });
    return { records: records.slice(after), holdsUp: false };
  };
  const spy = vi.spyOn(SlotSkein.prototype, "stepPort").mockReturnValue({ exchange } as StepPort);
  onTestFinished(() => spy.mockRestore());
  const files = { kept: async () => "kept", ask: () => Promise.reject(new Error("no task token")) };
  return new Promise((resolve) => {
    let isRunning = true;
    const host = {
      scope: { ...processScope, app: { wrap }, codeOf: () => "v1" },
      files,
      abandoned: { watch() {} },
      filesOf: () => files,
      isRunning: () => isRunning,
      within: (_: unknown, act: () => unknown) => act(),
      end(_: unknown, code: number, value: string) {
        isRunning = false;
        resolve({ code, value });
      },
    } as unknown as AttemptHost;
    const task = { name: "order", run: (_: unknown, ctx: unknown) => run(ctx as Ctx) };
    const given = {
      input: "null",
      failures: 0,
      startedAt: performance.now(),
      job: { name: "order", labels: {}, finalErrors: [], ...job },
    };
    new FunctionRunner(host, { task, setup: undefined }).run(given as unknown as RunnerAttempt);
  });
}

const refusal = (text: string) => ({ value: expect.stringContaining(text) });

test("a wrapper's step works before next(), and fails the attempt after a suspension", async () => {
  const ran: string[] = [];
  const end = await attempt(async (ctx, next) => {
    await ctx.step("before", () => ran.push("before"));
    await next();
    await ctx.step("after", () => ran.push("after"));
  });
  expect(end).toMatchObject({
    code: endReasons.error.code,
    ...refusal("after next() had settled"),
  });
  expect(ran).toEqual(["before"]);
});

test.each([undefined, () => 7])("a wrapper's wait does not outlast next() (%#)", async (run) => {
  const end = await attempt((ctx, next) => Promise.all([ctx.sleep("own", "1d"), next()]), run);
  expect(end).toMatchObject(refusal("after next() had settled"));
});

test("a wrapper cannot run the task inside a step", async () => {
  const end = await attempt((ctx, next) => ctx.step("all", next));
  expect(end).toMatchObject(refusal("next() inside the step"));
});

test("after a suspension the wrapper has a connection, also one that it took before", async () => {
  const got: unknown[] = [];
  const end = await attempt(async (ctx, next) => {
    const early = ctx.skein;
    await next();
    for (const skein of [early, ctx.skein])
      got.push(await skein.kept("a"), await skein.client.status().catch(String));
  });
  expect(got).toEqual(["kept", "Error: no task token", "kept", "Error: no task token"]);
  expect(end.code).toBe(endReasons.suspended.code);
});

test("while the wrapper goes on, no call of the code that the function left behind settles", async () => {
  let wake = () => {};
  const woken = new Promise<void>((resolve) => (wake = resolve));
  const seen: string[] = [];
  const leftBehind = (ctx: Ctx) => {
    seen.push("called");
    const calls = [ctx.skein.kept("a"), ctx.kept("a"), ctx.step("late", () => 1)];
    for (const call of calls) void call.catch(() => {}).then(() => seen.push("settled"));
  };
  const wrap = async (ctx: Ctx, next: () => Promise<void>) => {
    await next();
    await ctx.skein.kept("a");
    wake();
    await setImmediate();
  };
  const end = await attempt(wrap, (ctx) => {
    void woken.then(() => leftBehind(ctx));
    ctx.signal.addEventListener("abort", () => leftBehind(ctx));
    return ctx.sleep("night", "1d");
  });
  expect([end.code, seen]).toEqual([endReasons.suspended.code, ["called", "called"]]);
});

test("an attempt that returns to an open wait is suspended before its run timeout", async () => {
  const timers = vi.spyOn(nodeTimers, "after");
  onTestFinished(() => timers.mockRestore());
  const remind = async (ctx: Ctx) => {
    const paid = ctx.waitFor("paid", { timeout: "7d" });
    await ctx.step("remind", () => {});
    return paid;
  };
  const end = await attempt((_, next) => next(), remind, { runMs: 100 });
  expect(end.code).toBe(endReasons.suspended.code);
  expect(timers.mock.lastCall?.[0]).toBeLessThanOrEqual(50);
});

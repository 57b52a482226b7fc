// Tasks with steps, for steps.test.ts. It runs them both as an app and from bundles.

import { setTimeout } from "node:timers/promises";
import { createProducer } from "../producer/index.ts";
import { defineApp, defineTask } from "../sdk/index.ts";

/** What has happened in this process. */
const seen: string[] = [];

export const app = defineApp({
  name: "steps",
  async wrap(ctx, next) {
    await next();
    seen.push(`wrapped ${ctx.name} ${ctx.attempt} ${ctx.signal.aborted}`);
    if (ctx.name === "napper" && ctx.signal.aborted)
      void createProducer({ skein: ctx.skein }).enqueue("double", 4, { id: "of the wrapper" });
  },
});

export const double = defineTask({
  name: "double",
  run(n: number) {
    if (n < 0) throw new RangeError("negative");
    return 2 * n;
  },
});

export const order = defineTask({
  name: "order",
  retry: { attempts: 2, backoff: 0 },
  async run(_: null, ctx) {
    const first = await ctx.step("reserve", async () => ({
      attempt: ctx.attempt,
      text: "x".repeat(100_000),
      file: await ctx.put("label"),
    }));
    const paid = await ctx.waitFor<number>("paid", { timeout: "1h" });
    const doubled = await ctx.invoke("double", double, paid ?? 0);
    const all = await ctx.invokeAll("all", double, [1, 2]);
    const failed = await ctx.invoke("negative", double, -1).catch((error: Error) => error.message);
    const missed = await ctx.waitFor("never", { timeout: 20 });
    const reserved = [first.attempt, first.text.length, await first.file.text()];
    return { reserved, doubled, all, failed, missed };
  },
});

export const bulky = defineTask({ name: "bulky", run: (): unknown => new Blob([]) });

export const tolerant = defineTask({
  name: "tolerant",
  async run(_: null, ctx) {
    const outcomes = await ctx.invokeAllSettled("some", double, [1, -1, 3]);
    const [unstored] = await ctx.invokeAllSettled("unstored", bulky, [null]);
    await ctx.waitFor("checked", { timeout: "1h" });
    return { outcomes, unstored: unstored?.state };
  },
});

export const napper = defineTask({
  name: "napper",
  run: (_: null, ctx) => ctx.waitFor("nap", { timeout: 300 }),
});

/** Leaves behind calls and errors that must not disturb its neighbours. */
export const untidy = defineTask({
  name: "untidy",
  perSlot: 10,
  async run(_: null, ctx) {
    const pid = await ctx.step("pid", () => process.pid);
    if (ctx.attempt === 1) {
      void setTimeout(60_000, undefined, { signal: ctx.signal });
      const leave = async () => {
        await setTimeout(20);
        void ctx.put("late").finally(() => seen.push("settled"));
        void ctx.skein.run(double, 1).finally(() => seen.push("settled"));
        seen.push("threw");
        throw new Error("left behind");
      };
      ctx.signal.addEventListener("abort", () => void leave());
    }
    await ctx.waitFor("nap", { timeout: 300 });
    return { isSameProcess: pid === process.pid, seen: [...seen] };
  },
});

export const poller = defineTask({
  name: "poller",
  timeouts: { run: "1h" },
  async run(rounds: number, ctx) {
    for (let round = 0; round < rounds; round++) {
      await ctx.step(`look ${round}`, () => round);
      await ctx.sleep(`pause ${round}`, 2);
    }
    return ctx.attempt;
  },
});

// The app of queues.test.ts.

import { once } from "node:events";
import { randomUUID } from "node:crypto";
import { createProducer } from "../producer/index.ts";
import { defineTask } from "../sdk/index.ts";

export const echo = defineTask({ name: "echo", run: (input: unknown) => input });

export const refuse = defineTask({
  name: "refuse",
  run(message: string) {
    throw new RangeError(message);
  },
});

export const busy = defineTask({
  name: "busy",
  async run(_: null, ctx) {
    ctx.progress(40, "halfway");
    await once(ctx.signal, "abort");
  },
});

export const approve = defineTask({
  name: "approve",
  async run(_: null, ctx) {
    const drawn = await ctx.step("draw", () => randomUUID());
    return { drawn, answer: await ctx.waitFor("answer", { timeout: "1h" }) };
  },
});

export const count = defineTask({
  name: "count",
  run: (queue: string, ctx) =>
    Promise.all(
      [createProducer({ skein: ctx.skein }), createProducer()].map((jobs) =>
        jobs.queue(queue).counts(),
      ),
    ),
});

export const render = defineTask({
  name: "render",
  async run(_: null, ctx) {
    await ctx.step("draft", () => {
      ctx.progress(10);
      ctx.progress(60, "drafted");
    });
    await ctx.waitFor("proof", { timeout: "1h" });
    await ctx.sleep("dry", "1h");
  },
});

export const book = defineTask({
  name: "book",
  async run(isFull: boolean, ctx) {
    await ctx.step("reserve", () => 1);
    if (isFull) throw new RangeError("It is full.");
    await ctx.sleep("stay", "1h");
  },
  async undo(isFull, ctx) {
    if (!isFull) await ctx.invoke("refund", approve, null);
  },
});

/** Continues if its child is cancelled before it. */
export const tolerant = defineTask({
  name: "tolerant",
  run: (_: null, ctx) => ctx.invoke("ask", approve, null).catch(() => "continued"),
});

export const offboard = defineTask({
  name: "offboard",
  run: async (tenant: string, ctx) =>
    (await createProducer({ skein: ctx.skein }).where({ tenant }).cancel()).done,
});

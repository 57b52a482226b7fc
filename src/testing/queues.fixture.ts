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
    Promise.all([ctx.skein, createProducer()].map((jobs) => jobs.queue(queue).counts())),
});

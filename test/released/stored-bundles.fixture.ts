// A task of today's SDK that uses the replacements of the removed names.

import { connect, defineTask } from "skein";
import { createProducer } from "skein/producer";

export const echo = defineTask({ name: "echo", run: (n: number) => n });

export const current = defineTask({
  name: "current",
  timeouts: { idle: "1m" },
  async run(_: null, ctx) {
    await ctx.checkpoint(1, new Set([2]));
    const once = await ctx.step("once", ({ signal }) => signal.aborted, { once: true });
    const producers = [
      createProducer(),
      createProducer({ skein: ctx.skein }),
      createProducer({ skein: await connect() }),
    ];
    const queues = await Promise.all(producers.map((jobs) => jobs.queue("default").settings()));
    return {
      saved: await ctx.lastCheckpoint(),
      queues: queues.map(({ name }) => name),
      once,
      child: await ctx.skein.run(echo, 3, { timeouts: { idle: "1m" }, onFailure: "hold" }),
    };
  },
});

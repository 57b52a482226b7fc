// The tasks that 0.11.0 has bundled, for jobs, a schedule and a service.

import { connect, defineTask } from "skein";
import { createProducer } from "skein/producer";
import { echo, oldOptions } from "./tasks.mjs";

const double = (jobs, id) => jobs.enqueue("double", 21, { ...oldOptions, id });

export const named = defineTask({
  name: "named",
  async run(_, ctx) {
    const { skein } = ctx;
    const { jobId } = await double(skein, "own");
    await skein.enqueueMany([
      { task: "double", input: 1, id: "many", tenant: "acme", ...oldOptions },
    ]);
    await double(await connect(), "connected");
    await double(createProducer(), "producer");
    await double(createProducer({ skein }), "through");
    const results = ["own", "many", "connected", "producer", "through"].map((id) =>
      skein.job("double", id).result(),
    );
    const doubled = await Promise.all(results);
    return {
      jobId,
      doubled,
      sql: skein.sql("double", 2, { id: "sql", ...oldOptions }),
      queue: (await skein.queue("default").settings()).name,
      where: await skein.where({ tenant: "acme" }).count(),
      endTokens: await skein.client.endTokens("nobody").catch(({ code }) => code),
    };
  },
});

export const payload = defineTask({
  name: "payload",
  run: async (file, { skein }) => Buffer.from(await skein.payload(file)).toString(),
});

export const steps = defineTask({
  name: "steps",
  async run(_, ctx) {
    const flaky = () => (ctx.isLastAttempt ? ctx.maxAttempts : Promise.reject(new Error("early")));
    const once = await ctx.step("once", ({ signal }) => signal.aborted, { once: true });
    const retried = await ctx.step("retried", flaky, { retry: { attempts: 2, backoff: "1ms" } });
    return { once, retried, invoked: await ctx.invoke("child", echo, 7, oldOptions) };
  },
});

export const undone = defineTask({
  name: "undone",
  async run(_, ctx) {
    await ctx.step("charge", () => "paid", { once: true });
    throw new Error("out of stock");
  },
  undo: (_, ctx, { begun }) => ctx.skein.enqueue("note", begun, { id: "begun" }),
});

export const served = defineTask({
  name: "served",
  async run(id, ctx) {
    await ctx.save(1, null);
    await double(ctx.skein, id);
    await double(await connect(), `${id}-connected`);
    const { type, data } = await ctx.skein.run(echo, Buffer.from("ab"));
    return { saved: (await ctx.saved()) ?? "nothing", type, data };
  },
});

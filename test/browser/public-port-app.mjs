// The application of public-port.test.ts. It plays the scene that its argument names, and prints what it saw as JSON.

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { createProducer } from "skein/producer";
import { createWorker, defineTask } from "skein/worker";

const large = "x".repeat(3 * 2 ** 20);
const database = process.env.SKEIN_URL ? undefined : process.env.DATABASE_URL;
const worker = createWorker({ app: "shop", database });
const { jobs } = worker;

const repeat = defineTask({ name: "repeat", run: ({ text, times }) => text.repeat(times) });
const order = defineTask({
  name: "order",
  async run(text, ctx) {
    ctx.log.info("the order has begun");
    for (const n of [1, 2, 3]) await ctx.step(`emit ${n}`, () => ctx.emit(n));
    const upper = await ctx.step("upper", () => text.toUpperCase());
    await ctx.sleep("nap", 50);
    return ctx.invoke("double", repeat, { text: upper, times: 2 });
  },
});
const held = defineTask({
  name: "held",
  async run(_, ctx) {
    const released = once(process, "SIGUSR2");
    await ctx.step("before", () => ctx.log.info("before the pause"));
    console.error("holding");
    await ctx.unrecorded(() => released);
    await ctx.step("after", () => ctx.log.info("after the pause"));
    return ctx.attempt;
  },
});

const start = async (task, input) => jobs.job(task, (await jobs.enqueue(task, input)).id);
const run = async (task, input) => (await start(task, input)).result();

const scenes = {
  async work() {
    const job = await start("order", large);
    const values = [];
    for await (const event of job.stream()) if ("value" in event) values.push(event.value);
    const isIntact = (await job.result()) === large.toUpperCase().repeat(2);
    for (let times = 0; times < 20; times++) await run("repeat", { text: "a", times });
    return { values, isIntact };
  },
  async produce() {
    const producer = createProducer();
    let created = 0;
    for (let times = 0; times < 20; times++) {
      const job = await producer.enqueue("repeat", { text: "p", times });
      await producer.job("repeat", job.id).result();
      if (job.created) created++;
    }
    return { created };
  },
  async tooLarge() {
    const input = await run("repeat", { text: large, times: 1 }).catch(String);
    const result = await run("repeat", { text: "y", times: large.length }).catch(String);
    return { input, result };
  },
  async hold() {
    const job = await start("held", null);
    let attempt;
    void job.result().then((result) => (attempt = result));
    do {
      await run("repeat", { text: "sent on a link", times: 0 });
      await sleep(100);
    } while (!attempt);
    return { attempt };
  },
};

worker.on("problem", ({ message }) => console.error(`problem: ${message}`));
await worker.handle(repeat).handle(order).handle(held).start();
console.log(JSON.stringify(await scenes[process.argv[2]]()));
await worker.close();

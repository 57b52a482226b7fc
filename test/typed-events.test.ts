// A task's `events` and `emits`, through every entry point. `npm run types` checks the functions that are never called.

import { expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import { createProducer, type NamedJob, type Producer } from "../src/producer/index.ts";
import { defineTask, typeOnly, type Skein, type Task } from "../src/sdk/index.ts";
import type { JobHandle, TaskContext, TaskStream, TypedContext } from "../src/sdk/index.ts";
import { fakeTaskContext, runTask, type RanTask } from "../src/testing/index.ts";
import type * as hosted from "../src/worker/hosted/index.ts";

interface Payment {
  cents: number;
}
interface Progress {
  percent: number;
}
interface OrderEvents {
  paid: Payment;
  shipped: true;
  booked: { at: Date };
  [name: `approved:${number}`]: { by: string };
}

const day = { timeout: "1d" } as const;

const order = defineTask({
  name: "order",
  run: async ({ id }: { id: number }, ctx) => {
    const payment = await ctx.waitFor("paid", day);
    await ctx.step("tell", () => ctx.emit({ percent: 100 }));
    return { id, cents: payment?.cents ?? 0 };
  },
  events: typeOnly<OrderEvents>(),
  emits: typeOnly<Progress>(),
});

const app = {
  order,
  refund: defineTask({
    name: "refund",
    input: z.object({ id: z.number().default(1) }),
    events: typeOnly<{ refunded: number; closed: undefined }>(),
    setup: () => ({ rate: 2 }),
    run: async ({ id }, ctx) => {
      ctx.emit("any value");
      expectTypeOf(await ctx.waitFor("closed", day)).toEqualTypeOf<true | null>();
      return id * ctx.setup.rate * ((await ctx.waitFor("refunded", day)) ?? 0);
    },
  }),
  clock: defineTask({
    name: "clock",
    emits: typeOnly<{ at: Date }>(),
    run: (_: null, ctx) => ctx.waitFor<number>("any name", day),
  }),
  twice: defineTask<number, number>({ name: "twice", run: (n) => 2 * n }),
};

function inTasks(plain: (ctx: TaskContext) => void, full: (ctx: Required<TaskContext>) => void) {
  const helper = (ctx: TypedContext<{ paid: Payment }>) => ctx.waitFor("paid", day);
  const declared = { events: typeOnly<OrderEvents>(), emits: typeOnly<Progress>() };
  defineTask({
    name: "checked",
    ...declared,
    run: async (round: number, ctx) => {
      expectTypeOf(await ctx.waitFor("paid", day)).toEqualTypeOf<{ cents: number } | null>();
      expectTypeOf(await ctx.waitFor<Payment>("paid", day)).toEqualTypeOf<Payment | null>();
      expectTypeOf(await ctx.stopWaiting("booked")).toEqualTypeOf<{ at: Date } | null>();
      const approval = await ctx.waitFor(`approved:${round}`, day);
      expectTypeOf(approval).toEqualTypeOf<{ by: string } | null>();
      // @ts-expect-error The name is misspelled.
      await ctx.waitFor("payed", day);
      // @ts-expect-error The name is misspelled.
      await ctx.stopWaiting("payed");
      // @ts-expect-error A type argument does not allow other names.
      await ctx.waitFor<Payment>("payed", day);
      // @ts-expect-error The type argument contradicts the declaration.
      await ctx.waitFor<string>("paid", day);
      // @ts-expect-error So does the variable's type.
      const _text: string | null = await ctx.waitFor("paid", day);
      // @ts-expect-error The timeout is missing.
      await ctx.waitFor("paid");
      // @ts-expect-error The value has another type.
      ctx.emit({ percent: "all" });
      plain(ctx);
      full(ctx);
      await helper(ctx);
    },
    // @ts-expect-error An undo is checked too.
    undo: (_, ctx) => ctx.emit("undone"),
  });
  void helper(fakeTaskContext());

  const annotated = defineTask({
    name: "a",
    ...declared,
    run: (n: number, _ctx: TaskContext) => n,
  });
  expectTypeOf(annotated).toEqualTypeOf<
    Task<number, number, "a", OrderEvents, { percent: number }>
  >();
  // @ts-expect-error Explicit type arguments would drop the declaration.
  defineTask<number, number>({ name: "b", events: typeOnly<OrderEvents>(), run: (n) => n });
}

async function inProducers(skein: Skein, worker: hosted.HostedWorker) {
  const handling = worker.handle(order).handle(app.refund).handle(app.clock);
  const jobs = createProducer<typeof app>();
  for (const job of [jobs.job("order", "7"), handling.jobs.job("order", "7")]) {
    await job.send("paid", { cents: 1 }, { callTimeout: "1s" });
    await job.send("shipped");
    await job.send("booked", { at: new Date() });
    await job.send("approved:2", { by: "Ada" });
    // @ts-expect-error The name is misspelled.
    await job.send("payed", { cents: 1 });
    // @ts-expect-error The value has another type.
    await job.send("paid", { cents: "1" });
    // @ts-expect-error The value is missing.
    await job.send("paid");
    // @ts-expect-error This event belongs to another task.
    await job.send("refunded", 1);
    expectTypeOf(job.stream()).toEqualTypeOf<TaskStream<{ percent: number }>>();
    // @ts-expect-error The type argument contradicts the declaration.
    job.stream<string>();
    expectTypeOf(await job.result()).toEqualTypeOf<{ id: number; cents: number }>();
    job satisfies NamedJob;
  }
  await jobs.job("refund", "7").send("closed");
  expectTypeOf(await jobs.job("refund", "7").result()).toEqualTypeOf<number>();
  expectTypeOf(jobs.job("refund", "7").stream<string>()).toEqualTypeOf<TaskStream<string>>();
  expectTypeOf(jobs.job("clock", "7").stream()).toEqualTypeOf<TaskStream<{ at: Date }>>();

  const undeclared = jobs.job("twice", "7") satisfies NamedJob<number>;
  await undeclared.send("any name", { any: "value" });
  // @ts-expect-error This event belongs to another task.
  await undeclared.send("paid", { cents: 1 });
  const plain: Producer<Pick<typeof app, "twice">> = createProducer();
  expectTypeOf(plain.job("twice", "7")).toEqualTypeOf<NamedJob<number>>();

  jobs satisfies Producer;
  handling satisfies hosted.HostedWorker;

  const submitted = await skein.submit(order, { id: 7 });
  expectTypeOf(submitted.stream()).toEqualTypeOf<TaskStream<{ percent: number }>>();
  const mapped = (await skein.map(order, [{ id: 7 }])) satisfies JobHandle<unknown>;
  expectTypeOf(mapped.stream()).toEqualTypeOf<TaskStream<{ percent: number }>>();
  expectTypeOf(await skein.run(app.refund, {})).toEqualTypeOf<number>();
}

async function inGenericCode<App>(jobs: Producer<App>, task: Parameters<Producer<App>["job"]>[0]) {
  await jobs.job(task, "7").send("any name", 1);
  jobs.job(task, "7").stream<string>();
}

async function inTests() {
  const input = { id: 7 };
  await runTask(order, input, { events: { "approved:1": { by: "Ada" }, shipped: true } });
  await runTask(app.twice, 1, { events: { any: 1 }, eventDelays: { any: "1d" } });
  // @ts-expect-error The name is misspelled.
  await runTask(order, input, { events: { shipped: true, payed: { cents: 1 } } });
  // @ts-expect-error The value has another type.
  await runTask(order, input, { events: { paid: 1 } });
  // @ts-expect-error This event belongs to another task.
  await runTask(order, input, { eventDelays: { refunded: "1d" } });
  (await runTask(order, input)) satisfies RanTask<unknown>;
}

test("a task that declares its types runs like any other, and they are not part of its policy", async () => {
  const options = { events: { paid: { cents: 5 } }, eventDelays: { paid: "1h" } } as const;
  const { result, emitted } = await runTask(order, { id: 7 }, options);
  expect(result).toEqual({ id: 7, cents: 5 });
  expect(emitted.map(({ value }) => value.percent)).toEqual([100]);
  expect(order.policy).toEqual({});
  expectTypeOf([inTasks, inProducers, inGenericCode, inTests]).toBeArray();
  expectTypeOf<typeof hosted.typeOnly>().toEqualTypeOf(typeOnly);
});

test("a schema is refused, because nothing would validate with it", () => {
  const task = { name: "order", run: () => 1 };
  // @ts-expect-error It is not a typeOnly.
  expect(() => defineTask({ ...task, events: { paid: z.number() } })).toThrow(
    "order: events must be a typeOnly(), because its values are not validated at run time.",
  );
  // @ts-expect-error It is not a typeOnly.
  expect(() => defineTask({ ...task, emits: z.number() })).toThrow("emits must be a typeOnly()");
});

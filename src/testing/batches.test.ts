// Batch tasks in `runTask`, and their types.

import { expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import type { Producer } from "../producer/index.ts";
import { defineLimit, defineTask, type BatchContext, type TaskContext } from "../sdk/index.ts";
import { runTask } from "./index.ts";

const retry = { attempts: 2, backoff: 0 };

/** Runs a workflow that invokes a batch task with these inputs. */
async function invoked<Input>(
  inputs: Input[],
  run: (inputs: Input[], ctx: BatchContext) => readonly unknown[],
  batch = {},
) {
  const embed = defineTask({ name: "embed", batch: { size: 2, ...batch }, retry, run });
  const ingest = defineTask({
    name: "ingest",
    run: (_: null, ctx) => ctx.invokeAll("embed", embed, inputs as never[]),
  });
  return (await runTask(ingest, null, { context: { tenant: "ann" } })).result;
}

test("the inputs of an invokeAll run in batches, and one with an error is retried alone", async () => {
  const calls: string[][] = [];
  const result = await invoked(["a", "b", "c"], (texts) => {
    calls.push(texts);
    return texts.map((text) => (text === "b" && texts.length > 1 ? new Error("no") : text + text));
  });
  expect(result).toEqual(["aa", "bb", "cc"]);
  expect(calls).toEqual([["a", "b"], ["c"], ["b"]]);
});

test("a batch that throws is retried with the same inputs and key", async () => {
  const calls: string[] = [];
  await invoked(["a", "b"], (texts, ctx) => {
    if (calls.push(`${texts.join()} ${ctx.idempotencyKey}`) === 1) throw new Error("timed out");
    return texts;
  });
  expect(calls).toEqual([calls[0], calls[0]]);
});

test("only a batch that does not mix tenants has one", async () => {
  const tenants = (_: unknown, ctx: BatchContext) => [`${ctx.tenant} ${ctx.members[0]?.tenant}`];
  expect(await invoked([1], tenants)).toEqual(["ann ann"]);
  expect(await invoked([1], tenants, { mixTenants: true })).toEqual(["undefined ann"]);
});

test("what a cluster refuses is refused", async () => {
  await expect(invoked([1, 2], () => [1])).rejects.toThrow("returned 1 outcome for 2 inputs");
  const stepping = (_: unknown, ctx: unknown) => [(ctx as TaskContext).step("a", () => 1)];
  await expect(invoked([1], stepping)).rejects.toThrow("cannot call ctx.step");
  const keyless = invoked([{}], (all) => all, { key: { from: "model" } });
  await expect(keyless).rejects.toThrow("this input has no such field");
});

test("an error in the result of Promise.allSettled fails its input", async () => {
  const settled = await Promise.allSettled([Promise.reject(new Error("bounced"))]);
  await expect(invoked([1], () => settled)).rejects.toThrow("bounced");
  const verdict = { status: "rejected", reason: "spam" };
  expect(await invoked([1], () => [verdict])).toEqual([verdict]);
});

test("an ordered key, which would make batches of one, is refused", () => {
  const concurrency = { key: "account", hold: true };
  const define = () =>
    defineTask({ name: "book", batch: { size: 2 }, concurrency, run: (all: number[]) => all });
  expect(define).toThrow("cannot have an ordered key");
});

test("the first input of a batch exists for the compiler", () => {
  const input = z.object({ model: z.string() });
  const run = (model: string) => [model];
  const task = defineTask({
    name: "a",
    input,
    batch: { size: 1 },
    run: (all) => run(all[0].model),
  });
  return expect(runTask(task, { model: "m" })).resolves.toMatchObject({ result: "m" });
});

test("the inputs of a batch have one key", async () => {
  const inputs = ["s", "l", "s"].map((model) => ({ model }));
  const sizes = await invoked(inputs, (all) => all.map(() => all.length), {
    key: { from: "model" },
  });
  expect(sizes).toEqual([2, 1, 2]);
});

test("the inputs of a batch must share the keys of its limits", () => {
  const define = (batch: object, use: never) => () =>
    defineTask({
      name: "embed",
      batch: { size: 2, ...batch },
      uses: [use],
      run: (all: unknown[]) => all,
    });
  const customer = defineLimit({ name: "customer", concurrency: 1, per: "tenant" });
  const limit = defineLimit({ name: "model", concurrency: 1, per: "key" });
  const byModel = { limit, key: { from: "model" } } as never;
  expect(define({ mixTenants: true }, customer as never)).toThrow("which is per tenant");
  expect(define({}, byModel)).toThrow("must agree on their key for limit model");
  expect(define({ key: { from: "model" } }, byModel)).not.toThrow();
});

test("callers pass one input and get one result", async () => {
  const count = defineTask({
    name: "count",
    input: z.object({ text: z.string(), times: z.number().default(2) }),
    batch: { size: 10 },
    setup: () => 1,
    run: async (inputs, ctx) => {
      expectTypeOf(inputs[0]).toEqualTypeOf<{ text: string; times: number }>();
      expectTypeOf(ctx).toEqualTypeOf<BatchContext<number>>();
      return inputs.map(async ({ text, times }) => text.length * times || new Error("empty"));
    },
  });
  const uses = async (jobs: Producer<{ count: typeof count }>, ctx: TaskContext) => {
    const { id } = await jobs.enqueue("count", { text: "a" });
    expectTypeOf(await jobs.job("count", id).result()).toEqualTypeOf<number>();
    expectTypeOf(await ctx.invoke("one", count, { text: "a" })).toEqualTypeOf<number>();
    expectTypeOf(await ctx.invokeAll("all", count, [{ text: "a" }])).toEqualTypeOf<number[]>();
    // @ts-expect-error It takes one input.
    await jobs.enqueue("count", [{ text: "a" }]);
    const run = (inputs: { text: string }[]) => inputs;
    // @ts-expect-error The input has no such field.
    defineTask({ name: "other", batch: { size: 10, key: { from: "model" } }, run });
  };
  expectTypeOf(uses).toBeFunction();
  const plain = defineTask({
    name: "plain",
    batch: { size: 10, key: { from: "model" } },
    uses: [{ limit: defineLimit({ name: "tokens", rate: "9/1s" }), cost: { from: "n" } }],
    run: (inputs: { model: string; n: number }[], ctx) => inputs.map(() => ctx.idempotencyKey),
  });
  expectTypeOf((await runTask(plain, { model: "s", n: 1 })).result).toEqualTypeOf<string>();
  expect((await runTask(count, { text: "abc" })).result).toBe(6);
});

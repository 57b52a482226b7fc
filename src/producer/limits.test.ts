// The compiler checks the types of limits, and `defineTask` their values.

import { expect, expectTypeOf, test } from "vitest";
import { createProducer } from "./index.ts";
import { defineLimit, defineTask, type Limit, type TaskContext } from "../sdk/index.ts";

const openai = defineLimit({ name: "openai", rate: "1000/1m" });
const customer = defineLimit({ name: "customer", concurrency: 3, per: "tenant" });
const host = defineLimit({ name: "host", concurrency: 2, per: "key" });
const run = (input: { url: string; tokens: number }) => input.tokens;

// This function is only type-checked, never called.
async function uses(ctx: TaskContext) {
  expectTypeOf(host).toEqualTypeOf<Limit<"key">>();
  // @ts-expect-error It limits nothing.
  defineLimit({ name: "empty" });
  const fetched = defineTask({
    name: "fetched",
    uses: [
      customer,
      { limit: openai, cost: { from: "tokens" } },
      { limit: host, key: { from: "url" } },
    ],
    run,
  });
  const jobs = createProducer<{ fetched: typeof fetched }>();
  // @ts-expect-error The input keeps its type.
  await jobs.enqueue("fetched", { url: "a" });
  // @ts-expect-error Only the definition has limits.
  await jobs.enqueue("fetched", { url: "a", tokens: 1 }, { uses: [openai] });
  // @ts-expect-error The input has no such field.
  defineTask({ name: "a", uses: [{ limit: openai, cost: { from: "words" } }], run });
  // @ts-expect-error The field is not a number.
  defineTask({ name: "b", uses: [{ limit: openai, cost: { from: "url" } }], run });
  const value = await ctx.step("a", () => 1, { uses: [customer, { limit: host, key: "a" }] });
  expectTypeOf(value).toEqualTypeOf<number>();
  // @ts-expect-error The key is missing.
  await ctx.step("b", () => 1, { uses: [host] });
  // @ts-expect-error The limit has no keys.
  await ctx.step("c", () => 1, { uses: [{ limit: openai, key: "a" }] });
  // @ts-expect-error A step has no input.
  await ctx.step("d", () => 1, { uses: [{ limit: openai, cost: { from: "tokens" } }] });
  ctx.retryAfter("1s", { pause: { limit: host, key: "a" } });
  // @ts-expect-error The key is missing.
  ctx.retryAfter("1s", { pause: host });
}
void uses;

test.for([
  ["a name", ["openai"], "Expected a limit"],
  ["a limit twice", [openai, openai], "twice"],
  ["a cost that cannot fit", [{ limit: openai, cost: 1_001 }], "can never fit"],
  ["an undefined cost", [{ limit: openai, cost: undefined }], "non-negative number"],
  ["a cost without a rate", [{ limit: customer, cost: 2 }], "has none"],
  ["a missing key", [host], "no key is given"],
  ["an unknown option", [{ limit: openai, weight: 2 }], "no option weight"],
] as const)("defineTask refuses %s in uses", ([, given, text]) => {
  expect(() => defineTask({ name: "a", uses: given as never, run })).toThrow(text);
});

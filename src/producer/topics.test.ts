// The types of topics are checked by the compiler, and their arguments at run time.

import { expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import { defineTask } from "../sdk/index.ts";
import { createProducer, defineTopic, type Published } from "./index.ts";

const paid = defineTopic({
  name: "paid",
  input: z.object({ order: z.number(), org: z.string(), cents: z.number().default(0) }),
});
const seen = defineTopic<{ user: string }>({ name: "seen" });
const jobs = createProducer({ url: "http://127.0.0.1:1", token: "unused" });

// This function is only type-checked, never called.
async function uses() {
  expectTypeOf(await jobs.publish(paid, { order: 7, org: "a" })).toEqualTypeOf<Published>();
  await jobs.publish(seen, { user: "Ada" }, { id: "7", tenant: "a", delay: "1m" });
  await jobs.publish(defineTopic<void>({ name: "tick" }));
  // @ts-expect-error A field is missing.
  await jobs.publish(paid, { order: 7 });
  // @ts-expect-error The message is missing.
  await jobs.publish(seen);
  // @ts-expect-error The queue is the subscriber's own.
  await jobs.publish(seen, { user: "Ada" }, { queue: "q" });
  // @ts-expect-error A field has another type.
  jobs.sql(seen, { user: 7 });
  defineTask({
    name: "bill",
    subscribe: paid,
    tenant: { from: "org" },
    run: (message) =>
      expectTypeOf(message).toEqualTypeOf<{ order: number; org: string; cents: number }>(),
  });
  defineTask({ name: "part", subscribe: paid, run: ({ order }: { order: number }) => order });
  defineTask({
    name: "own",
    subscribe: paid,
    input: z.object({ order: z.number().transform(String) }),
    run: (message) => expectTypeOf(message).toEqualTypeOf<{ order: string }>(),
  });
  // @ts-expect-error The message has no such field.
  defineTask({ name: "a", subscribe: seen, run: ({ order }: { order: number }) => order });
  // @ts-expect-error The schema would reject every message.
  defineTask({ name: "b", subscribe: seen, input: z.object({ order: z.number() }), run() {} });
  // @ts-expect-error The message has no such field.
  defineTask({ name: "c", subscribe: seen, tenant: { from: "org" }, run() {} });
}

test("publishers and subscribers get their types from the topic", () => {
  expect(uses).toBeTypeOf("function");
});

test.each([
  ["paid", "takes an object"],
  [{ name: "a/b" }, "is not a valid topic name"],
  [{ name: "a", schema: z.string() }, "has no option schema"],
  [{ name: "a", input: { id: z.string() } }, "must be a Standard Schema"],
])("defineTopic refuses %j", (options, text) => {
  expect(() => defineTopic(options as never)).toThrow(text);
});

test.each([[undefined], ["paid"], [[paid, seen]]])("a task cannot subscribe to %j", (subscribe) => {
  const options = { name: "bill", subscribe, run() {} };
  expect(() => defineTask(options as never)).toThrow("bill: subscribe must be a topic.");
});

test.each<[string, unknown[], string]>([
  ["a name", ["paid", {}], "The first argument must be a topic."],
  ["a wrong message", [paid, { order: "7" }], "does not match the schema of topic paid at order"],
  ["an object that would be converted", [seen, new URL("http://a")], "cannot be serialized"],
  ["a policy", [seen, {}, { retry: { attempts: 2 } }], "retry"],
])("publish and sql refuse %s before anything is sent", async (_, given, text) => {
  const values = given as [never, never];
  await expect(jobs.publish(...values)).rejects.toThrow(text);
  if (typeof given[0] !== "string") expect(() => jobs.sql(...values)).toThrow(text);
});

test("the statement for a message calls the function that publishes", () => {
  const { text, values } = jobs.sql(seen, { user: "Ada" }, { id: "7", tenant: "a" });
  expect(text).toMatch(/^select "skein".publish\(/);
  expect(values).toEqual(["seen", '{"user":"Ada"}', '{"tenant":"a"}', "7"]);
});

// `runTask` creates each job of a task once, as a cluster does (I24).

import { expect, test } from "vitest";
import { createProducer } from "../producer/index.ts";
import { defineTask, type TaskContext } from "../sdk/index.ts";
import { runTask } from "./index.ts";

const jobs = createProducer();

function ran(run: (ctx: TaskContext) => Promise<unknown>) {
  const retry = { attempts: 2 };
  return runTask(defineTask({ name: "parent", retry, run: (_: null, ctx) => run(ctx) }), null);
}

async function enqueueAndFail({ attempt }: TaskContext): Promise<void> {
  await jobs.enqueueMany(["a", "a", attempt].map((input) => ({ task: "mail", input })));
  if (attempt === 1) throw new Error("planned");
}

test.each<[string, (ctx: TaskContext) => Promise<unknown>]>([
  ["attempt", enqueueAndFail],
  ["step", (ctx) => ctx.step("send", () => enqueueAndFail(ctx))],
])("a repeated %s enqueues only the jobs with another input", async (_, run) => {
  expect((await ran(run)).enqueued.map(({ input }) => input)).toEqual(["a", "a", 1, 2]);
});

test.each([
  ["another input", { input: { a: 2 } }, "conflict"],
  ["another time", { delay: "2h" }, "conflict"],
  ["another tenant, even with keepFirst", { tenant: "globex", keepFirst: true }, "conflict"],
  ["another input and keepFirst", { input: 2, keepFirst: true }, "duplicate"],
  ["another order of keys", { input: { b: 2, a: 1 } }, "duplicate"],
])("the same id with %s has one outcome in every attempt", async (_, other, outcome) => {
  const first = {
    task: "mail",
    id: "7",
    input: { a: 1, b: 2 },
    tenant: "acme",
    delay: "1h",
  } as const;
  const outcomes: string[] = [];
  const { enqueued } = await ran(async ({ attempt }) => {
    await jobs.enqueueMany([first]);
    const second = jobs.enqueueMany([Object.assign({}, first, other)]);
    outcomes.push(
      await second.then(
        () => "duplicate",
        ({ code }) => code,
      ),
    );
    if (attempt === 1) throw new Error("planned");
  });
  expect([outcomes, enqueued.length]).toEqual([[outcome, outcome], 1]);
});

test("a replay gets the first answers of its enqueues", async () => {
  const { result, enqueued } = await ran(async (ctx) => {
    const answers = [await jobs.enqueue("mail", 1), await jobs.enqueue("mail", 2, { id: "2" })];
    await ctx.sleep("night", "1d");
    return answers.map(({ created }) => created);
  });
  expect([result, enqueued.length]).toEqual([[true, true], 2]);
});

test("a replay that changes the input of an enqueue is refused, with a pattern for all its jobs", async () => {
  const changing = ran(async (ctx) => {
    await jobs.enqueue("mail", ctx.attempt);
    await ctx.sleep("night", "1d");
  });
  await expect(changing).rejects.toMatchObject({
    code: "replay_diverged",
    hint: expect.stringContaining('removed: ["enqueue:mail:*"]'),
  });
});

test("a replay meets the error of an enqueue that the workflow has continued past", async () => {
  const { result, enqueued } = await ran(async (ctx) => {
    const signal = ctx.attempt === 1 ? AbortSignal.abort(new RangeError("too late")) : undefined;
    const how = await jobs.enqueue("mail", 1, { signal }).then(
      () => "mailed",
      (error: Error) => ctx.step("fallback", () => error.name),
    );
    await ctx.sleep("night", "1d");
    return how;
  });
  expect([result, enqueued]).toEqual(["RangeError", []]);
});

test("a task without steps repeats an enqueue whose error it has caught", async () => {
  const { enqueued } = await ran(async ({ attempt }) => {
    const signal = attempt === 1 ? AbortSignal.abort() : undefined;
    await jobs.enqueue("mail", 1, { signal }).catch(() => {});
    await jobs.enqueue("mail", 2);
    if (attempt === 1) throw new Error("planned");
  });
  expect(enqueued.map(({ input }) => input)).toEqual([2, 1]);
});

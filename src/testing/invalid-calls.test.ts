import { expect, test, vi } from "vitest";
import { z } from "zod";
import { createProducer } from "../producer/index.ts";
import { defineTask, type TaskContext } from "../sdk/index.ts";
import { runTask } from "./index.ts";

const invoice = defineTask({ name: "invoice", run: () => "real" });
const order = defineTask({
  name: "order",
  async run(_: null, ctx) {
    await ctx.waitFor("paid", { timeout: "1d" });
    return ctx.invoke("bill", invoice, null);
  },
});

test.each([
  [{ events: { payed: 1 } }, "paid"],
  [{ children: { invoise: () => "stub" } }, "invoice"],
])("runTask refuses the misspelled name in %o", async (options, meant) => {
  const hint = expect.stringContaining(`Did you mean "${meant}"?`);
  await expect(runTask(order, null, options)).rejects.toMatchObject({ code: "invalid", hint });
});

test("it accepts events and stubs that only another branch uses", async () => {
  const options = { events: { paid: 1, returned: 1 }, children: { refund: () => 1 } };
  expect((await runTask(order, null, options)).result).toBe("real");
});

const jobs = createProducer();
const typo = { dealy: "7d" } as object;
const misenqueue = () => jobs.enqueue("remind", 1, typo);
const quietly = (call: Promise<unknown>) => call.catch(() => {});

test.each<[string, (ctx: TaskContext) => Promise<unknown>]>([
  ["a step", (ctx) => quietly(ctx.step("a", () => 1, typo))],
  ["an enqueue before the first step", () => quietly(misenqueue())],
  ["an enqueue between steps", (ctx) => quietly(ctx.step("a", () => 1).then(misenqueue))],
  ["an enqueue in a step", (ctx) => quietly(ctx.step("a", misenqueue))],
  ["a branch that nobody awaits", async (ctx) => void ctx.step("a", () => 1, typo)],
])("an unknown option of %s parks the workflow, whatever it catches", async (_, act) => {
  const [refund, undo] = [vi.fn(), vi.fn()];
  const run = (__: null, ctx: TaskContext) => act(ctx).then(() => ctx.step("refund", refund));
  await expect(runTask(defineTask({ name: "pay", run, undo }), null)).rejects.toMatchObject({
    code: "invalid_call",
    message: expect.stringContaining("Unknown option dealy"),
  });
  expect([refund.mock.calls, undo.mock.calls]).toEqual([[], []]);
});

test("in a task without steps, it is an ordinary error", async () => {
  const task = defineTask({ name: "plain", run: () => misenqueue().catch(({ code }) => code) });
  expect(await runTask(task, null)).toMatchObject({ result: "invalid", enqueued: [] });
});

test("no job of a generator is enqueued if one has an unknown option", async () => {
  const all = [{ task: "a" }, { task: "b", ...typo }].values();
  const run = () => jobs.enqueueMany(all).catch(({ hint }) => hint);
  const ran = await runTask(defineTask({ name: "fan-out", run }), null);
  expect(ran).toMatchObject({ result: "Did you mean delay?", enqueued: [] });
});

test("a producer honors the signal of a request, which is inherited", async () => {
  const request = new Request("http://localhost", { signal: AbortSignal.abort() });
  const run = () => jobs.enqueueMany([{ task: "a" }], request).catch(() => "aborted");
  const ran = await runTask(defineTask({ name: "fan-out", run }), null);
  expect(ran).toMatchObject({ result: "aborted", enqueued: [] });
});

test.each([
  [{ batchSize: 10 }, "batch: { size: 100 }"],
  [{ concurrency: { limit: 5 } }, '{ key: "reports", limit: 5 }'],
  [{ input: { id: z.number() } }, "Pass the schema itself"],
  [{ input: z.number().parse }, "Pass the schema itself"],
  [{ retries: 3 }, "Did you mean retry.attempts?"],
])("a definition with %j is refused, with what to write instead", (options: object, hint) => {
  const define = () => defineTask({ name: "a", run() {}, ...options });
  expect(define).toThrow(expect.objectContaining({ hint: expect.stringContaining(hint) }));
});

test("options that exclude or require another are refused", () => {
  expect(() => jobs.sql("a", 1, { reuseId: true })).toThrow("reuseId requires id.");
  expect(() => createProducer({ skein: Object(), url: "a" })).toThrow("cannot be combined");
});

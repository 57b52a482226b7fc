// A task knows its tenant, and passes it on to the jobs and schedules that it creates (I30).

import { randomUUID } from "node:crypto";
import { afterAll, beforeAll, expect, expectTypeOf, test } from "vitest";
import type { EnqueueOptions, Producer } from "../../src/producer/index.ts";
import { createProducer } from "../../src/producer/index.ts";
import { defineTask, type TaskContext } from "../../src/sdk/index.ts";
import { runTask } from "../../src/testing/index.ts";
import { startHosted } from "./hosted.ts";

type Program = (ctx: TaskContext) => unknown;

let program: Program;
let inWrap: ((ctx: Pick<TaskContext, "tenant">) => unknown) | undefined;
let inUndo: ((ctx: Pick<TaskContext, "tenant">) => void) | undefined;
let jobs: Producer;
let cluster: Awaited<ReturnType<typeof startHosted>>;

const who = defineTask({ name: "who", run: (_: unknown, ctx) => ctx.tenant ?? "nobody" });
const bill = defineTask({
  name: "bill",
  tenant: { from: "customer" },
  run: (_: { customer: string }, ctx) => ctx.tenant,
});
const parent = defineTask({
  name: "parent",
  run: (_: null, ctx) => program(ctx),
  undo: (_, ctx) => inUndo?.(ctx),
});

beforeAll(async () => {
  cluster = await startHosted([parent, who, bill], {
    wrap: async (ctx, next) => {
      if (ctx.name === "parent") await inWrap?.(ctx);
      await next();
    },
  });
  jobs = cluster.worker.jobs as Producer;
});
afterAll(() => cluster[Symbol.asyncDispose]());

async function runAs(tenant: string | undefined, given: Program): Promise<unknown> {
  program = given;
  const { id } = await jobs.enqueue("parent", null, { tenant });
  return jobs.job("parent", id).result();
}

async function tenantOf(task: string, input: unknown, options?: EnqueueOptions) {
  const { id } = await jobs.enqueue(task, input, options);
  return jobs.job(task, id).result();
}

const every = { every: "1d" };

test("a task, its wrap and its undo see the job's tenant", async () => {
  expectTypeOf<TaskContext["tenant"]>().toEqualTypeOf<string | undefined>();
  const undone = Promise.withResolvers<unknown>();
  const wrapped: unknown[] = [];
  inWrap = (ctx) => wrapped.push(ctx.tenant);
  inUndo = (ctx) => undone.resolve(ctx.tenant);
  expect(await runAs(undefined, (ctx) => ctx.tenant === undefined)).toBe(true);
  const failing = runAs("acme", (ctx) => Promise.reject(new Error(ctx.tenant)));
  await expect(failing).rejects.toThrow("acme");
  expect([await undone.promise, wrapped]).toEqual(["acme", [undefined, "acme"]]);
  inWrap = inUndo = undefined;
});

test("the jobs that a task enqueues inherit its tenant, unless they have one or opt out", async () => {
  const found = await runAs("acme", async () => {
    const [listed] = await jobs.enqueueMany([{ task: "who" }]);
    return [
      await tenantOf("who", 1),
      await jobs.job("who", listed?.id ?? "").result(),
      await tenantOf("who", 2, { tenant: "globex" }),
      await tenantOf("who", 3, { tenant: null }),
      await tenantOf("bill", { customer: "initech" }),
      await tenantOf("bill", { customer: "initech" }, { tenant: null }),
    ];
  });
  expect(found).toEqual(["acme", "acme", "globex", "nobody", "initech", "initech"]);
});

test("so do those of its wrap, its children and its detached jobs", async () => {
  const id = randomUUID();
  inWrap = () => jobs.enqueue("who", null, { id });
  const found = await runAs("acme", async ({ skein }) => [
    await skein.run(who, 1),
    await skein.run(who, 2, { tenant: null }),
    (await skein.submit(who, 3, { detached: true })).id,
    (await skein.submit(who, 4, { detached: true, tenant: null })).id,
  ]);
  inWrap = undefined;
  const [child, shared, ...detached] = found as string[];
  const views = await Promise.all(detached.map((one) => cluster.skein.client.job(one)));
  expect([child, shared, await jobs.job("who", id).result()]).toEqual(["acme", "nobody", "acme"]);
  expect(views.map(({ tenant }) => tenant)).toEqual(["acme", undefined]);
});

test("a statement that a task builds names its tenant", async () => {
  const options = await runAs("acme", () =>
    [{}, { tenant: null }].map((given) => JSON.parse(jobs.sql("who", 1, given).values[2] ?? "")),
  );
  expect(options).toEqual([
    { sender: expect.any(String), senderTenant: "acme" },
    { sender: expect.any(String) },
  ]);
});

test("the runs of a schedule that a task sets have its tenant", async () => {
  await jobs.schedule("older", every, "who");
  await runAs("acme", async () => {
    await jobs.schedule("own", every, "who");
    await jobs.schedule("shared", every, "who", null, { tenant: null });
    await jobs.schedule("older", every, "who");
  });
  const runs = ["own", "shared", "older"].map((name) => cluster.skein.client.runSchedule(name));
  expect((await Promise.all(runs)).map(({ tenant }) => tenant)).toEqual([
    "acme",
    undefined,
    undefined,
  ]);
});

test("an enqueue finds its job from before jobs inherited tenants, but not another tenant's", async () => {
  const [older, own] = [randomUUID(), randomUUID()];
  await jobs.enqueue("who", 1, { id: older });
  const created = (id: string) => async () => (await jobs.enqueue("who", 1, { id })).created;
  expect(await runAs("acme", created(older))).toBe(false);
  expect([await runAs("acme", created(own)), await runAs("acme", created(own))]).toEqual([
    true,
    false,
  ]);
  await expect(runAs("globex", created(own))).rejects.toThrow("of another tenant");
});

test.each(["follow", "replace", "skip"] as const)(
  "an inherited tenant takes no name that another tenant uses, with overlap %s",
  async (overlap) => {
    const options = { unique: overlap, overlap, delay: "1h" };
    const enqueue = () => jobs.enqueue("who", null, options);
    await jobs.enqueue("who", null, { ...options, tenant: "acme" });
    await runAs("acme", enqueue);
    await expect(runAs("globex", enqueue)).rejects.toThrow("belongs to a job of another tenant");
    await runAs("globex", () => jobs.enqueue("who", null, { ...options, tenant: null }));
  },
);

test("a task cannot set a schedule under a name that another tenant uses", async () => {
  const set = () => jobs.schedule("digest", every, "who").then(({ changed }) => changed);
  expect([await runAs("acme", set), await runAs("acme", set)]).toEqual([true, false]);
  await expect(runAs("globex", set)).rejects.toThrow("belongs to a schedule of another tenant");
});

test("runTask takes the tenant from the input or the context, and passes it on", async () => {
  const producer = createProducer();
  const flow = defineTask({
    name: "flow",
    tenant: { from: "team" },
    run: async (_: { team: string }, ctx) => {
      await producer.enqueue("who", 1);
      await producer.enqueue("who", 2, { tenant: null });
      await producer.schedule("digest", every, "who");
      await producer.erase({ tenant: "globex", undos: "run" });
      await expect(producer.erase({ tenant: "acme" })).rejects.toMatchObject({ code: "conflict" });
      return [
        await ctx.invoke("a", who, null),
        await ctx.invoke("b", who, null, { tenant: null }),
        await ctx.invoke("c", bill, { customer: "initech" }),
      ];
    },
  });
  const { result, enqueued, calls } = await runTask(flow, { team: "acme" });
  expect(result).toEqual(["acme", "nobody", "initech"]);
  expect(enqueued.map(({ tenant }) => tenant)).toEqual(["acme", undefined]);
  expect(calls).toMatchObject([
    { call: "schedule", options: { tenant: "acme" } },
    { call: "erase", tenant: "globex", undos: "run" },
  ]);
  expect((await runTask(who, null, { context: { tenant: "globex" } })).result).toBe("globex");
});

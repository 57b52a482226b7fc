// Erasing a tenant whose jobs are running on a hosted worker (A20).

import { once } from "node:events";
import { setTimeout } from "node:timers/promises";
import { afterAll, beforeAll, expect, expectTypeOf, test, vi } from "vitest";
import type { Erased, Producer } from "../../src/producer/index.ts";
import { defineTask } from "../../src/sdk/index.ts";
import { startHosted } from "./hosted.ts";

let jobs: Producer;
let cluster: Awaited<ReturnType<typeof startHosted>>;
const ledger: string[] = [];
let unlucky = "";
const release = Promise.withResolvers<void>();

const refund = defineTask({
  name: "refund",
  run: (_: null, ctx) => {
    if (ctx.tenant === unlucky) throw new Error("the bank is closed");
    ledger.push(`refund ${ctx.tenant}`);
  },
});
const order = defineTask({
  name: "order",
  run: async (_: null, ctx) => {
    await ctx.step("charge", () => void ledger.push(`charge ${ctx.tenant}`));
    await ctx.sleep("ship", "1d");
  },
  undo: () => jobs.enqueue("refund", null, { delay: 300 }),
});
const chain = defineTask({
  name: "chain",
  run: async (n: number, ctx) => {
    ledger.push(`link ${ctx.tenant}`);
    await jobs.enqueue("chain", n + 1);
  },
});
const deaf = defineTask({
  name: "deaf",
  run: async (_: null, ctx) => {
    ledger.push("deaf began");
    await once(ctx.signal, "abort");
    await release.promise;
    await jobs.enqueue("refund", null).catch(() => ledger.push("deaf was refused"));
  },
});
const close = defineTask({
  name: "close",
  run: async (tenant: string) => (await jobs.erase({ tenant, undos: "run" })).jobs,
});

beforeAll(async () => {
  cluster = await startHosted([refund, order, chain, deaf, close], {}, 1);
  jobs = cluster.worker.jobs as Producer;
});
afterAll(() => cluster[Symbol.asyncDispose]());

const count = (line: string) => ledger.filter((one) => one === line).length;

async function charged(tenant: string): Promise<void> {
  const { id } = await jobs.enqueue("order", null, { tenant });
  await vi.waitUntil(
    async () => (await jobs.job("order", id).view()).phase === "suspended",
    20_000,
  );
}

test("it waits for the undos and for the jobs that they enqueue", async () => {
  await charged("a");
  await expect(jobs.erase({ tenant: "a" })).rejects.toMatchObject({ code: "conflict" });
  const erased = await jobs.erase({ tenant: "a", undos: "run" });
  expectTypeOf(erased).toEqualTypeOf<Erased>();
  expect(erased).toEqual({
    tenant: "a",
    jobs: 3,
    schedules: 0,
    outboxRows: 0,
    copiesExpireAt: expect.any(Date),
  });
  expect([count("refund a"), await jobs.where({ tenant: "a" }).count()]).toEqual([1, 0]);
});

test("a job that an undo has enqueued and that fails stops it until that job is recovered", async () => {
  await charged((unlucky = "f"));
  await expect(jobs.erase({ tenant: "f", undos: "run" })).rejects.toThrow(
    /\(refund\), which an undo has created, has failed/,
  );
  unlucky = "";
  expect(await jobs.where({ tenant: "f" }).recover()).toMatchObject({ done: 1 });
  expect([(await jobs.erase({ tenant: "f" })).jobs, count("refund f")]).toEqual([4, 1]);
});

test("a waived undo does not run", async () => {
  await charged("7");
  expect(await jobs.erase({ tenant: 7, undos: "waive" })).toMatchObject({ tenant: "7", jobs: 1 });
  expect(count("refund 7")).toBe(0);
});

test("a job that keeps enqueuing its successor does not outrun it", async () => {
  await jobs.enqueue("chain", 0, { tenant: "b" });
  await vi.waitUntil(() => count("link b") > 20, 20_000);
  await jobs.erase({ tenant: "b" });
  const links = count("link b");
  await setTimeout(50);
  expect([count("link b"), await jobs.where({ tenant: "b" }).count()]).toEqual([links, 0]);
});

test("a job that erases a tenant lends its permit to the undos", async () => {
  await charged("c");
  const { id } = await jobs.enqueue("close", "c");
  expect([await jobs.job("close", id).result(), count("refund c")]).toEqual([3, 1]);
});

test("a job of the tenant itself is refused", async () => {
  const { id } = await jobs.enqueue("close", "d", { tenant: "d" });
  await expect(jobs.job("close", id).result()).rejects.toThrow("would itself be cancelled");
});

test("it does not resolve while an attempt ignores its signal", async () => {
  await jobs.enqueue("deaf", null, { tenant: "e" });
  await vi.waitUntil(() => count("deaf began") > 0, 20_000);
  const why = () =>
    jobs.erase({ tenant: "e", timeout: 100 }).catch((error: Error) => error.message);
  await expect
    .poll(why, { timeout: 20_000 })
    .toMatch(/has not ended. An attempt of job .* has not stopped/);
  const erasing = jobs.erase({ tenant: "e" });
  release.resolve();
  await erasing;
  expect([count("deaf was refused"), count("refund e")]).toEqual([1, 0]);
});

test.each([undefined, null, "", Number.NaN])("the tenant %o is refused", async (tenant) => {
  await expect(jobs.erase({ tenant: tenant as never })).rejects.toThrow("erase needs a tenant");
});

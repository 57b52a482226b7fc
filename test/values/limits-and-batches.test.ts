// Limits and batches between a real worker and a real leader, which must agree on what passes between them (S19, R10).

import { describe, expect, test } from "vitest";
import { createProducer, type Producer } from "../../src/producer/index.ts";
import { defineLimit, defineTask, defineTopic } from "../../src/sdk/index.ts";
import type { BatchContext, TaskContext } from "../../src/sdk/index.ts";
import { runTask } from "../../src/testing/index.ts";
import { startHosted } from "./hosted.ts";

const domain = defineLimit({ name: "domain", rate: "100/1s", per: "key" });
const uses = [{ limit: domain, key: { from: "domain" } }] as const;
const batch = { size: 2, wait: 0, key: { from: "domain" } } as const;

interface Mail {
  readonly domain: string;
}

function told({ domain: key }: Mail, ctx: Pick<TaskContext, "retryAfter">): Error {
  return ctx.retryAfter("1h", { pause: { limit: domain, key } });
}

test.each([
  [
    "a task throws",
    defineTask({ name: "send", uses, run: (mail: Mail, ctx) => Promise.reject(told(mail, ctx)) }),
  ],
  [
    "a batch throws",
    defineTask({
      name: "send",
      uses,
      batch,
      run: (mails: Mail[], ctx) => Promise.reject(told(mails[0] as Mail, ctx)),
    }),
  ],
  [
    "a batch returns for an input",
    defineTask({
      name: "send",
      uses,
      batch,
      run: (mails: Mail[], ctx) => mails.map((mail) => told(mail, ctx)),
    }),
  ],
])("a retryAfter that %s pauses its key of the limit, and no other", async (_, send) => {
  const other = defineTask({ name: "other", uses, run: (mail: Mail) => mail.domain });
  await using cluster = await startHosted([send, other]);
  const jobs = cluster.worker.jobs as Producer;
  await jobs.enqueue("send", { domain: "a.test" });
  const limits = async () => (await cluster.skein.client.limits()).items;
  await expect.poll(limits).toMatchObject([{ pauses: 1 }]);

  await jobs.enqueue("other", { domain: "a.test" }, { id: "a" });
  await jobs.enqueue("other", { domain: "b.test" }, { id: "b" });
  expect(await jobs.job("other", "b").result()).toBe("b.test");
  expect(await jobs.job("other", "a").view()).toMatchObject({ attempts: 0 });
});

test("a worker with two limits of one name does not start", async () => {
  const tasks = [1, 2].map((concurrency) => {
    const limit = defineLimit({ name: "api", concurrency });
    return defineTask({ name: `call${concurrency}`, uses: [limit], run() {} });
  });
  await expect(startHosted(tasks)).rejects.toThrow("different limits that are both named api");
});

test("a batch pays a limit for each input", async () => {
  const mails = defineLimit({ name: "mails", rate: "100/1h" });
  const send = defineTask({
    name: "send",
    batch: { size: 3, wait: "1h" },
    uses: [{ limit: mails, perInput: true }],
    run: (all: number[]) => all,
  });
  await using cluster = await startHosted([send]);
  const jobs = cluster.worker.jobs as Producer;
  for (const n of [1, 2, 3]) await jobs.enqueue("send", n, { id: `${n}` });
  await jobs.job("send", "3").result();
  expect((await cluster.skein.client.limits()).items).toMatchObject([{ used: 3 }]);
});

describe("what a batch creates", () => {
  const sent = defineTopic<string>({ name: "sent" });
  const track = defineTask({ name: "track", subscribe: sent, run: (_, ctx) => ctx.tenant });
  let jobs = createProducer() as Producer;

  const mixed = (run: (inputs: string[], ctx: BatchContext) => Promise<unknown[]>, size = 1) =>
    defineTask({
      name: "send",
      batch: { size, wait: "300ms", mixTenants: true },
      retry: { attempts: 2, backoff: 0 },
      run,
    });

  test("is created once, and for its input's tenant, although that input joins another batch", async () => {
    const send = mixed(async (inputs, { members }) => {
      for (const [i, { idempotencyKey: id, tenant = null }] of members.entries())
        await jobs.publish(sent, inputs[i] ?? "", { id, tenant });
      return members.map(({ id, isLastAttempt }) => id === "b" || isLastAttempt || new Error("no"));
    }, 2);
    await using cluster = await startHosted([send, track]);
    jobs = cluster.worker.jobs as Producer;
    await jobs.enqueueMany(["a", "b"].map((id) => ({ task: "send", id, input: id, tenant: id })));
    for (const tenant of ["a", "b"]) {
      await jobs.job("send", tenant).result();
      expect(await jobs.where({ tenant }).count()).toBe(2);
    }
  });

  test.each([
    ["needs an id", () => jobs.enqueue("track", "x", { tenant: null })],
    ["needs an id", () => jobs.publish(sent, "x", { tenant: null })],
    ["has no tenant", () => jobs.publish(sent, "x", { id: "1" })],
    ["has no tenant", () => jobs.enqueueMany([{ task: "track", input: "x", id: "1" }])],
    ["has no tenant", () => jobs.schedule("daily", { every: "1d" }, "track", "x")],
  ])("is refused without a retry if it %s: %#", async (why, create) => {
    let runs = 0;
    const send = mixed(async () => [runs++, await create()].slice(1));
    await using cluster = await startHosted([send, track]);
    jobs = cluster.worker.jobs as Producer;
    await jobs.enqueue("send", "x", { id: "1", tenant: "a" });
    await expect(jobs.job("send", "1").result()).rejects.toThrow(why);
    await expect(runTask(send, "x", { context: { tenant: "a" } })).rejects.toThrow(why);
    expect(runs).toBe(2);
  });
});

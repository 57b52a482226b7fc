// The manual retry of an input whose batch has ended without outcomes (R14), between a real worker and a real leader.

import { once } from "node:events";
import { describe, expect, test } from "vitest";
import type { Producer } from "../../src/producer/index.ts";
import { defineTask, type BatchContext } from "../../src/sdk/index.ts";
import { createWorker } from "../../src/worker/hosted/index.ts";
import { patient, startHosted } from "./hosted.ts";

type Outage = (inputs: string[], ctx: BatchContext) => unknown[] | Promise<unknown[]>;
type Options = Pick<Parameters<typeof defineTask>[0], "timeouts" | "onFailure">;

const lostResponse: Outage = () => Promise.reject(new Error("504"));
const hang: Outage = async (_, { signal }) => {
  await once(signal, "abort");
  throw signal.reason;
};
const ofBatch = (ctx: BatchContext) => ctx.idempotencyKey;
const ofMember = (ctx: BatchContext) => ctx.members[0]?.idempotencyKey;

async function start(keyOf: (ctx: BatchContext) => unknown, outage: Outage, options?: Options) {
  const provider = { isUp: false, keys: new Set(), called: Promise.withResolvers<void>() };
  const charge = defineTask({
    name: "charge",
    batch: { size: 2, wait: "1h" },
    ...options,
    run(inputs: string[], ctx) {
      provider.keys.add(keyOf(ctx));
      provider.called.resolve();
      return provider.isUp ? inputs : outage(inputs, ctx);
    },
  });
  const bill = defineTask({
    name: "bill",
    run: (_: null, ctx) => ctx.invokeAll("charge", charge, ["a", "b"]),
  });
  const billOrFail = defineTask({
    name: "billOrFail",
    run: (_: null, ctx) =>
      Promise.all([
        ctx.invokeAll("charge", charge, ["a", "b"]),
        ctx.step("other", () => provider.called.promise.then(() => Promise.reject(new Error("")))),
      ]),
  });
  const cluster = await startHosted([charge, bill, billOrFail]);
  const jobs = cluster.worker.jobs as Producer;
  const enqueue = () =>
    jobs.enqueueMany(["a", "b"].map((id) => ({ task: "charge", id, input: id })));
  const failBoth = async () => {
    await enqueue();
    for (const id of ["a", "b"]) await expect(jobs.job("charge", id).result()).rejects.toThrow();
    provider.isUp = true;
  };
  const recover = () => jobs.queue("default").recover();
  return { ...cluster, jobs, provider, enqueue, failBoth, recover };
}

const refusal = {
  code: "conflict",
  message: expect.stringContaining("ctx.idempotencyKey"),
  details: { needsForce: true },
};

describe("an input that may have taken effect under its batch's key", () => {
  test.each([
    ["has thrown", lostResponse, {}],
    ["has timed out", hang, { timeouts: { run: 50 } }],
  ])("is retried only with force if the batch %s", async (_, outage, options) => {
    await using cluster = await start(ofBatch, outage, options);
    const { jobs, provider } = cluster;
    await cluster.failBoth();

    await cluster.recover();
    expect(await jobs.queue("default").counts()).toMatchObject({ ready: 0, running: 0 });
    expect(provider.keys.size).toBe(1);
    await expect(jobs.job("charge", "a").retry()).rejects.toMatchObject(refusal);

    for (const id of ["a", "b"]) await jobs.job("charge", id).retry({ force: true });
    expect(await jobs.job("charge", "a").result()).toBe("a");
  });

  test("needs force while it is held", async () => {
    await using cluster = await start(ofBatch, lostResponse, { onFailure: "hold" });
    await cluster.enqueue();
    await expect.poll(() => cluster.jobs.queue("default").counts()).toMatchObject({ held: 2 });
    await expect(cluster.jobs.job("charge", "a").retry()).rejects.toMatchObject(refusal);
  });

  test("keeps its parent from continuing without force", async () => {
    await using cluster = await start(ofBatch, lostResponse);
    await cluster.jobs.enqueue("bill", null, { id: "1" });
    const bill = cluster.jobs.job("bill", "1");
    await expect(bill.result()).rejects.toThrow("504");
    cluster.provider.isUp = true;

    await expect(bill.retry()).rejects.toMatchObject(refusal);
    await bill.retry({ force: true });
    expect(await bill.result()).toEqual(["a", "b"]);
  });

  test("does so also if the parent's failure has cancelled it during the call", async () => {
    await using cluster = await start(ofBatch, hang);
    await cluster.jobs.enqueue("billOrFail", null, { id: "1" });
    const bill = cluster.jobs.job("billOrFail", "1");
    await expect(bill.result()).rejects.toThrow();
    await expect(bill.retry()).rejects.toMatchObject(refusal);
  });
});

test.each([
  ["has thrown without reading its key", ofMember, lostResponse, {}],
  ["has timed out without reading its key", ofMember, hang, { timeouts: { run: 50 } }],
  ["has returned their errors", ofBatch, (all: string[]) => all.map(() => new Error("503")), {}],
])("a recovery retries the inputs of a batch that %s", async (_, keyOf, outage, options) => {
  await using cluster = await start(keyOf, outage, options);
  await cluster.failBoth();
  await cluster.recover();
  for (const id of ["a", "b"]) expect(await cluster.jobs.job("charge", id).result()).toBe(id);
});

test("a job from before its task had `batch` keeps the key of its batch of one", async () => {
  await using cluster = await startHosted([
    defineTask({ name: "charge", run: () => Promise.reject(new Error("503")) }),
  ]);
  await (cluster.worker.jobs as Producer).enqueue("charge", "a", { id: "a" });
  await cluster.worker.close();

  const keys: string[] = [];
  const run: Outage = (inputs, ctx) => {
    keys.push(ctx.idempotencyKey);
    return lostResponse(inputs, ctx);
  };
  const { url, token } = cluster;
  await using worker = createWorker({ app: "values", url, token, ...patient });
  await worker.handle(defineTask({ name: "charge", batch: { size: 2 }, run })).start();
  const job = (worker.jobs as Producer).job("charge", "a");
  await expect(job.result()).rejects.toThrow();
  for (let n = 0; n < 2; n++) {
    await job.retry();
    await expect(job.result()).rejects.toThrow("504");
  }
  expect(new Set(keys).size).toBe(1);
});

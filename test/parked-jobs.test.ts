// What the API, the SDK and the producer do with a parked job, against the real API.

import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { offerAttempts } from "../src/client/named/attempt-connection.ts";
import { manifestOf } from "../src/core/apps/apps.fixture.ts";
import { refusal } from "../src/core/parking/parking.fixture.ts";
import { ApiWorld } from "../src/master/api/api-world.fixture.ts";
import { jobsThat, listed, running, succeed } from "../src/master/api/jobs/flow-world.fixture.ts";
import { viewOf, w1 } from "../src/master/api/jobs/flow-world.fixture.ts";
import { holder } from "../src/master/api/tokens/holders.fixture.ts";
import { createProducer, type Producer } from "../src/producer/index.ts";
import { endReasons } from "../src/protocol/model.ts";
import { connect, type Skein } from "../src/sdk/index.ts";

let world: ApiWorld;
let skein: Skein;
let jobs: Producer;
beforeEach(async () => {
  world = await ApiWorld.open();
  await deploy("v1");
  const { text: token } = await holder(world, "admin", "ana");
  const access = { url: `http://127.0.0.1:${world.port}`, token };
  [skein, jobs] = [await connect(access), createProducer(access)];
});
afterEach(async () => {
  await skein.close();
  await world[Symbol.asyncDispose]();
});

const deploy = (version: string) =>
  world.register("w1", { cpu: 64_000 }, manifestOf(["order"], version));
const named = { task: "order", code: { kind: "app" } };
const submit = (tasks = 1) =>
  world.submit(
    Array.from({ length: tasks }, () => 0),
    {},
    named,
  );
const listening = (count: number) => expect.poll(() => world.master.hub.size).toBe(count);
const parkedError = { code: "parked", message: expect.stringContaining(refusal.message) };

async function refuse(job: string, task = 0, attempt = 1): Promise<string> {
  await running(world, job, task, attempt);
  const value = Buffer.from(JSON.stringify(refusal));
  await world.report(w1, job, [{ task, attempt, code: endReasons.parked.code, value }]);
  return job;
}

test("a parked job shows its cause and the versions that have refused it, and is found by its state", async () => {
  const [job, other] = [await refuse(await submit()), await submit()];
  await deploy("v2");
  await refuse(job, 0, 2);
  const { name, message, hint } = refusal;
  const error = { name, message, hint, code: "replay_diverged" };
  const parked = { tasks: 1, task: 0, error, versions: ["v1", "v2"], stuck: true };
  expect(await viewOf(world, job)).toMatchObject({ state: "running", phase: "parked", parked });
  const tasks = await listed(world, `/v1/jobs/${job}/tasks`, "state:parked");
  expect(tasks).toMatchObject([{ state: "backoff", phase: "parked", parked }]);
  const { attempts } = await skein.client.task(job, 0);
  expect(attempts[0]).toMatchObject({ reason: "parked", charged: false });
  expect(await jobsThat(world, "state:parked")).toEqual([job]);
  expect(await jobsThat(world, "phase:running")).toEqual([other]);
});

test("a parked job is retried only after it has been cancelled", async () => {
  const job = await refuse(await submit());
  const retry = () => skein.client.retryJob(job, { fromStart: true });
  await expect(retry()).rejects.toMatchObject({
    hint: expect.stringContaining("skein job release"),
  });
  await skein.client.cancelJob(job, {});
  expect(await retry()).toMatchObject({ retryOf: job });
});

describe("a release", () => {
  test("takes only the jobs with parked tasks, and a dry run changes nothing", async () => {
    const [one, many] = [await refuse(await submit()), await refuse(await submit(2), 1)];
    await submit();
    const filter = "task:order";
    const planned = await skein.client.releaseJobs({ filter, dryRun: true });
    expect(planned.items.map(({ id }) => id)).toEqual([many, one]);
    const miscounted = skein.client.releaseJobs({ filter, expectedCount: 3 });
    await expect(miscounted).rejects.toMatchObject({ code: "count_differs" });
    expect((await viewOf(world, one)).phase).toBe("parked");
    expect(await skein.client.releaseJobs({ filter })).toMatchObject({ matched: 2, done: 2 });
    await running(world, one, 0, 2);
    await running(world, many, 1, 2);
  });

  test("by ids names the jobs that are not parked", async () => {
    const [job, other] = [await refuse(await submit()), await submit()];
    const view = await skein.client.releaseJobs({ ids: [job, job, other] });
    expect(view).toMatchObject({ done: 1, note: `Not parked: ${other}.` });
    await expect(skein.client.releaseJobs({})).rejects.toMatchObject({ code: "invalid" });
  });
});

describe("a caller outside a task", () => {
  test("is told when its job is parked, and can wait again after a deploy", async () => {
    const { jobId, id } = await jobs.enqueue("order", 1);
    const [byName, byId] = [() => jobs.job("order", id).result(), () => skein.job(jobId).results()];
    const early = Promise.allSettled([byName(), byId()]);
    await listening(1);
    await refuse(jobId);
    const late = Promise.allSettled([
      byName(),
      byId(),
      jobs.job("order", id).result({ timeout: 0 }),
    ]);
    for (const one of [...(await early), ...(await late)])
      expect(one).toMatchObject({ reason: { ...parkedError, details: { job: jobId } } });
    await deploy("v2");
    const again = Promise.all([byName(), byId()]);
    await succeed(world, jobId, 0, 2);
    expect(await again).toEqual([1, [1]]);
  });

  test("gets the outcomes of the other tasks first", async () => {
    const job = await refuse(await submit(3));
    const seen: number[] = [];
    const reading = (async () => {
      for await (const { task } of skein.job(job).outcomes()) seen.push(task);
    })().catch((error: unknown) => error);
    await listening(1);
    for (const task of [1, 2]) await succeed(world, job, task);
    expect([await reading, seen]).toMatchObject([parkedError, [1, 2]]);
  });

  test("has its long poll ended by the refusal, which does not read as the job's end", async () => {
    const { jobId, id } = await jobs.enqueue("order", 1);
    const polling = world.get(`/v1/tasks/order/jobs/${id}/result?wait=30s`);
    await listening(1);
    await refuse(jobId);
    expect((await polling).json).toMatchObject({ state: "running", parked: { job: jobId } });
  });

  test("is not told while another version is left to try", async () => {
    const { jobId, id } = await jobs.enqueue("order", 1);
    const result = jobs.job("order", id).result();
    await listening(1);
    await running(world, jobId);
    const other = await world.register("w2", { cpu: 1_000 }, manifestOf(["order"], "v2"));
    await refuse(jobId);
    await world.report(other, jobId, [{ attempt: 2, value: Buffer.from("1") }]);
    expect(await result).toBe(1);
  });
});

test("a task that awaits a parked job keeps waiting", async () => {
  const { jobId, id } = await jobs.enqueue("order", 1);
  const { jobId: own } = await jobs.enqueue("order", 2);
  await refuse(jobId);
  const over = new AbortController();
  const withdraw = offerAttempts(() => ({
    name: { job: own, task: 0, attempt: 1 },
    patience: { during: (wait) => wait, failed: () => {} },
    track: (change) => change,
    over: over.signal,
  }));
  try {
    const byName = jobs.job("order", id).result();
    await listening(1);
    const expired = jobs.job("order", id).result({ timeout: 0 });
    const byId = skein.job(jobId).results();
    await expect(expired).rejects.toMatchObject({ code: "wait_expired" });
    await skein.client.releaseJobs({ ids: [jobId] });
    await refuse(jobId, 0, 2);
    await skein.client.releaseJobs({ ids: [jobId] });
    await succeed(world, jobId, 0, 3);
    expect(await Promise.all([byName, byId])).toEqual([1, [1]]);
  } finally {
    over.abort();
    withdraw();
  }
});

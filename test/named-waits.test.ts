// Waits for the results of named jobs, through the real producer and SDK, against the real API.

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { manifestOf } from "../src/core/apps/apps.fixture.ts";
import { ApiWorld } from "../src/master/api/api-world.fixture.ts";
import { fail, running, viewOf } from "../src/master/api/jobs/flow-world.fixture.ts";
import { holder, taskTokenOf } from "../src/master/api/tokens/holders.fixture.ts";
import { createProducer, type Producer } from "../src/producer/index.ts";
import { SkeinError } from "../src/protocol/errors.ts";
import { openForAttempt } from "../src/sdk/flows/attempt-client.ts";
import { connect } from "../src/sdk/index.ts";

const upTo = (count: number) => Array.from({ length: count }, (_, i) => i);
const codeOf = (error: SkeinError) => error.code;

let world: ApiWorld;
let w1: number;
let place: { url: string; token: string };
let connections: number;
let requests: string[];
beforeEach(async () => {
  world = await ApiWorld.open();
  w1 = await world.register("w1", { cpu: 1_000_000_000 }, manifestOf(["echo"]));
  const { text: token } = await holder(world, "producer", "web");
  place = { url: `http://127.0.0.1:${world.port}`, token };
  [connections, requests] = [0, []];
  world.api.server.on("connection", () => connections++);
  world.api.server.on("request", ({ url = "" }) => requests.push(url));
});
afterEach(async () => {
  vi.unstubAllGlobals();
  world.api.server.closeAllConnections();
  await world[Symbol.asyncDispose]();
});

const waitedFor = () => world.master.hub.size;
const longPolls = () => requests.filter((url) => url.includes("/result?"));

/** Job i has the id and the input i. */
function enqueue(jobs: Pick<Producer, "enqueueMany">, count: number, delay?: string) {
  const all = upTo(count).map((i) => ({ task: "echo", input: i, id: `${i}`, delay }));
  return jobs.enqueueMany(all, { callTimeout: "60s" });
}

/** Puts a proxy in front of the producer's wait requests. */
function proxyWaits(respond: (forward: () => Promise<Response>) => Promise<Response>): void {
  const direct = fetch;
  vi.stubGlobal("fetch", (url: string, init: RequestInit) =>
    url.includes(":wait") ? respond(() => direct(url, init)) : direct(url, init),
  );
}

test("10,000 waits need a few connections, and an enqueue beside them succeeds", async () => {
  const count = 10_000;
  // The fake archive would scan all jobs for each new id.
  vi.spyOn(world.archive, "mayHave").mockReturnValue(false);
  await using skein = await connect(place);
  await enqueue(createProducer({ skein }), count, "1h");
  for (const jobs of [createProducer({ skein }), createProducer(place)]) {
    const stop = new AbortController();
    const { signal } = stop;
    connections = 0;
    const results = upTo(count).map((i) =>
      jobs.job("echo", `${i}`).result({ signal }).catch(String),
    );
    await expect.poll(waitedFor, { timeout: 20_000 }).toBe(count);
    expect(await jobs.enqueue("echo", 0, { delay: "1h" })).toMatchObject({ created: true });
    expect(connections).toBeLessThan(8);
    stop.abort(new Error("enough"));
    expect(new Set(await Promise.all(results))).toEqual(new Set(["Error: enough"]));
    await expect.poll(waitedFor).toBe(0);
  }
});

test("each caller gets its own result or error, also after the connection breaks", async () => {
  const jobs = createProducer(place);
  const enqueued = await enqueue(jobs, 4);
  const finish = (i: number) => world.work(w1, enqueued[i]?.jobId ?? "");
  await finish(0);
  world.master.hub.missed();
  const ids = ["0", "1", "2", "3", "missing", "x".repeat(300)];
  const results = ids.map((id) => jobs.job("echo", id).result().catch(codeOf));
  await expect.poll(waitedFor).toBe(3);
  await finish(1);
  expect(await Promise.all([results[0], results[1], results[4], results[5]])).toEqual([
    0,
    1,
    "not_found",
    "invalid",
  ]);
  requests = [];
  world.api.server.closeAllConnections();
  await expect.poll(() => requests.length).toBeGreaterThan(0);
  await finish(2);
  await jobs.job("echo", "3").cancel();
  expect([await results[2], await results[3], longPolls()]).toEqual([2, "task_failed", []]);
});

test("the batch that ends a job confirms the leader, and only a later wait queries the journal", async () => {
  const jobs = createProducer(place);
  const { jobId } = await jobs.enqueue("echo", 7, { id: "7" });
  // The periodic poll of the journal would be counted too.
  world.master.tail.stop();
  const queries = vi.spyOn(world.journal, "head");
  const result = jobs.job("echo", "7").result();
  await expect.poll(waitedFor).toBe(1);
  await world.work(w1, jobId);
  expect([await result, queries.mock.calls.length, longPolls()]).toEqual([7, 0, []]);
  await jobs.job("echo", "7").result();
  expect(queries).toHaveBeenCalledTimes(1);
});

test("an end that no batch of this leader has confirmed is not streamed", async () => {
  const jobs = createProducer(place);
  const { jobId } = await jobs.enqueue("echo", 7, { id: "7" });
  const result = jobs.job("echo", "7").result();
  await expect.poll(waitedFor).toBe(1);
  const job = world.master.loop.peek(({ jobNumbers }) => jobNumbers.get(jobId) ?? 0);
  world.master.hub.end(job, { index: 0, n: 0 }, "cancelled");
  await expect.poll(() => longPolls().length).toBe(1);
  await world.work(w1, jobId);
  expect(await result).toBe(7);
});

test("waits that time out together need no request each, and timeout 0 gets a result", async () => {
  const jobs = createProducer(place);
  const enqueued = await enqueue(jobs, 100);
  const late = upTo(100).map((i) => jobs.job("echo", `${i}`).result({ timeout: 20 }));
  expect(await Promise.allSettled(late)).toMatchObject(
    enqueued.map(({ jobId }) => ({ reason: { code: "wait_expired", details: { job: jobId } } })),
  );
  await world.work(w1, enqueued[7]?.jobId ?? "");
  expect([await jobs.job("echo", "7").result({ timeout: 0 }), longPolls()]).toEqual([7, []]);
  await expect.poll(waitedFor).toBe(0);
});

test("results that exceed the master's buffer arrive in one response, and each is read once", async () => {
  const jobs = createProducer(place);
  const input = "x".repeat(15_000);
  const enqueued = await jobs.enqueueMany(upTo(100).map(() => ({ task: "echo", input })));
  await Promise.all(enqueued.map(({ jobId }) => world.work(w1, jobId)));
  using reads = vi.spyOn(world.master.hub, "recent");
  requests = [];
  const results = await Promise.all(enqueued.map(({ id }) => jobs.job("echo", id).result()));
  expect(new Set(results)).toEqual(new Set([input]));
  expect([requests.length, reads.mock.calls.length]).toEqual([1, 100]);
});

test("a wait after a retry does not get the replaced job's failure from a slow read", async () => {
  const jobs = createProducer(place);
  const { jobId } = await jobs.enqueue("echo", 7, { id: "7", retry: { attempts: 1 } });
  await fail(world, jobId);
  await expect.poll(async () => (await viewOf(world, jobId)).state).toBe("failed");
  world.master.hub.missed();
  const [slow, read] = [Promise.withResolvers<void>(), world.archive.task.bind(world.archive)];
  using reads = vi.spyOn(world.archive, "task").mockImplementationOnce(async (...task) => {
    await slow.promise;
    return read(...task);
  });
  const job = jobs.job("echo", "7");
  const before = job.result().catch(codeOf);
  await expect.poll(() => reads.mock.calls.length).toBe(1);
  const retry = await job.retry();
  const after = job.result().catch(codeOf);
  await expect.poll(waitedFor).toBe(1);
  slow.resolve();
  expect(await before).toBe("task_failed");
  await world.work(w1, retry.id);
  expect(await after).toBe(7);
});

test("behind a proxy that buffers responses, a slow job does not hold up a fast one", async () => {
  proxyWaits(async (forward) => {
    const response = await forward();
    return new Response(await response.text(), response);
  });
  const [jobs, stop] = [createProducer(place), new AbortController()];
  const { signal } = stop;
  const [, fast] = await enqueue(jobs, 2);
  const results = ["0", "1"].map((id) => jobs.job("echo", id).result({ signal }).catch(String));
  const polled = world.clock.timerSet(500);
  await world.work(w1, fast?.jobId ?? "");
  await polled;
  await world.pass(500);
  expect(await results[1]).toBe(1);
  expect(requests).toContain("/v1/jobs:wait?wait=500");
  stop.abort(new Error("enough"));
  expect([await results[0], longPolls()]).toEqual(["Error: enough", []]);
});

test("if a proxy blocks the route, the calls use long polls", async () => {
  let rejected = 0;
  proxyWaits(async () => (rejected++, new Response("<html>", { status: 403 })));
  const jobs = createProducer(place);
  for (const [i, { id, jobId }] of (await enqueue(jobs, 2)).entries()) {
    const result = jobs.job("echo", id).result();
    await expect.poll(waitedFor).toBe(1);
    await world.work(w1, jobId);
    expect(await result).toBe(i);
  }
  expect([rejected, longPolls().length]).toEqual([1, 2]);
});

test("the attempts of a slot wait on one stream, which outlives the attempt that opened it", async () => {
  const enqueued = await enqueue(createProducer(place), 2);
  const parent = await world.submit([1, 2]);
  await running(world, parent, 1);
  const { number: job } = await viewOf(world, parent);
  const attempts = [new AbortController(), new AbortController()];
  const results: Promise<unknown>[] = [];
  for (const [task, { signal: over }] of attempts.entries()) {
    const token = taskTokenOf({ job, task, attempt: 1 }).headers["authorization"]?.slice(7);
    const rest = { awaitsSubmits: over, track: (change: unknown) => change, onGivenUp() {} };
    const skein = await openForAttempt({
      url: place.url,
      token,
      over,
      ...rest,
      step: () => ".",
    } as never);
    results.push(createProducer({ skein }).job("echo", `${task}`).result().catch(codeOf));
    await expect.poll(waitedFor).toBe(task + 1);
  }
  attempts[0]?.abort(new SkeinError("attempt_over", "It has ended."));
  expect(await results[0]).toBe("attempt_over");
  await world.work(w1, enqueued[1]?.jobId ?? "");
  expect([await results[1], longPolls()]).toEqual([1, []]);
});

test("a producer's token cannot wait for a job by its job id", async () => {
  const headers = { authorization: `Bearer ${place.token}` };
  const jobs = [{ task: "echo", id: "1" }, await world.submit([1])];
  expect((await world.post("/v1/jobs:wait", { jobs }, { headers })).json["code"]).toBe("forbidden");
});

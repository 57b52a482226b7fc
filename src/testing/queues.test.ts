// A producer's queues, selections, schedules and reused ids, on a real cluster.

import { fileURLToPath } from "node:url";
import { afterAll, afterEach, beforeAll, beforeEach, expect, test, vi } from "vitest";
import { hashOfSecret } from "../lib/tls/certificate.ts";
import { createProducer, type NamedQueue, type Producer } from "../producer/index.ts";
import { newToken, parseToken } from "../protocol/access/token.ts";
import { connect, defineTask } from "../sdk/index.ts";
import { createWorker } from "../worker/hosted/index.ts";
import { startTestCluster, type TestCluster } from "./cluster.ts";
import { shownState } from "../display/shown-states.ts";

let cluster: TestCluster;
let jobs: Producer;
let access: { url: string; token: string };
beforeAll(async () => {
  const app = fileURLToPath(new URL("queues.fixture.ts", import.meta.url));
  cluster = await startTestCluster({ cpus: 2, app });
  access = await accessOf((await cluster.skein.client.apps()).items[0]?.name ?? "");
  jobs = createProducer({ ...access, callTimeout: "30s" });
});
afterAll(() => cluster[Symbol.asyncDispose]());
beforeEach(keepSlowResponses);
afterEach(() => void vi.unstubAllGlobals());

const zeros = {
  ready: 0,
  delayed: 0,
  running: 0,
  retrying: 0,
  suspended: 0,
  held: 0,
  parked: 0,
  blocked: 0,
  open: 0,
  succeeded: 0,
  failed: 0,
  cancelled: 0,
};
const pollOptions = { timeout: 30_000 };
const reaches = (queue: NamedQueue, counts: object) =>
  expect.poll(() => queue.counts(), pollOptions).toEqual({ ...zeros, ...counts });

async function accessOf(app: string | undefined) {
  const token = newToken(undefined);
  const hash = hashOfSecret(parseToken(token)?.secret ?? new Uint8Array(0));
  const rights =
    app === undefined
      ? { role: "producer" as const }
      : { role: "app" as const, app, queues: ["*"] };
  await cluster.skein.client.makeToken({ hash, name: "web", ...rights });
  return { url: cluster.url, token };
}

/**
 * Stops the producer from aborting a slow request, which would make `done` and `created` wrong on a busy machine.
 * Remove this once the expected failures in src/producer/slow-responses.test.ts pass.
 */
function keepSlowResponses(): void {
  const real = fetch;
  vi.stubGlobal("fetch", (url: string, init: RequestInit) =>
    real(url, /[?&]wait=[1-9]/.test(url) ? init : { ...init, signal: null }),
  );
}

/** Loses the response to the first request that matches, after `meanwhile` has run. */
function loseResponse(isIt: (line: string) => boolean, meanwhile: () => Promise<unknown>): void {
  const real = fetch;
  vi.stubGlobal("fetch", async (url: string, init: RequestInit & { body: string }) => {
    const response = await real(url, init);
    if (!isIt(`${url} ${init.body}`)) return response;
    // A duplicate must not bring the response early.
    vi.stubGlobal("fetch", (to: string, next: typeof init) =>
      to === url && next.body === init.body
        ? Promise.reject(new TypeError("fetch failed"))
        : real(to, next),
    );
    await meanwhile();
    vi.stubGlobal("fetch", real);
    throw new TypeError("fetch failed");
  });
}

test("a queue that has had no job is empty, for every kind of caller", async () => {
  const { skein } = cluster;
  for (const caller of [jobs, createProducer({ skein })]) {
    const queue = caller.queue("new");
    expect(await queue.counts()).toEqual(zeros);
    expect(await queue.list()).toEqual({ jobs: [], total: 0, next: undefined });
    expect(await queue.settings()).toMatchObject({ paused: false });
    expect(await queue.retry()).toEqual({ done: 0, refused: [], restarted: [], undos: [] });
  }
  const { id } = await jobs.enqueue("count", "new");
  expect(await jobs.job("count", id).result()).toEqual([zeros, zeros]);
});

test("each job is counted and listed under its state, with its values", async () => {
  const [queue, mail] = ["mail", jobs.queue("mail")];
  await jobs.enqueueMany([
    { queue, task: "echo", id: "done", input: { to: "ada" } },
    { queue, task: "refuse", id: "failed", input: "no stock" },
    { queue, task: "refuse", id: "backoff", input: "later", retry: { attempts: 2, backoff: "1h" } },
    { queue, task: "approve", id: "suspended" },
    { queue, task: "echo", id: "cancelled", delay: "1h" },
    { queue, task: "busy", id: "running" },
  ]);
  await jobs.job("echo", "cancelled").cancel();
  const counts = { retrying: 1, running: 1, suspended: 1, succeeded: 1, failed: 1, cancelled: 1 };
  await reaches(mail, counts);
  await mail.set({ paused: true });
  await jobs.enqueue("echo", [1], { queue, id: "ready" });
  expect(await mail.counts()).toEqual({ ...zeros, ...counts, ready: 1 });
  const expected = {
    ready: { id: "ready", input: [1] },
    retrying: { id: "backoff", error: { message: "later" } },
    running: { id: "running", progress: { percent: 40, message: "halfway" } },
    suspended: { id: "suspended" },
    succeeded: { id: "done", input: { to: "ada" }, result: { to: "ada" } },
    failed: { id: "failed", input: "no stock", error: { name: "RangeError", message: "no stock" } },
    cancelled: { id: "cancelled", input: null },
  };
  for (const state of Object.keys(expected) as (keyof typeof expected)[]) {
    const page = { total: 1, jobs: [{ state, ...expected[state] }] };
    await expect.poll(() => mail.list({ state }), pollOptions).toMatchObject(page);
  }
  expect((await mail.list({ task: "refuse", oldestFirst: true })).jobs).toMatchObject([
    { id: "failed" },
    { id: "backoff" },
  ]);
  await jobs.job("busy", "running").cancel();
});

test("jobs and tasks are counted, filtered and cancelled by the state that people see", async () => {
  const { client } = cluster.skein;
  const queue = "states";
  const { jobId: first } = await jobs.enqueue("echo", 1, { queue, id: "delayed", delay: "1h" });
  await jobs.enqueueMany([
    { queue, task: "echo", id: "blocked", after: [first] },
    { queue, task: "approve", id: "a suspended" },
    { queue, task: "refuse", id: "retrying", input: "", retry: { attempts: 2, backoff: "2h" } },
    { queue, task: "refuse", id: "held", input: "", retry: { attempts: 1 }, onFailure: "hold" },
  ]);
  const counts = { delayed: 1, blocked: 1, suspended: 1, retrying: 1, held: 1 };
  await reaches(jobs.queue(queue), counts);
  await jobs.queue(queue).set({ paused: true });
  await jobs.enqueue("echo", 1, { queue, id: "a ready" });
  const all = { ...counts, ready: 1, running: 0, open: 0 };
  expect(await client.queue(queue)).toMatchObject({
    waiting: 6,
    phases: { jobs: all, tasks: all },
  });
  const find = async (filter: string) => {
    const { items, total } = await client.jobs({ filter: `queue:${queue} ${filter}` });
    expect(total).toBe(items.length);
    return items;
  };
  for (const state of [...Object.keys(counts), "ready"]) {
    const found = await find(`state:${state}`);
    expect(found.map(shownState)).toEqual([state]);
    const id = found[0]?.id ?? "";
    expect((await client.tasks(id, { filter: `state:${state}` })).items.map(shownState)).toEqual([
      state,
    ]);
    expect((await client.tasks(id, { filter: `!state:${state}` })).total).toBe(0);
    const why = await client.why(id, 0);
    expect(shownState(why)).toBe(state);
    if (state === "retrying") expect(why.verdict).toMatch(/retried in (2h|1h 59m)\./);
  }
  const shown = async (filter: string) => (await find(filter)).map(shownState).toSorted();
  expect(await shown("state:waiting")).toEqual(["blocked", "delayed", "ready", "suspended"]);
  expect(await shown("state:running,ready")).toEqual(["ready"]);
  expect(await shown("!state:running")).toEqual(await shown("state:unfinished"));
  const cancel = (state: string) => client.cancelJobs({ filter: `queue:${queue} state:${state}` });
  expect(await cancel("running,open")).toMatchObject({ matched: 0 });
  await expect(cancel("waiting")).rejects.toThrow("workflows that have begun");
  const { running } = await client.overview();
  expect(running.filter((job) => job.queue === queue)).toEqual([]);
  const cancelled = await client.cancelJobs({ filter: `queue:${queue} state:suspended,held` });
  expect(cancelled).toMatchObject({ matched: 2, done: 2 });
  await expect
    .poll(() => shown("state:cancelled,ready"))
    .toEqual(["cancelled", "cancelled", "ready"]);
  expect(await shown("!state:ready,delayed,cancelled")).toEqual(["blocked", "retrying"]);
});

test("a page ends at 100 jobs or 4 MiB, and a result that is too large is marked", async () => {
  const big = jobs.queue("big");
  await big.set({ paused: true });
  const inputs = Array.from({ length: 140 }, (_, i) => (i < 20 ? "x".repeat(250_000) : i));
  await jobs.enqueueMany(
    inputs.map((input, i) => ({ task: "echo", queue: "big", id: `b${i}`, input })),
  );
  const pages = [await big.list({ limit: 500 })];
  for (let after; (after = pages.at(-1)?.next);) pages.push(await big.list({ after }));
  expect(pages.map((page) => page.jobs.length)).toEqual([100, 36, 4]);
  expect(pages.flatMap((page) => page.jobs.map(({ input }) => input))).toEqual(inputs.toReversed());
  await jobs.enqueue("echo", inputs[0], { queue: "large" });
  await reaches(jobs.queue("large"), { succeeded: 1 });
  expect((await jobs.queue("large").list()).jobs[0]?.omitted).toEqual(["result"]);
});

test("settings change one by one, and null removes one", async () => {
  const queue = jobs.queue("set");
  await queue.set({ runningMax: 5, rate: "100/1m", keep: "1d", paused: true, stallAfter: "2m" });
  await queue.set({ rate: null, keepFailed: "2d" });
  const settings = await queue.settings();
  expect(settings).toMatchObject({ paused: true, runningMax: 5, keepMs: 86_400_000 });
  expect([settings.rate, settings.keepFailedMs]).toEqual([undefined, 172_800_000]);
  expect(settings.stallAfterMs).toBe(120_000);
  await expect(queue.set({ stallAfter: "5s" })).rejects.toThrow("stallAfter");
  await queue.set({ stallAfter: null });
  expect(await queue.settings()).not.toHaveProperty("stallAfterMs");
});

test("a deletion takes all its jobs and no later one, even if a response is lost", async () => {
  const queue = jobs.queue("drain");
  await queue.set({ paused: true });
  const job = { task: "echo", queue: "drain" };
  await jobs.enqueueMany([...Array.from({ length: 410 }, () => job), { ...job, delay: "1h" }]);
  expect((await queue.delete({ state: "ready", olderThan: "1h" })).done).toBe(0);
  loseResponse(
    (line) => line.includes('"upTo"'),
    () => jobs.enqueue("echo", 1, { queue: "drain", id: "later" }),
  );
  expect(await queue.delete({ state: "ready" })).toEqual({ done: 410, refused: [] });
  await reaches(queue, { ready: 1, delayed: 1 });
  expect((await queue.list({ state: "ready" })).jobs).toMatchObject([{ id: "later" }]);
});

test("a deletion names the jobs that others still need", async () => {
  const { jobId } = await jobs.enqueue("echo", 1, { queue: "needed", delay: "1h" });
  await jobs.enqueue("echo", 2, { queue: "needing", after: [jobId] });
  const result = await jobs.queue("needed").delete({ state: "delayed" });
  expect(result).toMatchObject({ done: 0, refused: [{ jobId, code: "conflict" }] });
});

test("a retry replaces its original, which is deleted only together with it", async () => {
  const queue = jobs.queue("again");
  await jobs.enqueueMany(["a", "b"].map((input) => ({ task: "refuse", queue: "again", input })));
  await reaches(queue, { failed: 2 });
  await queue.set({ paused: true });
  expect([(await queue.retry()).done, (await queue.retry()).done]).toEqual([2, 0]);
  expect((await queue.delete({ state: "failed" })).done).toBe(0);
  await reaches(queue, { ready: 2 });
  expect((await queue.list()).jobs).toMatchObject([{ state: "ready" }, { state: "ready" }]);
  const originals = () => cluster.skein.client.jobs({ filter: "queue:again retried:true" });
  expect((await originals()).total).toBe(2);
  await queue.set({ paused: false });
  await reaches(queue, { failed: 2 });
  expect((await queue.delete({ state: "failed", task: "refuse" })).done).toBe(2);
  await reaches(queue, {});
  await expect.poll(originals, pollOptions).toMatchObject({ total: 0 });
});

test("declaring a schedule again keeps its next run and an operator's pause", async () => {
  const options = { queue: "digests", retry: { attempts: 3, backoff: "10s" } };
  const declare = (input: string) =>
    jobs.schedule("digest", { every: "1h" }, "echo", input, options);
  const all = await Promise.all([declare("v1"), declare("v1"), declare("v1")]);
  expect(all.filter(({ changed }) => changed)).toMatchObject([{ queue: "digests" }]);
  await using skein = await connect(access);
  const bySdk = await skein.schedule("digest", { every: "1h" }, "echo", "v1", options);
  expect(bySdk.changed).toBe(false);
  expect(await declare("v2")).toMatchObject({ changed: true, next: all[0].next });
  await cluster.skein.client.pauseSchedule("digest", { paused: true });
  for (const input of ["v2", "v3"]) expect((await declare(input)).paused).toBe(true);
  expect(await jobs.schedules()).toMatchObject([{ name: "digest" }]);
  const removed = [await jobs.unschedule("digest"), await cluster.skein.unschedule("digest")];
  expect([removed, await cluster.skein.schedules()]).toEqual([[true, false], []]);
});

test("a job that reuses an id inherits no step and no event", async () => {
  const job = jobs.job("approve", "7");
  const results = [];
  for (const answer of ["yes", "no"]) {
    const enqueue = () => jobs.enqueue("approve", null, { id: "7", reuseId: true });
    expect([(await enqueue()).created, (await enqueue()).created]).toEqual([true, false]);
    expect(await job.send("answer", answer)).toBe("accepted");
    results.push((await job.result()) as { drawn: string });
  }
  expect(results).toMatchObject([{ answer: "yes" }, { answer: "no" }]);
  expect(results[0]?.drawn).not.toBe(results[1]?.drawn);
});

test("with reuseId, a lost response creates one job, even if that ends before the resend", async () => {
  const queue = jobs.queue("once");
  loseResponse(
    (line) => line.includes("/v1/enqueue"),
    () => reaches(queue, { succeeded: 1 }),
  );
  const job = await jobs.enqueue("echo", 1, { queue: "once", id: "lost", reuseId: true });
  expect([job.created, await queue.counts()]).toEqual([true, { ...zeros, succeeded: 1 }]);
});

test("a hosted worker's producer has the same calls", async () => {
  const worker = createWorker({ app: "hosted", url: cluster.url, token: cluster.token });
  worker.handle(defineTask({ name: "tick", queue: "ticks", run: () => 1 }));
  try {
    await worker.start();
    await worker.jobs.schedule("ticks", { every: "1s", runs: 1 }, "tick");
    await reaches(worker.jobs.queue("ticks"), { succeeded: 1 });
    expect(await jobs.queue("ticks").counts()).toEqual(zeros);
    expect(await worker.jobs.unschedule("ticks")).toBe(true);
  } finally {
    await worker.close();
  }
});

const later = { task: "echo", delay: "1h" } as const;

test("a tenant's jobs are listed, counted, retried and cancelled in all queues", async () => {
  const tenant = "acme";
  await jobs.enqueueMany([
    ...Array.from({ length: 250 }, () => ({ ...later, tenant, queue: "a" })),
    { ...later, tenant, queue: "b", id: "vip", labels: { plan: "gold", seat: "7" } },
    { ...later, tenant: "globex", queue: "b", labels: { plan: "gold" } },
    { task: "refuse", input: "no", tenant, queue: "b" },
    { task: "refuse", input: "no", tenant: "globex", queue: "b" },
  ]);
  await reaches(jobs.queue("b"), { delayed: 2, failed: 2 });
  const acme = jobs.where({ tenant });
  expect([await acme.count(), (await jobs.queue("b").list({ tenant })).total]).toEqual([252, 2]);
  expect(await jobs.where({ labels: { plan: "gold", seat: 7 } }).list()).toMatchObject({
    jobs: [{ id: "vip", tenant, state: "delayed", due: expect.any(String) }],
  });
  expect(await acme.retry()).toEqual({ done: 1, refused: [], restarted: [], undos: [] });
  await reaches(jobs.queue("b"), { delayed: 2, failed: 2 });
  expect((await acme.cancel({ dryRun: true })).done).toBe(251);
  expect([(await acme.cancel()).done, (await acme.cancel()).done]).toEqual([251, 0]);
  await reaches(jobs.queue("b"), { delayed: 1, cancelled: 1, failed: 2 });
});

test("a tenant or a label is matched as text, whatever it looks like", async () => {
  const names = ["x", "x,y", "x queue:odd", '"x"', "!x", "*", "x\\", "x state:cancelled", "x\ny"];
  await jobs.enqueueMany(
    names.map((tenant) => ({ ...later, queue: "odd", tenant, labels: { odd: tenant } })),
  );
  for (const tenant of names) {
    expect((await jobs.where({ labels: { odd: tenant } }).list()).jobs).toMatchObject([{ tenant }]);
    expect((await jobs.where({ tenant }).cancel()).done).toBe(1);
  }
});

test("a selection stays within the rights of its token", async () => {
  const tenant = "initech";
  await jobs.enqueue("echo", 1, { tenant, delay: "1h" });
  const other = createProducer(await accessOf("other")).where({ tenant });
  expect([await other.count(), (await other.cancel()).done]).toEqual([0, 0]);
  const web = createProducer(await accessOf(undefined)).where({ tenant });
  for (const call of ["list", "count", "cancel", "retry"] as const)
    await expect(web[call]()).rejects.toMatchObject({ code: "forbidden" });
  expect(
    await createProducer({ skein: cluster.skein }).where({ tenant, state: "delayed" }).count(),
  ).toBe(1);
});

test("a cancel stops a parent before its child, and a second one spares the undos", async () => {
  const [tenant, queue] = ["umbrella", jobs.queue("trips")];
  await jobs.enqueue("book", false, { tenant, queue: queue.name });
  await jobs.enqueue("tolerant", null, { tenant, queue: queue.name });
  await reaches(queue, { suspended: 3 });
  await jobs.where({ tenant }).cancel();
  await reaches(queue, { cancelled: 3, suspended: 2 });
  expect((await jobs.where({ tenant }).cancel()).done).toBe(0);
  expect(await queue.counts()).toEqual({ ...zeros, cancelled: 3, suspended: 2 });
}, 60_000);

test("a retry and a recovery say that they skip a child whose parent does not match", async () => {
  const [tenant, queue] = ["cyberdyne", jobs.queue("orphans")];
  await jobs.enqueue("tolerant", null, { tenant, queue: queue.name });
  await reaches(queue, { suspended: 2 });
  await jobs.where({ tenant, task: "approve" }).cancel();
  await reaches(queue, { cancelled: 1, succeeded: 1 });
  const selected = jobs.where({ tenant, state: "cancelled" });
  const skipped = { done: 0, note: expect.stringContaining("Skipped 1 child") };
  expect([await selected.retry(), await selected.recover()]).toMatchObject([skipped, skipped]);
}, 60_000);

test("a task that cancels its own tenant's jobs keeps running", async () => {
  const tenant = "soylent";
  await jobs.enqueue("echo", 1, { tenant, delay: "1h" });
  const { id } = await jobs.enqueue("offboard", tenant, { tenant });
  expect(await jobs.job("offboard", id).result()).toBe(1);
}, 60_000);

test("undone jobs are retried in bulk only from the start", async () => {
  const selected = jobs.where({ tenant: "hooli" });
  await jobs.enqueue("book", true, { tenant: "hooli", queue: "full", retry: { attempts: 1 } });
  await reaches(jobs.queue("full"), { failed: 1, succeeded: 1 });
  expect(await selected.retry()).toMatchObject({
    done: 0,
    note: expect.stringContaining("restartUndone"),
  });
  expect((await selected.recover({ restartUndone: true, dryRun: true })).restarted).toHaveLength(1);
  expect((await selected.retry({ fromStart: true })).done).toBe(1);
});

test("a list says when a retry is due, and which job holds a key", async () => {
  const [tenant, concurrency] = ["wonka", { key: "wonka", hold: true }];
  const retry = { attempts: 2, backoff: "1h" };
  const { jobId } = await jobs.enqueue("refuse", "no", { tenant, concurrency, retry });
  await jobs.enqueue("echo", 1, { tenant, concurrency });
  const listed = async () => (await jobs.where({ tenant }).list()).jobs;
  const expected = [{ state: "blocked", blockedBy: jobId }, { state: "retrying" }];
  await expect.poll(listed, pollOptions).toMatchObject(expected);
  const minutes = (Date.parse((await listed())[1]?.retryAt ?? "") - Date.now()) / 60_000;
  expect(minutes).toBeGreaterThan(25);
  expect(minutes).toBeLessThan(125);
});

test("a list says which limit keeps a ready job from starting", async () => {
  const queue = jobs.queue("limited");
  const options = { queue: queue.name, concurrency: { key: "limited", limit: 1 } };
  const waitsFor = (limitedBy: string) =>
    expect
      .poll(async () => (await queue.list({ state: "ready" })).jobs, pollOptions)
      .toMatchObject([{ limitedBy }]);
  try {
    await jobs.enqueue("busy", null, options);
    await reaches(queue, { running: 1 });
    await jobs.enqueue("echo", 1, options);
    await waitsFor("keyLimit");
    await queue.set({ runningMax: 1 });
    await waitsFor("queueLimit");
    await queue.set({ paused: true });
    await waitsFor("queuePause");
  } finally {
    await jobs.where({ queue: queue.name }).cancel();
  }
}, 60_000);

test("the last progress stays visible in every later suspension", async () => {
  const { id, jobId } = await jobs.enqueue("render", null, { queue: "prints" });
  const progress = { percent: 60, message: "drafted" };
  const job = jobs.job("render", id);
  const waitsFor = (name: string) =>
    expect.poll(() => job.view(), pollOptions).toMatchObject({ suspended: { waits: [{ name }] } });
  await waitsFor("proof");
  expect(await job.view()).toMatchObject({ progress });
  await job.send("proof", 1);
  await waitsFor("dry");
  const { client } = cluster.skein;
  const views = [
    await job.view(),
    ...(await jobs.queue("prints").list()).jobs,
    await client.task(jobId, 0),
    ...(await client.tasks(jobId)).items,
  ];
  expect(views).toMatchObject([{ progress }, { progress }, { progress }, { progress }]);
  await job.cancel();
  expect((await job.view()).progress).toBeUndefined();
});

const where = (selection: object | undefined) => jobs.where(selection as never);

test.each<[string, (queue: NamedQueue) => unknown]>([
  ["The tenant is undefined", () => where({ tenant: undefined, task: "echo" }).cancel()],
  ["The tenant is undefined", () => where({ tenant: undefined }).list()],
  ["The tenant is null", () => where({ tenant: null }).retry()],
  ["The tenant is empty", (queue) => queue.delete({ state: "failed", tenant: "" })],
  ["The tenant is undefined", (queue) => queue.retry({ tenant: undefined as never })],
  ["neither a string nor a number", () => where({ tenant: ["a", "b"] }).recover()],
  ["The label team is undefined", () => where({ labels: { a: "b", team: undefined } }).cancel()],
  ["at least one label", () => where({ labels: {} }).cancel()],
  ["Invalid label name", () => where({ labels: { "*": "a" } }).cancel()],
  ["The task is undefined", () => where({ tenant: "a", task: undefined }).cancel()],
  ["UNDO --force", (queue) => queue.recover({ overtakenUndos: true } as never)],
  ["UNDO --force", () => where({ task: "echo" }).recover({ overtakenUndos: true } as never)],
  ["An empty selection", () => where({}).retry()],
  ["needs an object", () => where(undefined).cancel()],
  ["Unknown option tennant", () => where({ tennant: "a", task: "echo" }).cancel()],
  ["Unknown option tenant", () => where({ task: "echo" }).cancel({ tenant: "a" } as never)],
  ["Invalid state succeeded", () => where({ state: "succeeded" }).cancel()],
  ["delete needs a state", (queue) => queue.delete({} as never)],
  ["Unknown option older", (queue) => queue.delete({ state: "failed", older: "1d" } as never)],
  ["Invalid state waiting", (queue) => queue.list({ state: "waiting" as never })],
  ["Invalid state succeeded", (queue) => queue.retry({ state: "succeeded" as never })],
  ["not a valid rate", (queue) => queue.set({ rate: "fast" })],
  ["pause", (queue) => queue.set({ pause: true } as never)],
  ["Invalid queue name", () => jobs.queue("{email-queue}")],
  [
    "cannot have the option delay",
    () => jobs.schedule("s", { every: "1h" }, "echo", 1, { delay: "1s" } as never),
  ],
  ["must be an object", () => jobs.schedule("s", "0 7 * * *" as never, "echo")],
  ["zone", () => jobs.schedule("s", { every: "1h", zone: "UTC" } as never, "echo")],
])("bad input is refused: %s", async (words, call) => {
  const error = { code: "invalid", message: expect.stringContaining(words) };
  await expect(async () => call(jobs.queue("mail"))).rejects.toMatchObject(error);
});

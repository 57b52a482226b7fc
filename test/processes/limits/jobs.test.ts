// The limits on jobs and apps, each tried at its value and just past it, against a master process.

import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import type { Skein, TaskContext } from "skein";
import { createProducer } from "skein/producer";
import { createWorker, defineTask } from "skein/worker";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { limits as mainLimits } from "../../../src/protocol/limits.ts";
import { pastLimits } from "../../../src/protocol/limits/past.ts";
import { ProcessCluster } from "../process-cluster.ts";

const limits = { ...mainLimits, ...pastLimits };
type Limit = keyof typeof limits;
/** The limit, what it is applied to, the error code past it, and a call that uses `n` of it. */
type Case<Call = Promise<unknown>> = [Limit, string, string, (n: number) => Call];

const x = (n: number) => "x".repeat(n);
const emoji = (n: number) => "😀".repeat(n);
/** A string whose JSON has this many bytes, in fewer characters. */
const json = (bytes: number) => `é${x(bytes - 4)}`;
const times = <T>(n: number, make: (i: number) => T) =>
  Array.from({ length: n }, (_, i) => make(i));
const record = <T>(n: number, value: T) => Object.fromEntries(times(n, (i) => [`k${i}`, value]));
const nested = (levels: number): unknown => JSON.parse("[".repeat(levels) + "]".repeat(levels));

let cluster: ProcessCluster;
let skein: Skein;
let jobs: ReturnType<typeof createProducer>;
let upstream: string[];
const ending = new AsyncDisposableStack();

const scripts = new Map<string, (ctx: TaskContext) => unknown>();
const failures = new Map<string | undefined, unknown>();
const script = defineTask({ name: "script", run: (id: string, ctx) => scripts.get(id)?.(ctx) });
const echo = defineTask({ name: "echo", queue: "echo", run: (input: unknown) => input });
const idle = defineTask({ name: "idle", queue: "idle", run: (input: unknown) => input });
const dive = defineTask({
  name: "dive",
  run: async (levels: number, ctx): Promise<unknown> =>
    levels === 0 ? null : ctx.invoke("down", dive, levels - 1),
});

const newWorker = (app: string, version?: string) =>
  createWorker({ app, url: cluster.url, token: cluster.token, ...(version && { version }) });

beforeAll(async () => {
  cluster = ending.use(await ProcessCluster.start({ workers: 0 }));
  skein = ending.use(await cluster.connect());
  jobs = createProducer({ url: cluster.url, token: cluster.token });
  const worker = newWorker("limits").handle(script).handle(echo).handle(idle).handle(dive);
  ending.defer(() => worker.close({ grace: 0 }));
  worker.on("failed", ({ id, error }) => failures.set(id, error));
  worker.on("problem", () => {});
  await worker.setConcurrency({ queue: "idle" }, 0).start();
  const first = times(limits.dependenciesMax + 1, () => ({ task: "idle", input: null }));
  upstream = (await jobs.enqueueMany(first)).map(({ jobId }) => jobId);
});
afterAll(() => ending.disposeAsync());

async function start(run: (ctx: TaskContext) => unknown) {
  const id = randomUUID();
  scripts.set(id, run);
  await jobs.enqueue("script", id, { id, retry: { attempts: 1 } });
  return jobs.job("script", id);
}

/** If the task fails, this throws the task's own error. */
async function inTask(run: (ctx: TaskContext) => unknown): Promise<unknown> {
  const job = await start(run);
  return job.result().catch((error: unknown) => Promise.reject(failures.get(job.id) ?? error));
}

const idleJob = async () => jobs.job("idle", (await jobs.enqueue("idle", null)).id);

/** Sends a request as a client without Skein's SDK does, and throws its problem. */
async function http(method: string, path: string, body?: unknown, headers = {}) {
  const response = await fetch(cluster.url + path, {
    method,
    headers: {
      authorization: `Bearer ${cluster.token}`,
      "content-type": "application/json",
      ...headers,
    },
    body: body === undefined ? null : typeof body === "string" ? body : JSON.stringify(body),
  });
  if (response.headers.get("content-type")?.includes("event-stream"))
    return response.body?.cancel();
  const answer = Object(await response.json());
  if (response.ok) return answer;
  throw Object.assign(new Error(answer.detail), { code: answer.code, hint: answer.hint });
}

async function startApp(
  app: string,
  prepare: (worker: ReturnType<typeof newWorker>) => unknown,
  version?: string,
) {
  const worker = newWorker(app, version);
  onTestFinished(() => worker.close({ grace: 0 }));
  worker.on("problem", () => {});
  prepare(worker);
  await worker.start();
}
const noop = (name: string, more = {}) => defineTask({ name, run: () => null, ...more });

/** The ways in which a message may write a limit. */
function spellings(value: number): RegExp {
  const units = { KiB: 2 ** 10, MiB: 2 ** 20, s: 1_000, d: 86_400_000 };
  const scaled = Object.entries(units).map(([unit, size]) => `${value / size}(\\.0)? ?${unit}`);
  const years = `${Math.floor(value / (365 * units.d))} years`;
  return new RegExp(
    `\\b(${[value, value.toLocaleString("en-US"), years, ...scaled].join("|")})\\b`,
  );
}

/** The call must succeed at the limit. One past it, it must fail with an error that states the limit. */
async function tryBothSides(...[limit, , code, call]: Case): Promise<void> {
  const value = limits[limit];
  await call(value);
  const past = call(value + (limit.includes("Min") ? -1 : 1));
  const error = Object(
    await past.then(
      () => "accepted",
      (thrown: unknown) => thrown,
    ),
  );
  expect(error).toMatchObject({ code });
  expect(`${error.message} ${error.hint}`).toMatch(spellings(value));
}

const enqueues: Case<object>[] = [
  ["callerIdCharsMax", "an id", "invalid", (n) => ({ id: randomUUID() + emoji(n - 36) })],
  ["callerIdCharsMax", "a tenant", "invalid", (n) => ({ tenant: emoji(n) })],
  [
    "callerIdCharsMax",
    "a unique name",
    "invalid",
    (n) => ({ unique: randomUUID() + emoji(n - 36) }),
  ],
  ["callerIdCharsMax", "a key", "invalid", (n) => ({ concurrency: { key: emoji(n), limit: 1 } })],
  ["nameCharsMax", "a queue", "invalid", (n) => ({ queue: x(n), delay: "1h" })],
  ["nameCharsMax", "a label", "invalid", (n) => ({ labels: { [x(n)]: "" } })],
  ["labelsMax", "labels", "invalid", (n) => ({ labels: record(n, x(limits.labelCharsMax)) })],
  ["labelCharsMax", "a label", "invalid", (n) => ({ labels: { a: emoji(n) } })],
  ["dependenciesMax", "after", "invalid", (n) => ({ after: upstream.slice(0, n) })],
  ["attemptsMax", "a retry", "invalid", (n) => ({ retry: { attempts: n } })],
  [
    "backoffListMax",
    "a retry",
    "invalid",
    (n) => ({ retry: { attempts: 2, backoff: times(n, () => "1s") } }),
  ],
  [
    "finalErrorsMax",
    "a retry",
    "invalid",
    (n) => ({ retry: { attempts: 2, finalErrors: times(n, (i) => `E${i}`) } }),
  ],
  ["priorityMax", "the highest", "invalid", (n) => ({ priority: n })],
  ["priorityMax", "the lowest", "invalid", (n) => ({ priority: -n })],
  ["concurrencyMax", "a key", "invalid", (n) => ({ concurrency: { key: "a", limit: n } })],
  ["rateCountMax", "a key", "invalid", (n) => ({ concurrency: { key: "b", rate: `${n}/1s` } })],
  ["ratePeriodMaxMs", "a key", "invalid", (n) => ({ concurrency: { key: "c", rate: `1/${n}ms` } })],
  ["durationMaxMs", "a timeout", "invalid", (n) => ({ timeouts: { run: `${n}ms` } })],
  ["enqueueAheadMaxMs", "a delay", "invalid", (n) => ({ delay: `${n}ms` })],
  ["enqueueInputBytesMax", "an input", "too_large", (n) => ({ input: json(n) })],
  ["nestingMax", "an input", "invalid", (n) => ({ input: nested(n) })],
];

describe.each<[string, (job: object) => Promise<unknown>]>([
  [
    "a producer",
    ({ input = null, ...options }: { input?: unknown }) => jobs.enqueue("idle", input, options),
  ],
  ["HTTP", (job) => http("POST", "/v1/enqueue", { jobs: [{ task: "idle", ...job }] })],
])("an enqueue by %s", (_, enqueue) => {
  test.each(enqueues)(
    "creates a job at %s for %s, and none past it",
    async (limit, what, code, job) => {
      const count = () => jobs.where({ task: "idle" }).count();
      const before = await count();
      await tryBothSides(limit, what, code, async (n) => enqueue(job(n)));
      expect(await count()).toBe(before + 1);
    },
  );
});

const queue = () => jobs.queue("settings");
const command = {
  spec: { task: "true", code: { kind: "command", argv: ["true"] } },
  inputs: [null],
};
const hourly = { every: "1h" };
const hook = (settings: object) =>
  http("PUT", "/v1/hooks/one", { on: ["trouble.ended"], ...settings });
const padded = (body: object, bytes: number) => JSON.stringify(body).padEnd(bytes);

const requests: Case[] = [
  [
    "enqueueJobsMax",
    "a request",
    "invalid",
    (n) => http("POST", "/v1/enqueue", { jobs: times(n, () => ({ task: "idle" })) }),
  ],
  [
    "enqueueBytesMax",
    "a request",
    "too_large",
    (n) => http("POST", "/v1/enqueue", padded({ jobs: [{ task: "idle" }] }, n)),
  ],
  [
    "namedResultsMax",
    "a request",
    "invalid",
    (n) => http("POST", "/v1/results", { jobs: times(n, (i) => ({ task: "idle", id: `${i}` })) }),
  ],
  [
    "callerIdCharsMax",
    "an idempotency key",
    "bad_request",
    (n) => http("POST", "/v1/jobs", command, { "idempotency-key": x(n) }),
  ],
  [
    "nestingMax",
    "a submit",
    "bad_request",
    (n) => http("POST", "/v1/jobs", { ...command, inputs: [nested(n)] }),
  ],
  [
    "objectKeysMax",
    "a submit",
    "invalid",
    (n) =>
      http("POST", "/v1/jobs", {
        ...command,
        spec: { ...command.spec, code: { ...command.spec.code, env: record(n, "") } },
      }),
  ],
  [
    "requestBodyBytesMax",
    "a request",
    "too_large",
    (n) => http("PATCH", "/v1/queues/settings", padded({ weight: 1 }, n)),
  ],
  ["pageItemsMax", "a list", "bad_request", (n) => skein.client.jobs({ limit: n })],
  [
    "retryIdsMax",
    "a request",
    "invalid",
    (n) =>
      skein.client.retryJobs({
        ids: times(n, (i) => upstream[i % upstream.length] ?? ""),
        dryRun: true,
      }),
  ],
  [
    "viewerJobsMax",
    "an event stream",
    "bad_request",
    (n) =>
      http(
        "GET",
        `/v1/events?topics=${upstream
          .slice(0, n)
          .map((id) => `job:${id}`)
          .join()}`,
        undefined,
        { accept: "text/event-stream" },
      ),
  ],
  [
    "filterCharsMax",
    "a list",
    "bad_request",
    (n) => skein.client.jobs({ filter: `task:${x(n - 5)}` }),
  ],
  [
    "filterTermsMax",
    "a list",
    "bad_request",
    (n) => skein.client.jobs({ filter: times(n, (i) => `label.k${i}=v`).join(" ") }),
  ],
  [
    "filterValuesMax",
    "a list",
    "bad_request",
    (n) => skein.client.jobs({ filter: `task:${times(n, (i) => `t${i}`).join()}` }),
  ],
  [
    "reasonCharsMax",
    "a cancel",
    "invalid",
    async (n) =>
      http("POST", `/v1/tasks/idle/jobs/${(await idleJob()).id}/cancel`, { reason: x(n) }),
  ],
  ["keepMsMin", "a queue", "invalid", (n) => queue().set({ keep: n })],
  ["stallAfterMaxMs", "a queue", "invalid", (n) => queue().set({ stallAfter: n })],
  ["rateCountMax", "a queue", "invalid", (n) => queue().set({ rate: `${n}/1s` })],
  ["ratePeriodMaxMs", "a queue", "invalid", (n) => queue().set({ rate: `1/${n}ms` })],
  ["queueWeightMax", "a queue", "invalid", (n) => skein.client.setQueue("settings", { weight: n })],
  ["stepNameCharsMax", "an event", "bad_request", async (n) => (await idleJob()).send(x(n), 1)],
  ["jobEventBytesMax", "an event", "too_large", async (n) => (await idleJob()).send("e", json(n))],
  ["nestingMax", "an event", "bad_request", async (n) => (await idleJob()).send("e", nested(n))],
  [
    "jobEventsMax",
    "a job",
    "too_large",
    async (n) => {
      const job = await idleJob();
      for (let i = 0; i < n; i++) await job.send(`e${i}`, i);
    },
  ],
  [
    "callerIdCharsMax",
    "a schedule",
    "bad_request",
    (n) => jobs.schedule(emoji(n), hourly, "idle", null),
  ],
  [
    "scheduleEveryMinMs",
    "a schedule",
    "invalid",
    (n) => jobs.schedule("s", { every: n, start: "2999-01-01T00:00:00Z" }, "idle", null),
  ],
  ["durationMaxMs", "a schedule", "invalid", (n) => jobs.schedule("s", { every: n }, "idle", null)],
  [
    "cronCharsMax",
    "a schedule",
    "invalid",
    (n) => jobs.schedule("s", { cron: "0".padEnd(n - 7) + "0 1 1 *" }, "idle", null),
  ],
  [
    "enqueueInputBytesMax",
    "a schedule",
    "too_large",
    (n) => jobs.schedule("s", hourly, "idle", json(n)),
  ],
  ["nestingMax", "a schedule", "bad_request", (n) => jobs.schedule("s", hourly, "idle", nested(n))],
  [
    "hookTasksMax",
    "a hook",
    "invalid",
    (n) => hook({ on: ["job.failed"], task: "idle", for: times(n, (i) => `t${i}`) }),
  ],
  [
    "webhookUrlCharsMax",
    "a hook",
    "invalid",
    (n) => hook({ url: `${cluster.url}/`.padEnd(n, "x") }),
  ],
  [
    "hooksMax",
    "a cluster",
    "conflict",
    async (n) => {
      await skein.client.removeHook("one").catch(() => {});
      for (let i = 0; i < n; i++)
        await skein.client.setHook(`h${i}`, { on: ["job.cancelled"], for: ["none"], task: "idle" });
    },
  ],
  [
    "appLabelCharsMax",
    "an app",
    "invalid",
    (n) => startApp(x(n), (worker) => worker.handle(noop("a"))),
  ],
  [
    "appLabelCharsMax",
    "a version",
    "invalid",
    (n) => startApp("versioned", (worker) => worker.handle(noop("b")), x(n)),
  ],
  [
    "nameCharsMax",
    "a task",
    "invalid",
    (n) => startApp("long", (worker) => worker.handle(noop(x(n)))),
  ],
  [
    "manifestTasksMax",
    "an app",
    "invalid",
    (n) => startApp("many", (worker) => times(n, (i) => worker.handle(noop(`task-${i}`)))),
  ],
  [
    "manifestBytesMax",
    "an app",
    "invalid",
    (n) => {
      // Defaults fill an unknown part of the manifest, so each side is tried at a distance.
      const bytes = n > limits.manifestBytesMax ? n : 0.9 * n;
      const retry = { finalErrors: times(50, () => "é".repeat(100)) };
      return startApp("heavy", (worker) =>
        times(Math.ceil(bytes / 10_000), (i) => worker.handle(noop(`heavy-${i}`, { retry }))),
      );
    },
  ],
  [
    "placesMax",
    "a worker",
    "invalid",
    (n) => startApp("wide", (worker) => worker.handle(noop("c")).setConcurrency({ task: "c" }, n)),
  ],
  [
    "placeLimitsMax",
    "a worker",
    "invalid",
    (n) =>
      startApp("queues", (worker) => [
        worker.handle(noop("d")),
        times(n, (i) => worker.setConcurrency({ queue: `q${i}` }, 1)),
      ]),
  ],
];

test.each(requests)("%s is exact for %s", tryBothSides);

const calls: Case[] = [
  ["stepNameCharsMax", "a step", "invalid", (n) => inTask((ctx) => ctx.step(x(n), () => 1))],
  [
    "stepAttemptsMax",
    "a step",
    "invalid",
    (n) => inTask((ctx) => ctx.step("a", () => 1, { retry: { attempts: n } })),
  ],
  [
    "stepTimeoutMaxMs",
    "a step",
    "invalid",
    (n) => inTask((ctx) => ctx.step("a", () => 1, { timeout: n })),
  ],
  [
    "stepWaitMaxMs",
    "a wait",
    "invalid",
    (n) =>
      inTask((ctx) => Promise.race([ctx.waitFor("never", { timeout: n }), ctx.sleep("nap", 1)])),
  ],
  ["emitBytesMax", "a value", "too_large", (n) => inTask((ctx) => ctx.emit(json(n)))],
  ["hostedValueBytesMax", "a result", "invalid", (n) => inTask(() => json(n))],
  [
    "hostedValueBytesMax",
    "a step",
    "invalid",
    (n) => inTask(async (ctx) => (await ctx.step("a", () => json(n))).length),
  ],
  [
    "hostedValueBytesMax",
    "a checkpoint",
    "too_large",
    (n) => inTask((ctx) => ctx.checkpoint(1, json(n))),
  ],
  ["valueDepthMax", "a result", "invalid", (n) => inTask(() => nested(n))],
  [
    "valueDepthMax",
    "a step",
    "invalid",
    (n) => inTask(async (ctx) => Object(await ctx.step("a", () => nested(n))).length),
  ],
  [
    "valueDepthMax",
    "an invoke",
    "bad_input",
    (n) => inTask(async (ctx) => void (await ctx.invoke("a", echo, nested(n)))),
  ],
  [
    "enqueueInputBytesMax",
    "a task's enqueue",
    "too_large",
    (n) => inTask((ctx) => createProducer({ skein: ctx.skein }).enqueue("idle", json(n))),
  ],
  [
    "childDepthMax",
    "invokes",
    "task_failed",
    (n) => inTask((ctx) => ctx.invoke("down", dive, n - 1)),
  ],
];

test.each(calls)("in a task, %s is exact for %s", tryBothSides);

/** Calls `call` for 0 to n - 1, a hundred at a time. */
async function inBatches(n: number, call: (i: number) => Promise<unknown>): Promise<void> {
  for (let first = 0; first < n; first += 100)
    await Promise.all(times(Math.min(100, n - first), (i) => call(first + i)));
}

describe("large counts", { timeout: 180_000 }, () => {
  const parked = (id: string) =>
    expect.poll(async () => (await jobs.job("script", id).view()).parked, {
      timeout: 150_000,
      interval: 500,
    });

  test("a job is parked before the step past stepsMax, and repeats none when it is released", async () => {
    const ran: number[] = [];
    const job = await start((ctx) =>
      inBatches(limits.stepsMax + 1, (i) => ctx.step(`s${i}`, () => void ran.push(i))),
    );
    await parked(job.id).toBeDefined();
    expect(ran).toHaveLength(limits.stepsMax);
    await skein.client.releaseJobs({ filter: "task:script" });
    await job.result();
    expect([ran.length, new Set(ran).size]).toEqual([limits.stepsMax + 1, limits.stepsMax + 1]);
  });

  test("a job is parked past openWaitsMax", async () => {
    const sleeps = (n: number) =>
      start((ctx) => Promise.all(times(n, (i) => ctx.sleep(`s${i}`, "1h"))));
    const [most, past] = [await sleeps(limits.openWaitsMax), await sleeps(limits.openWaitsMax + 1)];
    await parked(past.id).toBeDefined();
    await expect.poll(async () => (await most.view()).phase).toBe("suspended");
  });

  test("the child past childrenMax is refused, and the others stay", async () => {
    const outcome = await inTask(async (ctx) => {
      await inBatches(limits.childrenMax, (i) => ctx.skein.submit(idle, i));
      const code = await ctx.skein.submit(idle, -1).catch((error: { code: string }) => error.code);
      return [code, (await skein.client.jobs({ filter: `parent:${ctx.job}`, limit: 1 })).total];
    });
    expect(outcome).toEqual(["too_large", limits.childrenMax]);
  });

  test("the schedule past schedulesMax is refused, and the others can still be changed", async () => {
    const set = (i: number, every = "365d") => jobs.schedule(`n${i}`, { every }, "idle", null);
    await inBatches(limits.schedulesMax - (await jobs.schedules()).length, (i) => set(i));
    await expect(set(-1)).rejects.toMatchObject({ code: "too_large" });
    await set(0, "300d");
  });

  test.each([
    ["taskStreamsMax", (id: string) => `/v1/tasks/idle/jobs/${id}/stream`],
    ["viewersMax", () => "/v1/events?topics=workers"],
  ] as const)("the stream past %s is refused until another closes", async (limit, pathOf) => {
    const url = cluster.url + pathOf((await idleJob()).id);
    const headers = { authorization: `Bearer ${cluster.token}`, accept: "text/event-stream" };
    const open: IncomingMessage[] = [];
    onTestFinished(() => open.forEach((response) => response.destroy()));
    const status = async () => {
      const [response] = await once(get(url, { headers, agent: false }), "response");
      open.push(response.resume());
      return response.statusCode;
    };
    await inBatches(limits[limit], async () => expect(await status()).toBe(200));
    expect(await status()).toBe(429);
    open[0]?.destroy();
    await expect.poll(status).toBe(200);
  });
});

describe("limits that cut a response short", () => {
  test.each([
    ["valuesPageJobsMax", limits.valuesPageJobsMax, 1],
    ["valuesPageBytesMax", 16, limits.valuesPageBytesMax / 16],
  ])("a page ends at %s, and the next has the rest", async (tenant, fit, bytes) => {
    // The page also counts each job's other fields.
    const input = x(Math.max(0, bytes - 2_000));
    await jobs.enqueueMany(times(fit + 1, () => ({ task: "idle", input, tenant })));
    const first = await jobs.where({ tenant }).list({ limit: fit + 1 });
    const second = await jobs.where({ tenant }).list({ after: first.next });
    expect([first.jobs.length, second.jobs.length, second.next]).toEqual([fit, 1, undefined]);
  });

  test.each([
    ["errorFieldsMax", (n: number) => record(n, 1)],
    ["errorFieldCharsMax", (n: number) => ({ body: x(n) })],
  ] as const)("an error is marked as cut only past %s", async (limit, fields) => {
    const recorded = async (n: number) => {
      const job = await start(() => Promise.reject(Object.assign(new Error("no"), fields(n))));
      await job.result().catch(() => {});
      return (await jobs.where({ task: "script", state: "failed" }).list({ limit: 1 })).jobs[0]
        ?.error;
    };
    const most = await recorded(limits[limit]);
    expect([most?.fields, most?.cut]).toEqual([fields(limits[limit]), undefined]);
    expect(await recorded(limits[limit] + 1)).toMatchObject({ cut: true });
  });
});

// Apps through the API: registrations, lists, orders, children, schedules and the producer's role.

import { afterEach, beforeEach, expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { plainSpec } from "../../../core/cluster.fixture.ts";
import { refusal } from "../../../core/parking/parking.fixture.ts";
import { deferralsOf, enqueueRate, totalOf } from "../../../display/task-activity-text.ts";
import { appActivitySchema } from "../../../protocol/apps/task-activity.ts";
import { endReasons } from "../../../protocol/model.ts";
import type { Manifest } from "../../../protocol/model/apps.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { startMessages } from "../../workers/orders.fixture.ts";
import { ApiWorld, token, workerInfo } from "../api-world.fixture.ts";
import { fail, running, succeed, viewOf, w1 } from "../jobs/flow-world.fixture.ts";
import { bearing, endName, holder, said, sessionOf, submitAs } from "../tokens/holders.fixture.ts";

let world: ApiWorld;
beforeEach(async () => void (world = await ApiWorld.open()));
afterEach(() => world[Symbol.asyncDispose]());

const own = bearing(token);
const named = (task: string, more = {}) => ({ spec: { task, code: { kind: "app" }, ...more } });
const retry = { ...plainSpec.retry, attempts: 2, backoffMs: 0 };

async function deploy(...args: Parameters<typeof manifestOf>): Promise<void> {
  await world.register("w1", { cpu: 4_000 }, manifestOf(...args));
}

async function refusalOf(id: string, manifest: Manifest) {
  const session = await sessionOf(world, own, id);
  const term = world.master.loop.peek((state) => state.term);
  const idle = { held: [], started: [], recorded: 0, reports: [] };
  session.say({
    kind: "register",
    term,
    position: null,
    info: workerInfo(id, { cpu: 1_000 }),
    manifest,
    ...idle,
  });
  await session.closed;
  return session.told.find(({ kind }) => kind === "refuse");
}

test("a worker is refused for a name of another app, and for a manifest that is not valid", async () => {
  await world.register("w1", { cpu: 1_000 }, manifestOf(["order"]));
  expect(await refusalOf("w2", manifestOf(["order"], "v1", "store"))).toMatchObject({
    code: "conflict",
    message: expect.stringContaining("Rename one of the two tasks."),
  });
  expect(await refusalOf("w3", manifestOf(["mail", "mail"], "v1", "post"))).toMatchObject({
    message: expect.stringContaining("duplicate name"),
  });
});

test("lists, metrics, the timeline and why show a task that a deploy has removed", async () => {
  await deploy(["order", "resize"]);
  await world.call("PATCH", "/v1/queues/default", { body: '{"paused":true}' });
  const job = await submitAs(world, own, named("resize"));
  await deploy(["order"], "v2");
  await world.call("PATCH", "/v1/queues/default", { body: '{"paused":false}' });
  expect((await world.get("/v1/apps")).json["items"]).toMatchObject([
    {
      current: "v2",
      versions: [
        { workers: ["w1"], left: null },
        { version: "v1", workers: [], tasks: 2 },
      ],
      tasks: [
        { name: "order", workers: 1 },
        { name: "resize", offered: false, ready: 1 },
      ],
    },
  ]);
  expect((await world.get("/v1/workers/w1")).json["app"]).toEqual({ name: "shop", version: "v2" });
  expect(await viewOf(world, job)).toMatchObject({ kind: "function", app: "shop" });
  expect((await world.get(`/v1/jobs/${job}/tasks/0/why`)).json).toMatchObject({
    verdict: expect.stringContaining("No worker offers `resize`."),
    change: [{ command: expect.stringContaining("--app") }],
  });
  const { text } = await world.get("/metrics");
  expect(text).toContain('skein_app_workers{app="shop",version="v2"} 1');
  expect(text).toContain("skein_app_unoffered_tasks 1");
  const events = await world.get("/v1/events?filter=kind:app.changed");
  expect(events.text).toContain("Version v2 of shop was deployed with 1 task, replacing v1");
});

test("the counters of a task start at 0, so that a rate includes its first failure", async () => {
  await deploy(["order"]);
  expect((await world.get("/metrics")).text.split("\n")).toEqual(
    expect.arrayContaining([
      'skein_app_enqueued_total{task="order"} 0',
      'skein_app_jobs_total{task="order",outcome="failed"} 0',
      'skein_app_attempts_total{task="order",outcome="failed"} 0',
      'skein_tasks_total{queue="default",outcome="failed"} 0',
      'skein_task_retries_total{reason="crashed"} 0',
    ]),
  );
});

test("each order has the current timeouts, and each attempt shows its version", async () => {
  await deploy([{ name: "order", retry }]);
  const job = await submitAs(world, own, named("order"));
  const { number } = await viewOf(world, job);
  const start = { job: number, first: 0, count: 1, attempt: 1, fence: 1 };
  const order = () => world.master.loop.peek((state) => startMessages(state, [start])[0]?.jobs[0]);
  expect(order()).toMatchObject({ attemptsMax: 2, timeouts: { runMs: 0 } });
  await world.call("PATCH", "/v1/queues/default", { body: '{"paused":true}' });
  await world.pass(2);
  await fail(world, job);
  await world.pass(3);
  await deploy([{ name: "order", retry, timeouts: { ...plainSpec.timeouts, runMs: 9 } }], "v2");
  await world.call("PATCH", "/v1/queues/default", { body: '{"paused":false}' });
  await running(world, job, 0, 2);
  expect(order()).toMatchObject({ timeouts: { runMs: 9 } });
  const { attempts } = (await world.get(`/v1/jobs/${job}/tasks/0`)).json;
  expect(attempts).toMatchObject([{ version: "v1" }, { version: "v2" }]);
});

test("a parent finds its named child again after a deploy that changed the child's policy", async () => {
  const order = { name: "order", queue: "shop", priority: 4, retry };
  await deploy([order, "invoice"]);
  const job = await submitAs(world, own, named("order"));
  const invoice = (n: string) => named("invoice", { labels: { n } });
  const first = await running(world, job);
  const child = await submitAs(world, first, invoice("1"));
  expect(await viewOf(world, child)).toMatchObject({ queue: "shop", priority: 4, app: "shop" });
  await succeed(world, child);
  await deploy([order, { name: "invoice", queue: "bills" }], "v2");
  await fail(world, job);
  const second = await running(world, job, 0, 2);
  expect(await submitAs(world, second, invoice("1"))).toBe(child);
  const other = await viewOf(world, await submitAs(world, second, invoice("2")));
  expect(other).toMatchObject({ queue: "bills", priority: 4, labels: { n: "2" } });
});

test("a named child keeps a default that its definition states, and inherits the other", async () => {
  await deploy([
    { name: "order", queue: "shop", priority: 4 },
    { name: "mail", statedDefaults: ["queue"] },
    { name: "bill", statedDefaults: ["priority"] },
  ]);
  const pass = await running(world, await submitAs(world, own, named("order")));
  const child = async (task: string) => viewOf(world, await submitAs(world, pass, named(task)));
  expect(await child("mail")).toMatchObject({ queue: "default", priority: 4 });
  expect(await child("bill")).toMatchObject({ queue: "shop", priority: 0 });
});

test("each run of a schedule by name reads the current policy, and a deploy does not change the schedule", async () => {
  const put = (more: object) =>
    world.call("PUT", "/v1/schedules/s", {
      body: JSON.stringify({ everyMs: 86_400_000, overlap: "allow", ...more }),
    });
  const run = () => world.post("/v1/schedules/s/run", {});
  const digest = { task: "digest", options: { priority: 2 } };
  await deploy(["digest"]);
  expect(said(await put({ task: "digets" }))).toContain('Did you mean "digest"?');
  expect(said(await put({}))).toContain("either a spec or a task");
  expect((await put(digest)).json).toMatchObject({ changed: true, app: "shop" });
  await deploy([{ name: "digest", queue: "mail", priority: 9 }], "v2");
  expect((await put(digest)).json).toMatchObject({ changed: false });
  expect((await run()).json).toMatchObject({ queue: "mail", priority: 2, schedule: "s" });
  await deploy(["other"], "v3");
  expect(said(await run())).toContain("no longer defines");
});

test("a named job belongs to its name: anybody who submits may cancel it, and it outlasts its sender's token", async () => {
  await deploy(["order"]);
  const [sam, sue] = [
    await holder(world, "submitter", "sam"),
    await holder(world, "submitter", "sue"),
  ];
  const job = await submitAs(world, sam, named("order"));
  const pass = await running(world, job);
  await endName(world, "sam");
  const child = await submitAs(world, pass);
  expect((await world.get("/v1/whoami", await running(world, child))).status).toBe(200);
  expect((await world.post(`/v1/jobs/${child}/cancel`, {}, sue)).status).toBe(403);
  expect((await world.post(`/v1/jobs/${job}/cancel`, {}, sue)).status).toBe(200);
});

test("a producer changes named jobs, and no others", async () => {
  await deploy(["order"]);
  const web = await holder(world, "producer", "web");
  const later = { delayMs: 60_000 };
  const change = (job: string) =>
    world.call("PATCH", `/v1/jobs/${job}`, { ...web, body: '{"priority":1}' });
  expect((await change(await submitAs(world, own, named("order", later)))).status).toBe(200);
  expect((await change(await world.submit([1], {}, later))).status).toBe(403);
});

test("why, the verdict and the metrics explain a parked job, and count no failure", async () => {
  await deploy(["order"], "v8");
  const job = await submitAs(world, own, named("order"));
  await running(world, job);
  const cause = { name: "SkeinError", message: "Step mail-ana is late.", hint: "Move the await." };
  const value = Buffer.from(JSON.stringify({ ...cause, fields: { code: "unrecorded_await" } }));
  await world.report(w1, job, [{ task: 0, attempt: 1, code: endReasons.parked.code, value }]);
  expect((await world.get(`/v1/jobs/${job}/tasks/0/why`)).json).toMatchObject({
    phase: "parked",
    stuck: true,
    parked: { error: cause, versions: ["v8"] },
    change: [{ command: `skein job release ${job.slice(0, 8)}` }],
  });
  expect((await world.get(`/v1/jobs/${job}/grid`)).json["parked"]).toEqual([0]);
  const { verdict } = (await world.get("/v1/status")).json;
  expect(verdict).toMatch(/is parked, because its workflow awaits .* refused by version v8/);
  // The journal keeps this text after the job has been deleted.
  expect(verdict).not.toContain("mail-ana");
  const { text } = await world.get("/metrics");
  expect(text).toContain('skein_task_parked{task="order"} 1');
  expect(text).not.toMatch(/reason="parked"|(failed|cancelled)"} [1-9]/);
});

test("the verdict counts the tasks with parked jobs that it does not describe", async () => {
  const tasks = Array.from({ length: 12 }, (_, i) => `task${i}`);
  await deploy(tasks, "v8");
  for (const task of tasks) {
    const job = await submitAs(world, own, named(task));
    await running(world, job);
    await world.report(w1, job, [{ task: 0, attempt: 1, code: endReasons.parked.code }]);
  }
  const { verdict } = (await world.get("/v1/status")).json;
  expect(verdict).toContain("9 more tasks have parked jobs: task3, task4");
});

test.each([endReasons.retryLater, endReasons.noInput])(
  "why gives the remedy of a refused job that cannot be parked yet, and has ended as $name",
  async ({ code }) => {
    await deploy(["order"], "v8");
    const job = await submitAs(world, own, named("order"));
    await running(world, job);
    const value = Buffer.from(JSON.stringify(refusal));
    await world.report(w1, job, [{ task: 0, attempt: 1, code, value }]);
    const { verdict, reasons } = (await world.get(`/v1/jobs/${job}/tasks/0/why`)).json;
    expect(verdict).toBe(`Its workflow was refused: ${refusal.message}`);
    expect(reasons).toMatchObject([
      { text: verdict },
      { text: expect.stringContaining(refusal.hint) },
    ]);
    const status = (await world.get("/v1/status")).json["verdict"];
    expect(status).toContain("(order) cannot continue, because its replay does not match");
    expect(status).not.toContain(refusal.message);
    expect((await world.get("/metrics")).text).toContain('skein_task_parked{task="order"} 1');
  },
);

test("the figures, the verdict and the metrics tell failed attempts from failed jobs", async () => {
  const slow = { ...retry, backoffMs: 7_200_000, backoffMaxMs: 7_200_000 };
  await deploy(["mail", { name: "pay", retry: slow }]);
  await succeed(world, await submitAs(world, own, named("mail")));
  await submitAs(world, own, named("mail", { delayMs: 3_600_000 }));
  for (let n = 0; n < 3; n++) await fail(world, await submitAs(world, own, named("pay")));
  await world.master.archive.flush();
  const view = appActivitySchema.parse((await world.get("/v1/apps:activity?app=shop")).json);
  const [pay, mail] = view.items;
  expect(pay).toMatchObject({ task: "pay", failing: { failed: 0, retrying: 3 } });
  expect([pay?.failedAttempts, pay?.failed].map((one) => totalOf(one ?? []))).toEqual([3, 0]);
  expect(mail).toMatchObject({ failing: null, unfinished: { delayed: 1, ready: 0 } });
  expect(view).toMatchObject({ total: { tasks: 2, failing: 1 }, deploys: [{ version: "v1" }] });
  expect((await world.get("/v1/apps:activity?limit=1")).json["items"]).toHaveLength(1);
  expect(said(await world.get("/v1/apps:activity?app=bank"))).toMatch(/^404 There is no app bank/);
  expect((await world.get("/v1/status")).json["verdict"]).toContain("Task pay is failing.");
  for (const name of ["UndoFailed", "ScheduleStopped", "AbortIgnored"]) {
    const alert = {
      name,
      about: "pay",
      level: "warn",
      text: name,
      hint: null,
      since: 5,
    } as const;
    await propose(world.master, { kind: "setAlert", alert, until: null }, 64);
  }
  const hashes = ["1".repeat(64), "2".repeat(64)];
  const body = JSON.stringify({ argv: ["true"], hashes, leader: true });
  const drill = await world.call("PUT", `/v1/drills/${"a".repeat(16)}`, { body });
  expect(said(drill), "an app's faults prevent no drill").toContain("no standby is up to date");
  expect((await world.get("/metrics")).text.split("\n")).toEqual(
    expect.arrayContaining([
      'skein_app_attempts_total{task="pay",outcome="failed"} 3',
      'skein_app_jobs_total{task="mail",outcome="succeeded"} 1',
      'skein_app_wait_seconds_count{task="pay"} 3',
      'skein_app_unfinished_jobs{task="pay",phase="retrying"} 3',
      'skein_app_task_failing{task="pay"} 1',
    ]),
  );
});

test("why does not advise more capacity for a task that is failing", async () => {
  await deploy([{ name: "pay", retry: { ...retry, attempts: 1 } }]);
  await world.call("PATCH", "/v1/queues/default", { body: '{"runningMax":1}' });
  const jobs: string[] = [];
  for (let n = 0; n < 5; n++) jobs.push(await submitAs(world, own, named("pay")));
  const why = async () => (await world.get(`/v1/jobs/${jobs[4]}/tasks/0/why`)).json;
  expect((await why())["change"]).toHaveLength(1);
  for (const job of jobs.slice(0, 3)) await fail(world, job);
  await world.master.archive.flush();
  expect(await why()).toMatchObject({
    verdict: expect.stringContaining("Task pay is failing."),
    change: [],
  });
});

test("the rate of a task excludes the time before the first deploy", async () => {
  await deploy(["order"]);
  await submitAs(world, own, named("order"));
  const view = appActivitySchema.parse((await world.get("/v1/apps:activity")).json);
  expect(view.items.map((task) => enqueueRate(task, view))).toEqual([0.1]);
});

test("deferrals are counted apart from failures, and a task with failures shows its newest error", async () => {
  const slow = { ...retry, backoffMs: 7_200_000, backoffMaxMs: 7_200_000 };
  await deploy(["mail", { name: "pay", retry: slow }, "poll"]);
  await succeed(world, await submitAs(world, own, named("mail")));
  const [mail, pay, poll] = [
    await submitAs(world, own, named("mail")),
    await submitAs(world, own, named("pay")),
    await submitAs(world, own, named("poll")),
  ];
  await fail(world, mail);
  await fail(world, pay);
  await running(world, poll);
  const value = Buffer.from('{"name":"RetryAfter","message":"later","fields":{"afterMs":60000}}');
  await world.report(1, poll, [{ task: 0, attempt: 1, code: endReasons.retryLater.code, value }]);
  await world.master.archive.flush();
  const { items } = appActivitySchema.parse((await world.get("/v1/apps:activity")).json);
  const text = expect.stringContaining("no luck 1");
  expect(
    items.map((one) => [one.task, deferralsOf(one), totalOf(one.attempts), one.error]),
  ).toEqual([
    ["pay", 0, 1, { job: pay, text }],
    ["mail", 0, 2, { job: mail, text }],
    ["poll", 1, 0, undefined],
  ]);
  expect((await world.get("/metrics")).text).toContain('skein_app_deferrals_total{task="poll"} 1');
});

test("a newer job that is only deferred does not hide the error of a retrying one", async () => {
  const slow = { ...retry, backoffMs: 7_200_000, backoffMaxMs: 7_200_000 };
  await deploy([{ name: "pay", retry: slow }]);
  const failed = await submitAs(world, own, named("pay"));
  await fail(world, failed);
  const later = await submitAs(world, own, named("pay"));
  await running(world, later);
  const value = Buffer.from('{"name":"RetryAfter","message":"later","fields":{"afterMs":60000}}');
  await world.report(1, later, [{ task: 0, attempt: 1, code: endReasons.retryLater.code, value }]);
  await world.master.archive.flush();
  const { items } = appActivitySchema.parse((await world.get("/v1/apps:activity")).json);
  expect(items.map(({ error }) => error?.job)).toEqual([failed]);
});

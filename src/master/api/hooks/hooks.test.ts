import { hash } from "node:crypto";
import { afterEach, beforeEach, expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { lossAt } from "../../../core/lost-commits/lost-commits.fixture.ts";
import { encodeState } from "../../../core/snapshot.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons, sharingLabel } from "../../../protocol/model.ts";
import { sealWebhook } from "../../access/webhook-secrets.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { startMessages } from "../../workers/orders.fixture.ts";
import { ApiWorld, commandSpec, workerInfo } from "../api-world.fixture.ts";
import { fail, jobsThat, running, succeed, viewOf, w1 } from "../jobs/flow-world.fixture.ts";
import { endName, holder, said, type Holder } from "../tokens/holders.fixture.ts";

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
  const labels = { [sharingLabel.name]: sharingLabel.value };
  const info = { ...workerInfo("w1", { cpu: 4_000, memory: 999_000 }), labels };
  const manifest = manifestOf(["refund"]);
  await propose(world.master, {
    kind: "register",
    info,
    manifest,
    otherAnswers: false,
    started: [],
  });
});
afterEach(() => world[Symbol.asyncDispose]());

const url = "https://chat.example.test/T0/hunter2";
const secret = `whsec_${"hunter2A".repeat(5)}`;
const on = ["job.failed"];
const put = (name: string, body: object, who?: Partial<Holder>) =>
  world.call("PUT", `/v1/hooks/${name}`, { ...who, body: JSON.stringify({ on, ...body }) });
const pause = (name: string, paused: boolean) =>
  world.call("PATCH", `/v1/hooks/${name}`, { body: JSON.stringify({ paused }) });

async function jobOf(hook: string): Promise<string> {
  await expect.poll(() => jobsThat(world, `label.hook=${hook}`)).toHaveLength(1);
  return String((await jobsThat(world, `label.hook=${hook}`))[0]);
}

async function workOf(hook: string) {
  return world.get("/v1/attempt/hook", await running(world, await jobOf(hook)));
}

async function failWithLine(line: string, payloads: string[] = []): Promise<void> {
  const body = `${JSON.stringify({ spec: commandSpec, payloads })}\n${line}\n`;
  const answer = await world.call("POST", "/v1/jobs", { body, type: "application/x-ndjson" });
  expect(answer.status, answer.text).toBe(201);
  await fail(world, String(answer.json["id"]));
}

test.each([
  [{ on: ["job.exploded"], url }, '"job.failed" or'],
  [{ on: [], url }, "at least 1 item"],
  [{}, "either a task or a webhook URL"],
  [{ task: "refund", url }, "either a task or a webhook URL"],
  [{ task: "refnd" }, 'Did you mean "refund"?'],
  [{ task: url }, "task must be"],
  [{ task: "refund", secret }, "Only a webhook can have a secret"],
  [{ on: ["trouble.began"], for: ["order"], url }, "no job events"],
  [{ url: "chat.example.test/hunter2" }, "not a valid HTTP URL"],
  [{ url: "file:///hunter2" }, "not a valid HTTP URL"],
  [{ url: "https://ana:hunter2@chat.example.test" }, "cannot contain a username"],
  [{ url: url + "x".repeat(2_048) }, "at most 2048"],
  [{ url, secret: "hunter2" }, "24 to 64 bytes in base64"],
])("a hook that could not work is refused, without its URL or secret: %#", async (body, text) => {
  const answer = await put("h", body);
  expect(said(answer)).toMatch(/^4\d\d /);
  expect(said(answer)).toContain(text);
  expect(answer.text + JSON.stringify(world.logged)).not.toContain("hunter2");
  expect((await world.get("/v1/hooks")).json).toEqual({ items: [] });
});

test("a body that is not JSON is not quoted", async () => {
  const answer = await world.call("PUT", "/v1/hooks/h", { body: '{"url":hunter2}' });
  expect(said(answer)).toContain("is not valid JSON");
  expect(answer.text).not.toContain("hunter2");
});

test("a hook for a task that nobody uses is set, with a warning that names the nearest one", async () => {
  const set = async (...tasks: string[]) => (await put("h", { url, for: tasks })).json;
  const warning = "No app, job or schedule has a task named refnd. Did you mean refund?";
  expect(await set("refnd", "refund")).toMatchObject({ changed: true, warning });
  expect(await set("refund")).not.toHaveProperty("warning");
  expect(await set("echo")).toHaveProperty("warning");
  await world.submit([1]);
  await world.master.archive.flush();
  expect(await set("echo")).not.toHaveProperty("warning");
});

test("a hook's task gets the input and the error of the first task that failed", async () => {
  await put("refund", { task: "refund", for: ["echo"] });
  const id = await world.submit([{ id: 6 }, { id: 7 }], {}, { labels: { shop: "a" } });
  await succeed(world, id, 0);
  await fail(world, id, 1);
  const job = { id, task: "echo", queue: "default", labels: { shop: "a" }, input: { id: 7 } };
  const end = { reason: "error", error: { name: "Error", message: "no luck 1" } };
  expect((await workOf("refund")).json).toEqual({
    events: [
      {
        type: "job.failed",
        hook: "refund",
        timestamp: expect.any(String),
        job: { ...job, ...end },
      },
    ],
  });
  expect((await world.get("/v1/schedules")).json).toMatchObject({ total: 0 });
  expect((await world.get("/metrics")).text).toContain('skein_hook_jobs_total{hook="refund"} 1');
});

test("the event of a failed undo has the caller's id of the job being undone", async () => {
  await world.register(
    "w1",
    { cpu: 4_000 },
    manifestOf(["refund", { name: "order", undo: true }], "v2"),
  );
  await world.post("/v1/enqueue", { jobs: [{ task: "order", id: "7", retry: { attempts: 1 } }] });
  const id = String((await jobsThat(world, "task:order"))[0]);
  await fail(world, id);
  await put("refund", { task: "refund" });
  await fail(world, String((await jobsThat(world, `undoOf:${id}`))[0]));
  const events = [{ job: { task: "order/undo", callerId: "7" } }];
  expect((await workOf("refund")).json).toMatchObject({ events });
});

test("a producer cannot make a task read another job by imitating a hook's input", async () => {
  const job = await world.submit([{ card: "4242-4242" }]);
  await fail(world, job);
  const occurrences = [{ type: "job.failed", wall: 1, job, task: "echo" }];
  const jobs = [{ task: "refund", id: "7", input: { skeinHook: "refund", occurrences } }];
  await world.post("/v1/enqueue", { jobs }, await holder(world, "producer", "web"));
  const id = String((await world.get("/v1/tasks/refund/jobs/7")).json["id"]);
  const work = await world.get("/v1/attempt/hook", await running(world, id));
  expect(said(work)).toBe(`422 Job ${id} was not created by a hook.`);
});

/** What the order to a worker says about the job's input. */
async function isHookInOrder(id: string): Promise<boolean | undefined> {
  const start = { job: (await viewOf(world, id)).number, first: 0, count: 1, attempt: 1, fence: 1 };
  return world.master.loop.peek((state) => startMessages(state, [start])[0]?.jobs[0]?.isHook);
}

test("an order says that a job is a hook's, and says the same of its retry", async () => {
  await put("refund", { task: "refund" });
  await fail(world, await world.submit([1]));
  const fired = await jobOf("refund");
  expect(await isHookInOrder(fired)).toBe(true);
  await fail(world, fired);
  const retry = String((await world.post(`/v1/jobs/${fired}/retry`, {})).json["id"]);
  expect(await isHookInOrder(retry)).toBe(true);
  expect((await world.get("/v1/attempt/hook", await running(world, retry))).status).toBe(200);
});

test.each([
  ["a user's job", { byHook: false, outlive: false }],
  ["a child of a hook's job", { byHook: true, outlive: false }],
  ["a detached job of a hook's job", { byHook: true, outlive: true }],
])("%s is no hook's job, even with its input, queue and label", async (_, { byHook, outlive }) => {
  await put("refund", { task: "refund" });
  const job = await world.submit([{ card: "4242" }]);
  await fail(world, job);
  const pass = await running(world, await jobOf("refund"));
  const occurrences = [{ type: "job.failed", wall: 1, job, task: "echo" }];
  const spec = {
    task: "refund",
    code: { kind: "app" },
    queue: "hooks",
    labels: { hook: "refund" },
  };
  const body = {
    spec,
    inputs: [{ skeinHook: "refund", occurrences }],
    ...(outlive && { outlive }),
  };
  const id = String((await world.post("/v1/jobs", body, byHook ? pass : {})).json["id"]);
  expect(await isHookInOrder(id)).toBe(false);
  const work = await world.get("/v1/attempt/hook", await running(world, id));
  expect(said(work)).toBe(`422 Job ${id} was not created by a hook.`);
});

test("a hook's task is told that the failed job has been deleted", async () => {
  await put("refund", { task: "refund" });
  await pause("refund", true);
  const id = await world.submit([{ card: "4242" }]);
  await fail(world, id);
  await world.call("DELETE", `/v1/jobs/${id}`);
  await expect.poll(async () => (await world.get(`/v1/jobs/${id}`)).status).toBe(404);
  expect((await pause("refund", false)).json).toMatchObject({ changed: true });
  const [event] = (await workOf("refund")).json["events"] as { job: unknown }[];
  expect(event?.job).toEqual({ id, task: "echo", omitted: "gone" });
});

test.each([
  [9, { storedInput: hash("sha256", "[1]") }],
  [limits.hookInputBytesMax + 1, { events: [{ job: { omitted: "too_large" } }] }],
])("a stored input of %d bytes is left to the slot, unless it is huge", async (size, expected) => {
  await put("refund", { task: "refund" });
  const stored = { hash: hash("sha256", "[1]"), size };
  const type = "application/octet-stream";
  await world.call("PUT", `/v1/payloads/${stored.hash}`, { body: "[1]", type });
  await failWithLine(`@${JSON.stringify({ stored })}`, [stored.hash]);
  expect((await workOf("refund")).json).toMatchObject(expected);
});

test("an input that is not JSON does not keep the hook's task from running", async () => {
  await put("refund", { task: "refund" });
  await failWithLine("{oops");
  const expected = { events: [{ job: { omitted: "unreadable", reason: "error" } }] };
  expect((await workOf("refund")).json).toMatchObject(expected);
});

test("only the attempt of a webhook's job gets its URL and secret, and no input", async () => {
  const ana = await holder(world, "submitter", "ana");
  const keyed = { headers: { ...ana.headers, "idempotency-key": "k" } };
  const set = await put("chat", { url, secret }, keyed);
  expect(set.json).toMatchObject({ task: null, signed: true, by: "ana", changed: true });
  expect((await put("chat", { url, secret }, ana)).json).toMatchObject({ changed: false });
  await fail(world, await world.submit([{ card: "4242-4242" }]));
  const [job, work] = [await jobOf("chat"), await workOf("chat")];
  expect(work.json).toMatchObject({
    events: [{ job: { error: { message: "no luck 1" } } }],
    webhook: { id: job, url, secret, counts: { "job.failed": 1 } },
  });
  expect(work.text).not.toContain("4242-4242");

  const { input } = (await world.get(`/v1/jobs/${job}/tasks/0`)).json;
  const copy = await world.get(
    "/v1/attempt/hook",
    await running(world, await world.submit([input])),
  );
  const paths = ["/v1/hooks", "/v1/hooks/chat", "/v1/events", "/v1/status", "/metrics", "/v1/jobs"];
  paths.push(...["", "/tasks/0", "/tasks/0/why"].map((rest) => `/v1/jobs/${job}${rest}`));
  expect(said(copy)).toMatch(/^422 Job \w+ was not created by a hook/);
  const answers = [set, ...(await Promise.all(paths.map((path) => world.get(path))))];
  expect(answers.filter(({ status }) => status !== 200).map(said)).toEqual([]);
  const all = [
    ...answers.map(({ text }) => text),
    JSON.stringify([world.logged, world.master.loop.peek(encodeState)]),
    ...(await world.journal.readAfter(0, 1 << 24)).map(({ bytes }) =>
      Buffer.from(bytes).toString(),
    ),
  ].join();
  expect(all).toContain("Hook chat was set to call a webhook on job.failed by ana");
  expect(all).toContain("hookChanged");
  expect(all).not.toMatch(/hunter2|example\.test/);
});

test("the retry of a webhook's job has the id of the first", async () => {
  await put("chat", { url });
  await fail(world, await world.submit([1]));
  const id = await jobOf("chat");
  await running(world, id);
  await world.report(w1, id, [{ code: endReasons.finalError.code }]);
  expect((await world.get("/v1/hooks/chat")).json).toMatchObject({ failures: 1, waiting: 0 });
  const retry = String((await world.post(`/v1/jobs/${id}/retry`)).json["id"]);
  const work = await world.get("/v1/attempt/hook", await running(world, retry));
  expect(work.json).toMatchObject({ webhook: { id, url } });
});

test("each attempt of a webhook gets the current URL, and none once the hook is removed", async () => {
  await put("chat", { url });
  await fail(world, await world.submit([1]));
  await put("chat", { url: `${url}/new` });
  expect((await workOf("chat")).json).toMatchObject({
    webhook: { url: `${url}/new`, secret: null },
  });
  await world.call("DELETE", "/v1/hooks/chat");
  expect((await workOf("chat")).json).toMatchObject({ webhook: { url: null } });
});

test("a hook whose owner has no token, or whose URL another key has sealed, is a problem", async () => {
  await put("refund", { task: "refund" }, await holder(world, "submitter", "ana"));
  await endName(world, "ana");
  const target = sealWebhook("an earlier token", "chat", { url, secret: null });
  const change = {
    kind: "set",
    settings: { on: ["job.failed"], tasks: [], target, by: "token" },
  } as const;
  const who = { by: "token", anyOwner: true, key: null };
  await propose(world.master, { kind: "changeHook", name: "chat", change, ...who });
  const { text } = await world.get("/v1/status");
  expect(text).toContain("Hook refund has stopped. Its owner, ana,");
  expect(text).toContain("Hook chat has stopped. The key that encrypted its URL");
  await fail(world, await world.submit([1]));
  expect(said(await workOf("chat"))).toMatch(/^409 .*cannot call its webhook/);
});

test("a loss lists a hook's job with the id of the job that has fired it", async () => {
  await put("refunds", { task: "refund" });
  await world.post("/v1/enqueue", { jobs: [{ task: "refund", input: 1, id: "order-7" }] });
  const [id = ""] = await jobsThat(world, "task:refund");
  await fail(world, id);
  const fired = await jobOf("refunds");
  await propose(world.master, lossAt(7, Math.floor(world.clock.wall())));
  expect((await world.get("/v1/losses/all")).json["items"]).toMatchObject([
    { id: fired, partOf: { id, task: "refund", callerId: "order-7" } },
  ]);
});

test("a new job that a loss lists fires no hook when it is marked as succeeded", async () => {
  await put("paid", { task: "refund", on: ["job.succeeded"] });
  await pause("paid", true);
  await propose(world.master, lossAt(7, Math.floor(world.clock.wall())));
  await world.post("/v1/enqueue", { jobs: [{ task: "refund", input: 1, id: "7", delay: "1h" }] });
  const id = String((await jobsThat(world, "task:refund"))[0]);
  await world.post(`/v1/jobs/${id}/tasks/0/mark`, { state: "succeeded" });
  expect(await viewOf(world, id)).toMatchObject({ state: "succeeded" });
  expect(world.master.loop.peek(({ hooks }) => hooks.get("paid")?.waiting)).toEqual([]);
});

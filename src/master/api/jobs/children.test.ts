// Children through the API: the task tokens of tasks, waits, the orders to workers, lists and the graph.

import { afterEach, beforeEach, expect, test } from "vitest";
import { present } from "../../../core/invariants.ts";
import { MemoryStore } from "../../../journal/memory.ts";
import { workerKey } from "../../../payloads/transfer/grants.ts";
import { makeTaskToken } from "../../../payloads/transfer/task-tokens.ts";
import { jobGraphSchema } from "../../../protocol/chart-views.ts";
import { verdictMessages } from "../../workers/verdict.ts";
import { ApiWorld, commandSpec, token, workerInfo } from "../api-world.fixture.ts";
import { checkMs } from "../http/token-requests.ts";
import { bearing, said, sessionOf, submitAs } from "../tokens/holders.fixture.ts";
import type { Holder } from "../tokens/holders.fixture.ts";
import { fail, jobsThat, listed, running, succeed, viewOf, w1 } from "./flow-world.fixture.ts";

let store: MemoryStore;
let world: ApiWorld;
beforeEach(async () => {
  store = new MemoryStore();
  world = await ApiWorld.open({}, "m1", store);
});
afterEach(() => world[Symbol.asyncDispose]());

/** Starts a task on a worker that has no session, and so cannot fall silent. */
async function parent(spec: object = {}) {
  await world.register("w1", { cpu: 4_000 });
  const id = await world.submit([1], {}, spec);
  return { id, pass: await running(world, id) };
}

const waits = (job: string, pass: Holder) => world.call("PUT", `/v1/attempt/waits/${job}`, pass);
const withSpec = (more: object) => ({ spec: { ...commandSpec, ...more } });
const twice = { retry: { attempts: 2, backoffMs: 0 } };

test("a child takes its parent's queue and priority unless it names its own, even the defaults", async () => {
  const { id, pass } = await parent({ queue: "film", priority: 7 });
  const heir = await viewOf(world, await submitAs(world, pass));
  const childOf = { job: id, task: 0 };
  expect(heir).toMatchObject({ queue: "film", priority: 7, childOf, labels: { flow: id } });
  const own = await submitAs(world, pass, withSpec({ queue: "default", priority: 0 }));
  expect(await viewOf(world, own)).toMatchObject({ queue: "default", priority: 0, childOf });
  const free = await viewOf(world, await submitAs(world, pass, { outlive: true }));
  expect([free.queue, free.childOf]).toEqual(["default", undefined]);
  expect((await viewOf(world, id)).children).toBe(2);
});

test("a resent submit finds its child new, unless an earlier attempt has created it", async () => {
  const { id, pass } = await parent(twice);
  const resent = async (who: typeof pass, key: string) => {
    const headers = { ...who.headers, "idempotency-key": key };
    const send = () => world.post("/v1/jobs", { spec: commandSpec, inputs: [1] }, { headers });
    await send();
    return (await send()).json;
  };
  const child = await resent(pass, "skein:slot:1");
  expect(child).not.toHaveProperty("isNew");
  await fail(world, id);
  const claimed = await resent(await running(world, id, 0, 2), "skein:slot:2");
  expect(claimed).toMatchObject({ id: child["id"], isNew: false });
});

test("a second attempt finds its child, also in a group, and the first one's task token opens nothing", async () => {
  const { id, pass } = await parent(twice);
  const group = { submits: [{ body: `${JSON.stringify({ spec: commandSpec })}\n1\n` }] };
  await world.post("/v1/jobs:submit", group, pass);
  const [child] = await jobsThat(world, `parent:${id}`);
  await fail(world, id);
  const again = await world.post("/v1/jobs:submit", group, await running(world, id, 0, 2));
  expect(again.json).toMatchObject({ items: [{ job: { id: child, isNew: false } }] });
  const late = await world.post("/v1/jobs:submit", group, pass);
  expect(late.json).toMatchObject({ status: 401, ended: true });
});

test("a task token that another worker has signed submits nothing", async () => {
  const { id } = await parent();
  const attempt = { job: (await viewOf(world, id)).number, task: 0, attempt: 1 };
  const key = workerKey(token, "w2", workerInfo("w2", {}).incarnation);
  const forged = bearing(makeTaskToken(key, attempt, undefined));
  expect((await world.post("/v1/jobs", { spec: commandSpec }, forged)).status).toBe(401);
  expect((await waits(id, forged)).status).toBe(401);
  expect(await jobsThat(world, "")).toEqual([id]);
});

test("a submit that has passed the auth check is refused if its attempt ends before the decision", async () => {
  const { id, pass } = await parent();
  const { loop } = world.master;
  const job = (await viewOf(world, id)).number;
  const request = loop.request.bind(loop);
  const read = loop.read.bind(loop);
  // Otherwise the periodic check of open requests might cut this one before it is answered.
  loop.read = () => {};
  loop.request = (decision, bytes, done) => {
    request({ kind: "cancelJob", job, reason: "cancelled" }, 1, () => {});
    request(decision, bytes, done);
  };
  const late = await world.post("/v1/jobs", { spec: commandSpec, inputs: [1] }, pass);
  loop.read = read;
  expect(late.json).toMatchObject({ status: 409, code: "attempt_over" });
  expect(await jobsThat(world, "")).toEqual([id]);
});

test("a claimed child whose part differs is cancelled", async () => {
  const { id, pass } = await parent(twice);
  const part = (job: string, body: string, who: Holder) =>
    world.call("PUT", `/v1/jobs/${job}/parts/1`, { ...who, body, type: "application/x-ndjson" });
  const child = await submitAs(world, pass, { open: true });
  expect((await part(child, "2\n", pass)).status).toBe(200);
  await fail(world, id);
  const next = await running(world, id, 0, 2);
  expect(await submitAs(world, next, { open: true })).toBe(child);
  expect((await part(child, "3\n", next)).json).toMatchObject({ code: "part_differs" });
  await expect.poll(async () => (await viewOf(world, child)).state).toBe("cancelled");
});

test("a task that waits sleeps until its child has ended, and saying so twice changes nothing", async () => {
  const { id, pass } = await parent();
  const child = await submitAs(world, pass);
  for (const _ of [1, 2]) expect((await waits(child, pass)).json).toEqual({ asleep: true });
  expect(await listed(world, `/v1/jobs/${id}/tasks`, "")).toMatchObject([{ asleep: true }]);
  expect((await viewOf(world, id)).asleep).toBe(1);
  await running(world, child);
  expect((await world.get("/v1/status")).json).toMatchObject({
    verdict: "Healthy: 1 worker, 1 task running, 1 sleeping.",
    slots: { used: 1 },
  });
  expect((await world.get("/metrics")).text).toContain("\nskein_tasks_asleep 1\n");
  await succeed(world, child);
  expect((await waits(child, pass)).json).toEqual({ asleep: false });
  expect((await world.get(`/v1/jobs/${id}/tasks/0`)).json["asleep"]).toBeUndefined();
  expect(said(await world.call("PUT", `/v1/attempt/waits/${child}`))).toMatch(/^403/);
});

test("a filter selects a sleeping task only by that word", async () => {
  const { id, pass } = await parent();
  const child = await submitAs(world, pass);
  await waits(child, pass);
  await running(world, child);
  const jobsOfTasks = async (filter: string) =>
    (await listed(world, "/v1/tasks", filter)).map(({ job }) => job);
  expect(await jobsOfTasks("state:assigned,running")).toEqual([child]);
  expect(await jobsOfTasks("state:sleeping")).toEqual([id]);
  expect(await jobsOfTasks("worker:w1 !state:sleeping")).toEqual([child]);
});

test("a submit that waits lends by itself, and its request is cut when the attempt ends", async () => {
  const { id, pass } = await parent(twice);
  const held = world.post("/v1/jobs?wait=60000", { spec: commandSpec, inputs: [1] }, pass);
  const cut = expect(held).rejects.toThrow("socket hang up");
  await expect
    .poll(() => listed(world, `/v1/jobs/${id}/tasks`, ""))
    .toMatchObject([{ asleep: true }]);
  await fail(world, id);
  await world.pass(checkMs);
  await cut;
});

test("a worker is told that a task has a task token, falls asleep and wakes", async () => {
  const { told } = await sessionOf(world, bearing(token), "w1");
  const id = await world.submit([1]);
  const pass = await running(world, id);
  const child = await submitAs(world, pass);
  await waits(child, pass);
  await world.post(`/v1/jobs/${child}/cancel`);
  const ranges = [{ job: 1, first: 0, count: 1, attempt: 1 }];
  await expect
    .poll(() => told.filter(({ kind }) => kind === "lend"))
    .toMatchObject([
      { ranges, on: true },
      { ranges, on: false },
    ]);
  expect(told.find(({ kind }) => kind === "start")).toMatchObject({ jobs: [{ passes: true }] });
});

test("another master's verdict names what is lent", async () => {
  const { pass } = await parent();
  await waits(await submitAs(world, pass), pass);
  await using next = await ApiWorld.open({}, "m2", store);
  next.master.loop.peek((state) => {
    const worker = present(state.workers.get(w1), "w1");
    const lent = [{ job: 1, first: 0, count: 1, attempt: 1 }];
    expect(verdictMessages(state, worker, [])[0]).toMatchObject({ lent });
  });
});

test("lists and the graph know a flow, also after its jobs are retired", async () => {
  const { id, pass } = await parent();
  const child = await submitAs(world, pass);
  const grandchild = await submitAs(world, await running(world, child));
  const sibling = await submitAs(world, pass, withSpec({ after: [{ job: child }] }));
  const check = async () => {
    expect(await jobsThat(world, `parent:${id.slice(0, 8)}`)).toEqual([sibling, child]);
    expect(await jobsThat(world, "child:false")).toEqual([id]);
    expect(await jobsThat(world, "!child:false")).toEqual([sibling, grandchild, child]);
    expect(await jobsThat(world, "child:true,false")).toHaveLength(4);
    expect((await viewOf(world, id)).children).toBe(2);
    const graphOf = async (job: string) =>
      jobGraphSchema.parse((await world.get(`/v1/jobs/${job}/graph`)).json);
    const above = (await graphOf(grandchild)).nodes.map((node) => [node.job, node.parent]);
    expect(above).toEqual([
      [grandchild, child],
      [child, id],
      [id, undefined],
    ]);
    expect((await graphOf(id)).edges).toEqual([{ from: child, to: sibling, mode: "all" }]);
  };
  await check();
  expect(await jobsThat(world, `state:waiting parent:${id}`)).toEqual([sibling]);
  for (const job of [grandchild, child, sibling, id]) await succeed(world, job);
  for (const job of [grandchild, child, sibling, id]) world.retire(job);
  await check();
  expect(said(await world.get("/v1/jobs?filter=parent:nobody"))).toBe(
    "404 There is no job nobody.",
  );
});

test("a retried child has no parent, and still comes after any end of another job", async () => {
  const { pass } = await parent();
  const before = await submitAs(world, pass);
  const after = [{ job: before, mode: "all", on: "ended" }];
  const child = await submitAs(world, pass, withSpec({ after }));
  await fail(world, before);
  await fail(world, child);
  const { json } = await world.post(`/v1/jobs/${child}/retry`, { force: true });
  expect([json["after"], json["childOf"]]).toEqual([after, undefined]);
  await running(world, String(json["id"]));
});

test("a retried run leaves its schedule, but its command still learns the time that was meant", async () => {
  const body = JSON.stringify({ everyMs: 3_600_000, spec: commandSpec });
  expect(said(await world.call("PUT", "/v1/schedules/nightly", { body }))).toMatch(/^200/);
  await world.post("/v1/schedules/nightly/run", {});
  const [run] = await jobsThat(world, "schedule:nightly");
  await world.post(`/v1/jobs/${String(run)}/cancel`);
  const { json } = await world.post(`/v1/jobs/${String(run)}/retry`, { force: true });
  expect((await viewOf(world, String(json["id"]))).env).toEqual(["SKEIN_SCHEDULED"]);
  expect(await jobsThat(world, "schedule:nightly")).toEqual([run]);
});

test("a skipped submit names the earlier job, and a retry does not replace a newer one", async () => {
  const unique = { unique: "ci/main", overlap: "replace" };
  const old = await world.submit([1], {}, unique);
  const newer = await world.submit([1], {}, unique);
  const skip = { ...withSpec({ ...unique, overlap: "skip" }), inputs: [2] };
  expect((await world.post("/v1/jobs", skip)).json).toMatchObject({ id: newer, skipped: true });
  expect(said(await world.post(`/v1/jobs/${old}/retry`, { force: true }))).toBe(
    `409 Job ${newer} has the same unique name, "ci/main", and has not finished.`,
  );
  expect(await jobsThat(world, "unique:ci/main state:unfinished")).toEqual([newer]);
});

test("the retry of a parent that still runs points to the held child, not to a cancel", async () => {
  const { id, pass } = await parent();
  const step = await submitAs(world, pass, withSpec({ onFailure: "ask" }));
  await fail(world, step);
  const { json } = await world.post(`/v1/jobs/${id}/retry`);
  expect(json["hint"]).toContain("--filter asks:true");
  expect(await jobsThat(world, "asks:true")).toEqual([step]);
});

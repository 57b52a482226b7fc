// The task token of a replica, at a leader and at a standby.

import { afterEach, beforeEach, expect, test } from "vitest";
import { MemoryStore } from "../../../journal/memory.ts";
import { workerKey } from "../../../payloads/transfer/grants.ts";
import { makeTaskToken } from "../../../payloads/transfer/task-tokens.ts";
import { endReasons } from "../../../protocol/model.ts";
import { ApiWorld, token, workerInfo } from "../api-world.fixture.ts";
import { checkMs } from "../http/token-requests.ts";
import { bearing, endName, holder, invitation, taskTokenOf, replicaOf } from "./holders.fixture.ts";
import { said, stall, submitAs, upgrade, type Holder } from "./holders.fixture.ts";

let leader: ApiWorld;
let standby: ApiWorld;
let worker: number;
beforeEach(async () => {
  const store = new MemoryStore();
  leader = await ApiWorld.open({}, "m1", store);
  standby = await ApiWorld.open({}, "m2", store);
  worker = await leader.register("w1", { cpu: 4_000, memory: 4_096_000 });
});
afterEach(async () => {
  for (const world of [standby, leader]) await world[Symbol.asyncDispose]();
});

const statusOf = async (who: Holder, at = leader) => (await at.get("/v1/whoami", who)).status;

test("a task token submits in the name of whoever deployed, and cannot touch the jobs of others", async () => {
  const [ana, bob] = [await holder(leader, "admin", "ana"), await holder(leader, "admin", "bob")];
  const { pass, id } = await replicaOf(leader, "ana");
  expect((await standby.get("/v1/whoami", pass)).json).toMatchObject({
    name: "ana",
    role: "submitter",
    own: false,
    pass: { job: id, task: 0, attempt: 1 },
  });
  const job = await submitAs(leader, pass);
  expect((await leader.get(`/v1/jobs/${job}`, ana)).json).toMatchObject({ by: "ana" });
  const foreign = await leader.post(`/v1/jobs/${await submitAs(leader, bob)}/cancel`, {}, pass);
  expect(said(foreign)).toMatch(/^403 This is a task token, which cannot change a job/);
});

test("the task token of a service that the cluster's own token deployed is still only a submitter", async () => {
  const { pass } = await replicaOf(leader, "token");
  expect(await statusOf(pass)).toBe(200);
  expect((await leader.get("/v1/tokens", pass)).status).toBe(403);
  expect((await leader.post("/v1/login-codes", {}, pass)).status).toBe(403);
});

test("a task token may do what a submitter may, except change services, schedules and hooks, resume, replay, and touch tokens", async () => {
  const ana = await holder(leader, "submitter", "ana");
  const { pass } = await replicaOf(leader, "ana");
  const isForbidden = async (route: string, who: Holder) => {
    const [method = "", path = ""] = route.split(" ");
    // The right to declare tasks or to erase a tenant depends on the task token's job, which is checked after the body.
    const body =
      (path === "/v1/apps/:app/tasks" && { body: '{"tasks":[{"name":"fax"}]}' }) ||
      (path === "/v1/tenants:erase" && { body: '{"tenant":"acme"}' });
    const answer = await leader.call(method, path.replace(/\/:[a-z]+/g, "/ana"), {
      ...who,
      ...body,
    });
    return answer.status === 403;
  };
  const beyond = [
    "PATCH /v1/services/:service",
    "DELETE /v1/services/:service",
    "PUT /v1/schedules/:schedule",
    "PATCH /v1/schedules/:schedule",
    "DELETE /v1/schedules/:schedule",
    "POST /v1/schedules/:schedule/run",
    "PUT /v1/hooks/:hook",
    "PATCH /v1/hooks/:hook",
    "DELETE /v1/hooks/:hook",
    "POST /v1/jobs:earlier",
    "POST /v1/what-if",
    "POST /v1/login-codes",
    "POST /v1/leave",
    "DELETE /v1/tokens/:name",
  ];
  expect(leader.api.routes).toEqual(expect.arrayContaining(beyond));
  for (const route of leader.api.routes) {
    const isOwn = route.includes(" /v1/attempt/");
    const expected = beyond.includes(route) || (!isOwn && (await isForbidden(route, ana)));
    expect([route, await isForbidden(route, pass)]).toEqual([route, expected]);
  }
  for (const path of ["/v1/session", "/v1/peer"]) {
    expect((await upgrade(leader, path, pass)).status).toBe(403);
  }
});

test("a standby that lags reads the journal before it judges a task token", async () => {
  const reads = stall(standby, "readAfter");
  const { pass } = await replicaOf(leader, "token");
  const heads = stall(standby, "head");
  const status = statusOf(pass, standby);
  await expect.poll(() => heads.calls).toBeGreaterThan(0);
  for (const gate of [heads, reads]) gate.release();
  expect(await status).toBe(200);
});

test("only the worker process that runs a replica can make its task token", async () => {
  const { attempt } = await replicaOf(leader, "token");
  const { incarnation } = workerInfo("w1", {});
  const own = workerKey(token, "w1", incarnation);
  const forged = [
    makeTaskToken(workerKey(token, "w2", incarnation), attempt, undefined),
    makeTaskToken(workerKey(token, "w1", "bbbbbbbbbbbbbbbb"), attempt, undefined),
    makeTaskToken(own, { ...attempt, attempt: 2 }, undefined),
    makeTaskToken(own, { ...attempt, task: 2 ** 40 }, undefined),
    makeTaskToken(own, { ...attempt, task: 1 }, undefined).replace(/1\.1$/, "0.1"),
    makeTaskToken(own, attempt, undefined).replace(/\..*/, ""),
  ];
  for (const text of forged) expect([text, await statusOf(bearing(text))]).toEqual([text, 401]);
});

test("an ordinary task has a task token", async () => {
  const id = await leader.submit([1]);
  await expect.poll(() => leader.assigned(worker, id)).toHaveLength(1);
  const job = leader.master.loop.peek(({ jobNumbers }) => jobNumbers.get(id) ?? 0);
  const pass = taskTokenOf({ job, task: 0, attempt: 1 });
  expect(await statusOf(pass)).toBe(200);
});

test("a task token ends with its attempt, and every master cuts its streams", async () => {
  const { pass, id, attempt } = await replicaOf(leader, "token");
  const opened = new Set<ApiWorld>();
  const streams = [leader, standby].map((world) => {
    const headers = { ...pass.headers, accept: "text/event-stream" };
    const stream = world.get("/v1/events", { headers, onPiece: () => opened.add(world) });
    return expect(stream).rejects.toThrow("aborted");
  });
  await expect.poll(() => opened.size).toBe(2);
  await leader.report(worker, id, [{ code: endReasons.crashed.code }]);
  await leader.pass(checkMs);
  await Promise.all(streams);
  expect((await standby.get("/v1/whoami", pass)).json).toMatchObject({ status: 401, ended: true });
  await leader.pass(1_000);
  await expect.poll(() => statusOf(taskTokenOf({ ...attempt, attempt: 2 }))).toBe(200);
  expect(await statusOf(pass)).toBe(401);
});

test("a task token works only while its person has a token that may submit", async () => {
  await holder(leader, "submitter", "ana");
  const { pass } = await replicaOf(leader, "ana");
  expect(await statusOf(pass)).toBe(200);
  expect((await endName(leader, "ana")).json).toMatchObject({ services: ["web"], jobsTotal: 0 });
  expect(said(await leader.get("/v1/whoami", pass))).toBe(
    "401 This task token acts on behalf of ana, who no longer has a token that can submit jobs.",
  );
  await holder(leader, "viewer", "ana");
  await invitation(leader, "submitter", "ana");
  expect(await statusOf(pass)).toBe(401);
  await holder(leader, "submitter", "ana", { forMs: 600_000 });
  expect(await statusOf(pass)).toBe(200);
  leader.clock.skipWall(600_000);
  expect(await statusOf(pass)).toBe(401);
});

// Every route and socket, tried by every kind of caller. The table is written out and does not use `may`,
// so a change of a route's roles must be made twice.

import { hash } from "node:crypto";
import { afterAll, beforeAll, expect, test } from "vitest";
import { limits } from "../../../protocol/limits.ts";
import { socketsOf } from "../serve.ts";
import { firstHeartbeat } from "../../controllers/services/services.fixture.ts";
import { ApiWorld, commandSpec, token } from "../api-world.fixture.ts";
import { patch, server } from "../services/service-world.fixture.ts";
import { browserOf, endName, holder, invitation, stateOf } from "./holders.fixture.ts";
import { unknownToken, submitAs, upgrade, type Holder } from "./holders.fixture.ts";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";

// Viewer, Submitter, Operator, Admin, Worker, Gateway, Producer, Invitation, and the Cluster's own token. The job belongs to S,
// and the worker in the path is W. A small letter is another holder of that role.
const people = "VSsOAC";
const table: Readonly<Record<string, string>> = {
  "GET /v1/whoami": "VSsOACWwGPI",
  "GET /v1/version": "VSsOACWwGP",
  "GET /v1/openapi.json": people,
  "GET /v1/reference": people,
  "GET /v1/status": people,
  "GET /v1/overview": people,
  "GET /v1/series": people,
  "GET /v1/events": people,
  "GET /metrics": people,
  "GET /v1/jobs": people,
  "GET /v1/jobs/:job": people,
  "GET /v1/jobs/:job/attempts": people,
  "GET /v1/jobs/:job/outcomes": people,
  "GET /v1/jobs/:job/results": people,
  "GET /v1/jobs/:job/logs": people,
  "GET /v1/jobs/:job/stream": people,
  "GET /v1/jobs/:job/grid": people,
  "GET /v1/jobs/:job/errors": people,
  "GET /v1/jobs:counts": people,
  "GET /v1/jobs:follow": people,
  "GET /v1/jobs/:job/use": people,
  "GET /v1/jobs:errors": people,
  "GET /v1/queues:activity": people,
  "GET /v1/jobs/:job/graph": people,
  "GET /v1/jobs/:job/tasks": people,
  "GET /v1/jobs/:job/tasks/:task": people,
  "GET /v1/jobs/:job/tasks/:task/image": people,
  "GET /v1/jobs/:job/tasks/:task/why": people,
  "GET /v1/jobs/:job/tasks/:task/logs": people,
  "GET /v1/jobs/:job/tasks/:task/stream": people,
  "GET /v1/tasks": people,
  "GET /v1/queues": people,
  "GET /v1/queues/:queue": people,
  "GET /v1/masters": `${people}G`,
  "GET /v1/workers": people,
  "GET /v1/workers/:worker": "VSsOACW",
  "GET /v1/workers/:worker/attempts": people,
  "POST /v1/login-codes": people,
  "PUT /v1/payloads/:hash": "SsOACWw",
  "GET /v1/payloads/:hash": "VSsOACWw",
  "POST /v1/payloads": "SsOACWw",
  "POST /v1/payloads:check": "SsOACWw",
  "POST /v1/payloads:small": "SsOACWw",
  "GET /v1/payloads:small": "VSsOACWw",
  "GET /v1/payloads/:hash/copies": people,
  "GET /v1/blobs": people,
  "PUT /v1/data/:name": "SOAC",
  "GET /v1/data": people,
  "GET /v1/data/:name": "VSsOACWw",
  "GET /v1/data/:name/info": people,
  "DELETE /v1/data/:name": "SOAC",
  "POST /v1/probe": "VSsOACWwG",
  "POST /v1/worker-logs": "CWw",
  "POST /v1/cache:find": "CWw",
  "POST /v1/jobs": "SsOAC",
  "POST /v1/jobs:submit": "SsOAC",
  "POST /v1/jobs:earlier": "SsOAC",
  "POST /v1/enqueue": "SsOACP",
  "GET /v1/tasks/:task/jobs/:id": `${people}P`,
  "GET /v1/tasks/:task/jobs/:id/result": `${people}P`,
  "GET /v1/tasks/:task/jobs/:id/stream": `${people}P`,
  "POST /v1/results": `${people}P`,
  "PATCH /v1/tasks/:task/jobs/:id": "SsOACP",
  "POST /v1/tasks/:task/jobs/:id/cancel": "SsOACP",
  "POST /v1/tasks/:task/jobs/:id/retry": "SsOACP",
  "POST /v1/tasks/:task/jobs/:id/events/:name": "SsOACP",
  "POST /v1/jobs/:job/events/:name": "SOAC",
  "GET /v1/jobs/:job/steps": people,
  "POST /v1/attempt/steps": "",
  "GET /v1/attempt/undo": "",
  "PATCH /v1/jobs/:job": "SOAC",
  "POST /v1/jobs:wait": `${people}P`,
  "PUT /v1/jobs/:job/parts/:part": "SOAC",
  "POST /v1/jobs/:job/close": "SOAC",
  "POST /v1/jobs/:job/tasks/:task/cancel": "SOAC",
  "POST /v1/jobs/:job/tasks/:task/mark": "OAC",
  "POST /v1/jobs/:job/tasks/:task/abandon": "OAC",
  "POST /v1/jobs/:job/tasks/:task/retry": "SOAC",
  "PUT /v1/attempt/waits/:job": "",
  "POST /v1/attempt/passed": "",
  "GET /v1/attempt/saves": "",
  "PUT /v1/attempt/saves/:step": "",
  "POST /v1/jobs/:job/cancel": "SOAC",
  "POST /v1/jobs/:job/retry": "SOAC",
  "DELETE /v1/jobs/:job/results": "SOAC",
  "DELETE /v1/jobs/:job": "SOAC",
  "POST /v1/jobs:delete": "SOAC",
  "POST /v1/tenants:erase": "OAC",
  "POST /v1/jobs:cancel": "SOAC",
  "POST /v1/jobs:retry": "SOAC",
  "POST /v1/jobs:release": "SOAC",
  "GET /v1/services": people,
  "GET /v1/services/:service": people,
  "GET /v1/services/:service/why": people,
  "PATCH /v1/services/:service": "SOAC",
  "DELETE /v1/services/:service": "SOAC",
  "GET /v1/incidents": people,
  "GET /v1/report": people,
  "GET /v1/losses/:batch": people,
  "POST /v1/what-if": "SsOAC",
  "GET /v1/demand": people,
  "GET /v1/apps": people,
  "GET /v1/apps:activity": people,
  "POST /v1/apps/:app/tasks": "OAC",
  "DELETE /v1/apps/:app": "OAC",
  "GET /v1/limits": people,
  "DELETE /v1/limits/:limit/pauses": "OAC",
  "GET /v1/subscriptions": people,
  "DELETE /v1/subscriptions/:topic/:task": "OAC",
  "GET /v1/schedules": people,
  "GET /v1/schedules/:schedule": people,
  "PUT /v1/schedules/:schedule": "SOAC",
  "PATCH /v1/schedules/:schedule": "SOAC",
  "POST /v1/schedules/:schedule/run": "SOAC",
  "DELETE /v1/schedules/:schedule": "SOAC",
  "GET /v1/hooks": people,
  "GET /v1/hooks/:hook": people,
  "PUT /v1/hooks/:hook": "SOAC",
  "PATCH /v1/hooks/:hook": "SOAC",
  "DELETE /v1/hooks/:hook": "SOAC",
  "GET /v1/attempt/hook": "",
  "GET /v1/gateways": "SsOAC",
  "POST /v1/gateways/:gateway": "CG",
  "PATCH /v1/queues/:queue": "OAC",
  "POST /v1/workers/:worker/cordon": "OAC",
  "POST /v1/workers/:worker/drain": "OACW",
  "DELETE /v1/workers/:worker": "OAC",
  "POST /v1/pools/:pool": "OAC",
  "PUT /v1/drills/:drill": "OAC",
  "DELETE /v1/drills/:drill": "OAC",
  "POST /v1/masters/step-down": "OAC",
  "POST /v1/losses/:batch/acknowledge": "OAC",
  "GET /v1/peer/snapshot": "AC",
  "GET /v1/peer/blobs": "AC",
  "GET /v1/peer/archive": "AC",
  "GET /v1/peer/history": "AC",
  "GET /v1/peer/history/:file": "AC",
  "GET /v1/peer/position": "C",
  "GET /v1/peer/logs": "C",
  "GET /v1/peer/log-lines": "C",
  "GET /v1/peer/given-log-lines": "C",
  "SOCKET /v1/session": "CWw",
  "SOCKET /v1/session/public": "",
  "SOCKET /v1/peer": "C",
  "SOCKET /v1/link": "SsOACP",
  "GET /v1/tokens": "AC",
  "POST /v1/tokens": "AC",
  "DELETE /v1/tokens/:name": "AC",
  "POST /v1/join": "I",
  // This row ends the callers' tokens, so it comes last.
  "POST /v1/leave": "VSsOACWw",
};

const daily = { everyMs: 86_400_000, spec: commandSpec };

let world: ApiWorld;
let callers: Record<string, Holder>;
let outsiders: Record<string, Holder>;
let params: Record<string, string>;

beforeAll(async () => {
  world = await ApiWorld.open();
  const owner = await holder(world, "submitter", "sam");
  callers = {
    V: await holder(world, "viewer", "vic"),
    S: owner,
    s: await holder(world, "submitter", "sue"),
    O: await holder(world, "operator", "olga"),
    A: await holder(world, "admin", "ada"),
    W: await holder(world, "worker", "w1"),
    w: await holder(world, "worker", "w2"),
    P: await holder(world, "producer", "web"),
    G: await holder(world, "gateway", "gw"),
    I: await invitation(world, "admin", "ines", { uses: 2 }),
    C: { hash: "", headers: { authorization: `Bearer ${token}` } },
  };
  const ended = await holder(world, "admin", "eve");
  outsiders = {
    "no token": { hash: "", headers: { authorization: "" } },
    unknown: unknownToken(),
    "only the hash": { hash: "", headers: { authorization: `Bearer ${owner.hash}` } },
    ended,
    "ended browser": await browserOf(world, ended),
    "ended invitation": await invitation(world, "admin", "eve"),
    "ended worker": await holder(world, "worker", "w3"),
    expired: await holder(world, "admin", "old", { forMs: 1 }),
  };
  await world.pass(1);
  for (const name of ["eve", "w3"]) await endName(world, name);
  await holder(world, "viewer", "target");
  // The workers have no sessions, so they would be lost as time passes.
  world.master.sessions.stop();
  await world.register("w1", { gpu: 1_000 }, manifestOf(["0"]));
  const job = await submitAs(world, owner, { open: true, inputs: [] });
  params = { job, hash: hash("sha256", ""), worker: "w1", queue: "default", name: "target" };
  Object.assign(params, {
    schedule: "nightly",
    hook: "chat",
    service: "web",
    gateway: "gw",
    drill: "d".repeat(16),
  });
});
afterAll(() => world[Symbol.asyncDispose]());

test("the table has every route and socket that a master serves", () => {
  const sockets = Object.keys(socketsOf(world.master, world.api)).map((path) => `SOCKET ${path}`);
  const served = [...world.api.routes.map((route) => route.replace("HEAD", "GET")), ...sockets];
  expect(new Set(Object.keys(table))).toEqual(new Set(served));
});

test.each(Object.entries(table))(
  "%s admits only %s, and a refusal changes nothing",
  async (route, allowed) => {
    const head = route.replace("GET", "HEAD");
    const forms = new Set([route, ...world.api.routes.filter((one) => one === head)]);
    await keepAsOwner(route);
    const before = stateOf(world);
    for (const form of forms) {
      for (const [who, outsider] of Object.entries(outsiders)) {
        expect([form, who, await statusOf(form, outsider)]).toEqual([form, who, 401]);
      }
      for (const [who, caller] of Object.entries(callers).filter(
        ([one]) => !allowed.includes(one),
      )) {
        expect([form, who, await statusOf(form, caller)]).toEqual([form, who, 403]);
      }
    }
    expect(stateOf(world)).toEqual(before);
    // A read may lack its query or its file, and this cluster has no standby and no lost worker.
    const conflicts = /step-down|task\/(retry|mark)|DELETE \/v1\/workers|leave/.test(route)
      ? [409]
      : [];
    // There is no such app, and no loss.
    if (route === "DELETE /v1/apps/:app" || route.includes("/losses/")) conflicts.push(404);
    if (/^DELETE \/v1\/(subscriptions|limits)/.test(route)) conflicts.push(404);
    // The job in the path is not a named one.
    if (route === "PATCH /v1/jobs/:job") conflicts.push(409);
    // It is a command, which gets no events.
    if (route === "POST /v1/jobs/:job/events/:name") conflicts.push(409);
    // It also has no history that could be replayed.
    if (route === "POST /v1/what-if") conflicts.push(410);
    const admitted = [101, 200, 201, ...(route.startsWith("GET") ? [400, 404] : conflicts)];
    const holders = Object.entries(callers).filter(([one]) => allowed.includes(one));
    // The worker never lists its blobs, so these routes may wait until their timeout.
    const waits = /\/(payloads|copies|info)$/.test(route);
    for (const [who, caller] of holders) {
      await keepAsOwner(route);
      const status = statusOf(route, caller);
      expect(admitted, who).toContain(await (waits ? world.expire(limits.heldMs, status) : status));
    }
  },
);

test("the OpenAPI document and the reference page say who may use a route", async () => {
  const security = [{ token: ["operator"] }, { token: ["admin"] }, { token: ["app"] }];
  expect((await world.get("/v1/openapi.json")).json).toMatchObject({
    paths: { "/v1/queues/{queue}": { patch: { security } } },
  });
  expect((await world.get("/v1/reference")).text).toContain(
    "Allowed for: a submitter, an operator, an admin, a task token, an app, a task token of an app&#39;s worker. A submitter may change only its own jobs.",
  );
});

const chat = { on: ["trouble.ended"], url: "https://chat.example.test" };

/** Gives the name, the schedule, the hook or the service in the path back to S. */
async function keepAsOwner(route: string): Promise<void> {
  if (route.includes(":service")) await patch(world, "web", server, callers["S"]);
  if (route.includes(":hook")) {
    await world.call("DELETE", "/v1/hooks/chat");
    await world.call("PUT", "/v1/hooks/chat", { ...callers["S"], body: JSON.stringify(chat) });
  }
  if (route.includes(":schedule")) {
    await world.call("DELETE", "/v1/schedules/nightly");
    await world.call("PUT", "/v1/schedules/nightly", {
      ...callers["S"],
      body: JSON.stringify(daily),
    });
  }
  if (!/^(PUT|DELETE) \/v1\/data/.test(route)) return;
  await world.call("DELETE", "/v1/data/target");
  await world.call("PUT", "/v1/data/target", { ...callers["S"], body: "1" });
}

/** Sends a request that would succeed if the caller were allowed. */
async function statusOf(route: string, who: Holder): Promise<number> {
  const [method = "", pattern = ""] = route.split(" ");
  // A stream would stay open until its job ends.
  const query = /tasks.*stream$/.test(route) ? "?after=none" : "";
  const path = pattern.replace(/\/:([a-z]+)/g, (_, key: string) => `/${params[key] ?? 0}`) + query;
  if (method === "SOCKET") return (await upgrade(world, path, who)).status;
  const json = (body: object) => ({ body: JSON.stringify(body) });
  const bytes = { body: "", type: "application/octet-stream" };
  const bodies: Record<string, object> = {
    "PUT /v1/payloads/:hash": bytes,
    "POST /v1/apps/:app/tasks": json({ tasks: [{ name: "0" }] }),
    "POST /v1/probe": json({}),
    "POST /v1/tenants:erase": json({ tenant: "nobody" }),
    "POST /v1/cache:find": json({ attempts: [] }),
    "POST /v1/payloads:small": json({ payloads: [] }),
    "POST /v1/what-if": json({}),
    "POST /v1/worker-logs": bytes,
    "POST /v1/jobs": json({ spec: commandSpec, inputs: [1] }),
    "PUT /v1/jobs/:job/parts/:part": { body: "1\n2\n", type: "application/x-ndjson" },
    "POST /v1/jobs:submit": json({
      submits: [{ body: `${JSON.stringify({ spec: commandSpec })}\n1\n` }],
    }),
    "POST /v1/jobs:earlier": json({ spec: commandSpec }),
    "POST /v1/enqueue": json({ jobs: [{ task: "0", id: "0" }] }),
    "PATCH /v1/tasks/:task/jobs/:id": json({ priority: 7 }),
    "PATCH /v1/jobs/:job": json({ priority: 7 }),
    "POST /v1/jobs/:job/tasks/:task/mark": json({ state: "failed" }),
    "POST /v1/results": json({ jobs: [] }),
    "POST /v1/jobs:wait": json({ jobs: [] }),
    "POST /v1/jobs:cancel": json({ filter: "by:sam" }),
    "POST /v1/jobs:delete": json({ filter: "by:sam" }),
    "POST /v1/jobs:release": json({ filter: "by:sam" }),
    "POST /v1/jobs/:job/retry": json({ force: true }),
    "POST /v1/tasks/:task/jobs/:id/retry": json({ force: true }),
    "POST /v1/jobs:retry": json({ filter: "by:sam" }),
    "PATCH /v1/queues/:queue": json({ weight: 7 }),
    "PATCH /v1/services/:service": json({ concurrency: 7 }),
    "PUT /v1/schedules/:schedule": json(daily),
    "PATCH /v1/schedules/:schedule": json({ paused: true }),
    "POST /v1/schedules/:schedule/run": json({}),
    "PUT /v1/hooks/:hook": json(chat),
    "PATCH /v1/hooks/:hook": json({ paused: true }),
    "POST /v1/gateways/:gateway": json(firstHeartbeat),
    "POST /v1/tokens": json({ hash: unknownToken().hash, name: "ci", role: "admin" }),
    "POST /v1/pools/:pool": json({ command: "c", on: "atlas", min: 0, max: 0, amounts: {} }),
    "PUT /v1/drills/:drill": json({ argv: ["true"] }),
    "POST /v1/join": json({ hash: unknownToken().hash, on: "laptop" }),
  };
  return (await world.call(method, path, { ...who, ...bodies[route] })).status;
}

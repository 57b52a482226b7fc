// Every route and socket, tried with an app's token and with a task token of its worker. The lists are written out and do
// not use `may`, so a new route fails here until somebody decides whether an app may use it.

import { hash } from "node:crypto";
import { afterAll, beforeAll, expect, test } from "vitest";
import { sessionPath } from "../../../protocol/messages.ts";
import type { Route } from "../../../protocol/route.ts";
import { peerPath, routes, type RouteName } from "../../../protocol/routes.ts";
import { commandSpec, type Answered } from "../api-world.fixture.ts";
import { linkPath } from "../../../protocol/routes/link.ts";
import { publicSessionPath } from "../../workers/public-sessions.ts";
import { socketsOf } from "../serve.ts";
import { enqueue, openShop, type Shop } from "./app-role.fixture.ts";
import { stateOf, upgrade, type Holder } from "./holders.fixture.ts";

// Before you admit an app to a route, make sure that it cannot name another's job, task or payload there.
const admitted = {
  both: `version whoami queue schedules jobs jobCounts jobErrors waitJobs cancelJobs retryJobs deleteJobs releaseJobs eraseTenant
    enqueue namedJob namedResult namedResults cancelNamedJob retryNamedJob changeNamedJob sendNamedEvent
    job errors jobAttempts jobUse jobLogs outcomes results steps tasks task why logs taskStream namedStream followJobs
    changeJob cancelJob retryJob deleteJob cancelTask retryTask sendEvent
    payload smallPayloads putPayload postPayload putSmallPayloads checkUpload declareTasks subscriptions`,
  token: "setQueue setSchedule removeSchedule pushLogs unsubscribe",
  pass: "submit submitJobs part close waits passed attemptSteps undoWork hookWork saved save",
  neither: `probe openapi reference status overview series events incidents report whatIf
    findTasks taskImage markTask abandonTask freeResults findCached earlierTasks stream grid graph
    queues queueActivity limits resumeLimit apps appActivity removeApp schedule pauseSchedule runSchedule
    payloadCopies blobs names kept nameInfo keep removeName
    workers worker workerAttempts cordonWorker forgetWorker drainWorker masters stepDown loss acknowledgeLoss
    services service serviceWhy setService removeService gateways gatewayBeat
    hooks hook setHook pauseHook removeHook demand poolBeat beginDrill endDrill
    loginCode join leave tokens makeToken endTokens`,
};
const rows = Object.entries(admitted).flatMap(([who, names]) =>
  names.split(/\s+/).map((name) => [name as RouteName, who] as const),
);

const child = { task: "order", code: { kind: "app" }, delayMs: 3_600_000 };
const json = (body: object) => ({ body: JSON.stringify(body) });
const noBytes = { body: "", type: "application/octet-stream" };
const bodies: Partial<Record<RouteName, object>> = {
  submit: json({ spec: child, inputs: [1] }),
  submitJobs: json({ submits: [] }),
  part: { body: "1\n", type: "application/x-ndjson" },
  enqueue: json({ jobs: [] }),
  namedResults: json({ jobs: [] }),
  waitJobs: json({ jobs: [] }),
  cancelJobs: json({ filter: "queue:none" }),
  releaseJobs: json({ filter: "queue:none" }),
  retryJobs: json({ filter: "queue:none" }),
  deleteJobs: json({ filter: "queue:none" }),
  eraseTenant: json({ tenant: "nobody", app: "shop" }),
  changeJob: json({ priority: 1 }),
  changeNamedJob: json({ priority: 1 }),
  declareTasks: json({ tasks: [{ name: "fax" }] }),
  setQueue: json({ weight: 2 }),
  setSchedule: json({ everyMs: 86_400_000, task: "order" }),
  attemptSteps: json({ after: 0 }),
  passed: json({ children: [] }),
  putSmallPayloads: json({ payloads: [] }),
  putPayload: noBytes,
  pushLogs: noBytes,
  save: json({}),
};

let shop: Shop;
let foreign: Record<string, string>[];
let ids = 0;

beforeAll(async () => {
  shop = await openShop();
  const { world, token } = shop;
  foreign = [
    { job: await enqueue(world, { task: "pay", id: "7" }), name: "pay", id: "7" },
    // A command can have the name of an app's task.
    { job: await world.submit([1], {}, { task: "order" }) },
  ];
  await call("putPayload", token, {});
  await call("setQueue", token, {});
});
afterAll(() => shop[Symbol.asyncDispose]());

test("each route is in exactly one list", () => {
  expect(rows.map(([name]) => name).toSorted()).toEqual(Object.keys(routes).toSorted());
});

test.each(rows)("%s admits %s", async (name, who) => {
  const { world, token, pass } = shop;
  for (const [kind, caller] of Object.entries({ token, pass })) {
    const isAdmitted = who === "both" || who === kind;
    const { path } = routes[name];
    const others = foreign.filter(
      ({ id }) => path.includes(":job") || (id && path.includes(":id")),
    );
    const before = stateOf(world);
    for (const target of isAdmitted ? others : [{ job: shop.job }]) {
      expect((await call(name, caller, target)).json["code"], kind).toBe("forbidden");
    }
    expect(stateOf(world)).toEqual(before);
    if (!isAdmitted) continue;
    const id = String(++ids);
    const job = await enqueue(world, { task: "order", id, delay: "1h" });
    // A job that has not ended would keep these responses open.
    if (/^results$|Stream$/.test(name)) await world.post(`/v1/jobs/${job}/cancel`);
    const { status, json: answer } = await call(name, caller, { job, name: "order", id });
    expect(status < 300 ? "done" : answer["code"], kind).toBe(unfit[name] ?? "done");
  }
});

test("the result of an earlier job is found only under that job's task and id, and in its app", async () => {
  const { world, token } = shop;
  const own = await enqueue(world, { task: "order", id: "earlier", delay: "1h" });
  const read = async (task: string, id: string, job = "") => {
    const { json: answer } = await world.get(
      `/v1/tasks/${task}/jobs/${id}/result?job=${job}`,
      token,
    );
    return answer["jobId"] ?? answer["code"];
  };
  expect(await read("order", "earlier", own)).toBe(own);
  expect(await read("order", "other", own)).toBe("not_found");
  for (const { job = "" } of foreign) {
    expect(await read("order", job, job)).toBe("not_found");
    expect(await read("pay", "7", job)).toBe("not_found");
  }
});

/** What the handler says about the job in the path, which waits for its time, or about the task token's own job. */
const unfit: Partial<Record<RouteName, string>> = {
  retryJob: "conflict",
  retryNamedJob: "conflict",
  retryTask: "conflict",
  logs: "not_found",
  followJobs: "bad_request", // it lacks a tenant; test/follow.test.ts covers the scope
  part: "part_differs",
  waits: "cannot_wait",
  undoWork: "invalid",
  hookWork: "invalid",
  unsubscribe: "not_found",
};

test("the routes outside the table and the sockets admit only the token's session", async () => {
  const { world, token, pass } = shop;
  const inTable = new Set(Object.values(routes).map(({ path }) => path));
  const others = world.api.routes.filter((one) => !inTable.has(one.split(" ")[1] as never));
  expect(others).toContain("GET /metrics");
  for (const [method = "", path = ""] of others.map((one) => one.split(" "))) {
    for (const who of [token, pass])
      expect((await world.call(method, path, who)).status, path).toBe(403);
  }
  const paths = [sessionPath, publicSessionPath, linkPath, peerPath];
  expect(Object.keys(socketsOf(world.master, world.api))).toEqual(paths);
  const tries = paths.flatMap((path) =>
    [token, pass].map(async (who) => (await upgrade(world, path, who)).status),
  );
  expect(await Promise.all(tries)).toEqual([101, 403, 101, 403, 101, 101, 403, 403]);
});

test("neither reads a past state, nor submits code in any form", async () => {
  const { world, token, pass, job } = shop;
  const bundle = { task: "order", code: { kind: "function", bundle: hash("sha256", "") } };
  for (const who of [token, pass]) {
    for (const path of [
      "/v1/jobs?at=2020-01-01T00:00:00Z",
      `/v1/jobs/${job}/tasks/0/why?waited=true`,
    ])
      expect((await world.get(path, who)).status).toBe(403);
  }
  const taskTokenText = pass.headers["authorization"]?.split(" ")[1];
  const before = stateOf(world);
  for (const spec of [{ ...commandSpec, task: "order" }, bundle, { ...child, task: "pay" }]) {
    const member = { base: 0, head: {}, lines: "1\n", pass: taskTokenText };
    const answers = [
      await world.post("/v1/jobs", { spec, inputs: [1] }, pass),
      await world.post("/v1/jobs", { spec, inputs: [1], outlive: true }, pass),
      await world.post(
        "/v1/jobs:submit",
        { submits: [{ body: `${json({ spec }).body}\n1\n` }] },
        pass,
      ),
      // The task token of a member keeps its scope in a stronger token's request.
      await world.post("/v1/jobs:submit", { specs: [spec], members: [member] }),
      await world.call("PUT", "/v1/schedules/own", {
        ...token,
        ...json({ everyMs: 60_000, ...(spec.task === "pay" ? { task: "pay" } : { spec }) }),
      }),
    ];
    for (const { text } of answers) expect(text).toContain("does not belong to app shop");
  }
  const { json: refusal } = await world.post("/v1/jobs", { spec: commandSpec, inputs: [1] }, pass);
  expect(refusal["detail"]).toContain("cannot run commands");
  expect(stateOf(world)).toEqual(before);
});

function call(name: RouteName, who: Holder, target: Record<string, string>): Promise<Answered> {
  const { method, path }: Route = routes[name];
  const empty = hash("sha256", "");
  const task = path.includes(":id") ? target["name"] : "0";
  const params: Record<string, string | undefined> = {
    ...target,
    task,
    hash: empty,
    queue: "mail",
    app: "shop",
  };
  const filled = path.replace(/\/:([a-z]+)/g, (_, key: string) => `/${params[key] ?? 0}`);
  const query = name === "smallPayloads" ? `?hashes=${empty}` : "";
  return shop.world.call(method, filled + query, { ...who, ...bodies[name] });
}

test("a reference line that is too long is refused before it is parsed", async () => {
  const { world, pass } = shop;
  const value = `["\u2028",${"{},".repeat(100_000)}{}]`;
  const body = `${JSON.stringify({ spec: child })}\n1\n@{"value":${value}}\n`;
  const asked = { ...pass, body, type: "application/x-ndjson" };
  expect((await world.call("POST", "/v1/jobs", asked)).json).toMatchObject({
    code: "too_large",
    detail: expect.stringContaining("A reference in the inputs"),
  });
});

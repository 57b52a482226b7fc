// Who may change a named job that another name has enqueued.

import { afterEach, beforeEach, expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { appTaskTokenClaims } from "../../../payloads/transfer/task-tokens.ts";
import { ApiWorld, commandSpec } from "../api-world.fixture.ts";
import { running, viewOf } from "../jobs/flow-world.fixture.ts";
import {
  holder,
  taskTokenOf,
  replicaOf,
  submitAs,
  type Holder,
} from "../tokens/holders.fixture.ts";

const named = "/v1/tasks/order/jobs/7";
let world: ApiWorld;
let ana: Holder;
let id: string;

beforeEach(async () => {
  world = await ApiWorld.open();
  await world.register("w1", { cpu: 8_000, memory: 8_000_000 }, manifestOf(["order"]));
  ana = await holder(world, "submitter", "ana");
  id = await enqueue(await holder(world, "producer", "web"), { id: "7", delay: "1h" });
});
afterEach(() => world[Symbol.asyncDispose]());

async function enqueue(who: Holder, options: object): Promise<string> {
  const { json } = await world.post("/v1/enqueue", { jobs: [{ task: "order", ...options }] }, who);
  return (json["items"] as { jobId: string }[])[0]?.jobId ?? "";
}

/** Changes, cancels and retries the job at a path, and then deletes it. */
async function tryAll(who: Holder, path: string, job = id): Promise<string[]> {
  const answers = [
    await world.call("PATCH", path, { ...who, body: '{"priority": 1}' }),
    await world.post(`${path}/cancel`, {}, who),
    await world.post(`${path}/retry`, { force: true }, who),
    await world.call("DELETE", `/v1/jobs/${job}`, who),
  ];
  return answers.map(({ status, json }) => (status < 300 ? "done" : String(json["code"])));
}

const all = (answer: string) => Array<string>(4).fill(answer);

test.each([
  ["a replica", async () => (await replicaOf(world, "ana")).pass],
  ["a command", async () => running(world, await submitAs(world, ana))],
])(
  "the task token of %s changes only the named jobs of its name, and sends events to all",
  async (_, get) => {
    const pass = await get();
    for (const path of [named, `/v1/jobs/${id}`]) {
      expect(await tryAll(pass, path)).toEqual(all("forbidden"));
      expect((await world.post(`${path}/events/paid`, {}, pass)).status).toBe(200);
    }
    expect(await viewOf(world, id)).toMatchObject({ state: "waiting", priority: 0 });
    const own = await enqueue(pass, { id: "8", delay: "1h" });
    expect(await tryAll(pass, "/v1/tasks/order/jobs/8", own)).toEqual(all("done"));
  },
);

test.each([
  ["a named job", async (pass: Holder) => pass],
  ["its child", async (pass: Holder) => running(world, await submitAs(world, pass))],
])("the task token of %s changes the named jobs of every name", async (_, get) => {
  const pass = await get(await running(world, await enqueue(ana, {})));
  expect(await tryAll(pass, named)).toEqual(all("done"));
});

async function enqueued(who: Holder, job: object) {
  const { json } = await world.post("/v1/enqueue", { jobs: [{ delay: "1h", ...job }] }, who);
  return (json["items"] as object[])[0];
}

test("a unique name belongs to the task, or on request to the submitter", async () => {
  await world.register("w1", { cpu: 8_000 }, manifestOf(["order", "mail"], "v2"));
  const bob = await holder(world, "producer", "bob");
  const ofTask = { unique: "cart", overlap: "skip" };
  const own = { unique: "list", overlap: "skip", uniqueScope: "submitter" };
  expect([
    await enqueued(ana, { task: "order", id: "a", ...own }),
    await enqueued(ana, { task: "mail", id: "b", ...own }),
    await enqueued(bob, { task: "order", id: "c", ...own }),
    await enqueued(ana, { task: "order", id: "d", ...ofTask }),
    await enqueued(ana, { task: "mail", id: "e", ...ofTask }),
    await enqueued(bob, { task: "order", id: "f", ...ofTask }),
    await enqueued(bob, { task: "order", uniqueScope: "task" }),
  ]).toMatchObject([
    { id: "a", created: true },
    { id: "a", task: "order", skipped: true },
    { id: "c", created: true },
    { id: "d", created: true },
    { id: "e", created: true },
    { id: "d", task: "order", skipped: true },
    { problem: { detail: "`uniqueScope` requires `unique`." } },
  ]);
});

test("a task token that may not cancel the jobs of others cannot replace them by a unique name either", async () => {
  const pass = await running(world, await submitAs(world, ana));
  const job = { task: "order", unique: "cart" };
  for (const who of [pass, pass, await holder(world, "producer", "bob")])
    expect(await enqueued(who, job)).toMatchObject({ created: true });
  expect(await enqueued(pass, job)).toMatchObject({ problem: { code: "forbidden" } });
});

test("the task token of an app is a producer's, but only while its own worker is registered", async () => {
  const pass = taskTokenOf(appTaskTokenClaims("w1"));
  expect(await viewOf(world, await enqueue(pass, { delay: "1h" }))).toMatchObject({
    by: ":app:shop",
  });
  expect(await tryAll(pass, named)).toEqual(all("done"));
  expect((await world.call("GET", "/v1/jobs", pass)).json["code"]).toBe("forbidden");
  await world.register("w2", { cpu: 1_000 }, manifestOf(["order"]));
  const ask = async (who: Holder) => (await world.call("GET", named, who)).json["code"];
  expect(await ask(taskTokenOf(appTaskTokenClaims("w2")))).toBe("unauthorized");
  await world.register("w1");
  expect(await ask(pass)).toBe("unauthorized");
});

test.each(["cancel", "delete"])(
  "a submitter is told of the jobs that a %s by filter leaves to their owners",
  async (verb) => {
    const ask = () => world.post(`/v1/jobs:${verb}`, { filter: "task:order" }, ana);
    const note = expect.stringMatching(/^1 job submitted by another user was skipped.* by its id/);
    expect((await ask()).json).toMatchObject({ matched: 0, note });
    expect(await tryAll(ana, named)).toEqual(all("done"));
    await expect.poll(async () => (await ask()).json["note"]).toBeUndefined();
  },
);

test("a wait ignores a waiter that is unknown or belongs to another app", async () => {
  const concurrency = { key: "k", limit: 1, hold: true };
  const front = await submitAs(world, ana, { spec: { ...commandSpec, concurrency } });
  await enqueue(ana, { id: "8", concurrency });
  const wait = async (waiter: string, who: Holder) =>
    (await world.expire(7, world.get(`/v1/tasks/order/jobs/8/result?wait=7&waiter=${waiter}`, who)))
      .json;
  expect(await wait(front, ana)).toMatchObject({ code: "cannot_wait" });
  expect(await wait("0".repeat(16), ana)).toMatchObject({ state: "waiting" });
  expect(await wait(front, await holder(world, "app", "shop"))).toMatchObject({ state: "waiting" });
});

test("a viewer cannot invent a wait that fails another, but a command's own wait counts", async () => {
  const keyed = (key: string) => ({ concurrency: { key, limit: 1, hold: true } });
  const a = await submitAs(world, ana, { spec: { ...commandSpec, ...keyed("a") } });
  const b = await submitAs(world, ana, { spec: { ...commandSpec, ...keyed("b") } });
  const behindA = await enqueue(ana, keyed("a"));
  await enqueue(ana, { id: "8", ...keyed("b") });
  const pass = await running(world, b);
  const round = async (who: Holder, path: string) => {
    await world.expire(7, world.get(`/v1/tasks/order/jobs/8${path}`, who));
    return (await world.call("PUT", `/v1/attempt/waits/${behindA}`, pass)).json["code"];
  };
  const viewer = await holder(world, "viewer", "eve");
  for (let i = 0; i < 2; i++)
    expect(await round(viewer, `/result?wait=7&waiter=${a}`)).toBeUndefined();
  const own = await running(world, a);
  expect(await round(own, "?wait=7")).toBeUndefined();
  expect((await world.get("/v1/tasks/order/jobs/8?wait=7", own)).json["code"]).toBe("cannot_wait");
});

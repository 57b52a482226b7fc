// Hosted workers through the API: their registrations, and what the views say about them.

import { afterEach, beforeEach, expect, test } from "vitest";
import { hostedInfo, shop } from "../../../core/hosted/hosted.fixture.ts";
import { useLines } from "../../../display/use-text.ts";
import { jobUseSchema } from "../../../protocol/compute/use-view.ts";
import type { WorkerRegister } from "../../../protocol/messages.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { ApiWorld, commandSpec, token, workerInfo } from "../api-world.fixture.ts";
import { bearing, holder, sessionOf, submitAs } from "../tokens/holders.fixture.ts";

let world: ApiWorld;
beforeEach(async () => void (world = await ApiWorld.open()));
afterEach(() => world[Symbol.asyncDispose]());

const own = bearing(token);
const send = { spec: { task: "send", code: { kind: "app" } } };
const infoOf = (id: string) => ({ ...workerInfo(id, {}), ...hostedInfo({ queues: { mail: 1 } }) });

/** The worker has no session, and so cannot fall silent. Returns a function that kills it. */
async function start(id: string) {
  const info = infoOf(id);
  const said = { info, manifest: shop, otherAnswers: false, started: [] };
  const { worker } = await propose(world.master, { kind: "register", ...said });
  const how = { reason: "its process exited", gone: false, silent: false, started: [] };
  const { incarnation } = info;
  return () => propose(world.master, { kind: "loseWorker", worker, incarnation, ...how });
}

async function refusalOf(change: object) {
  const session = await sessionOf(world, own, "shop-1");
  const term = world.master.loop.peek((state) => state.term);
  const idle = { held: [], started: [], recorded: 0, reports: [] };
  const usual: WorkerRegister = {
    kind: "register",
    term,
    position: null,
    info: infoOf("shop-1"),
    ...idle,
  };
  session.say({ ...usual, manifest: shop, ...change });
  await session.closed;
  return session.told.find(({ kind }) => kind === "refuse");
}

const verdict = async () => (await world.get("/v1/status")).json["verdict"];

test.each<[string, object]>([
  ["hosted", { info: { ...infoOf("shop-1"), hosted: { queues: { mail: -1 }, tasks: {} } } }],
  ["hosted", { info: { ...infoOf("shop-1"), hosted: { queues: {}, tasks: { send: 10_001 } } } }],
  ["hosted", { info: { ...infoOf("shop-1"), hosted: null } }],
  ["manifest", { manifest: null }],
  ["amounts", { info: { ...infoOf("shop-1"), amounts: { cpu: 1_000 } } }],
  ["blob storage", { data: { port: 1, room: { bytes: 1, percent: 1 } } }],
])("a hosted registration is refused for its %s: %#", async (field, change) => {
  expect(await refusalOf(change)).toMatchObject({ message: expect.stringContaining(field) });
});

test("the status, the overview, the worker and the metrics count permits", async () => {
  await start("shop-1");
  await submitAs(world, own, send);
  const waiting = await submitAs(world, own, send);
  const places = { used: 1, total: 11 };
  expect((await world.get("/v1/status")).json).toMatchObject({
    verdict: expect.stringContaining("Healthy: 1 worker, 1 task running, 1 ready"),
    places,
  });
  expect((await world.get("/v1/overview")).json).toMatchObject({
    places,
    workers: { items: [{ places }] },
  });
  expect((await world.get("/v1/workers/shop-1")).json["places"]).toEqual([
    { of: "queue", name: "mail", used: 1, limit: 1 },
    { of: "queue", name: "default", used: 0, limit: 10 },
  ]);
  expect((await world.get("/metrics")).text).toContain(
    'skein_app_places{app="shop",of="queue",name="mail",state="used"} 1',
  );
  expect((await world.get(`/v1/jobs/${waiting}/tasks/0/why`)).json).toMatchObject({
    stuck: false,
    change: [{ command: 'worker.setConcurrency({ queue: "mail" }, 2)' }],
  });
});

test("neither a job nor its task claims to reserve a CPU on a hosted worker", async () => {
  await start("shop-1");
  const job = await submitAs(world, own, send);
  expect(useLines(jobUseSchema.parse((await world.get(`/v1/jobs/${job}/use`)).json))).toEqual([]);
  expect((await world.get("/v1/apps")).json).toMatchObject({
    items: [{ tasks: expect.arrayContaining([expect.objectContaining({ hosted: true })]) }],
  });
});

test("a command waits among hosted workers, and both the status and why say what it needs", async () => {
  await start("shop-1");
  const job = await submitAs(world, own, { spec: commandSpec });
  expect(await verdict()).toContain("inside the process of app shop, and cannot run commands");
  expect((await world.get(`/v1/jobs/${job}/tasks/0/why`)).json).toMatchObject({
    stuck: true,
    change: [{ command: "skein worker --cpus 1" }],
  });
});

test.each([
  ["is running", () => start("shop-1")],
  ["has only a token", () => holder(world, "app", "shop")],
])("setting a webhook says that it needs an ordinary worker if an app %s", async (_, addApp) => {
  const body = JSON.stringify({ on: ["job.failed"], url: "http://127.0.0.1:1" });
  const set = async () => (await world.call("PUT", "/v1/hooks/chat", { body })).json["stopped"];
  expect(await set()).toBeNull();
  await addApp();
  expect(await set()).toMatchObject({ hint: "skein worker" });
  const said = { info: workerInfo("w1", {}), otherAnswers: false, started: [] };
  await propose(world.master, { kind: "register", ...said });
  expect(await set()).toBeNull();
});

test("an application that keeps crashing is a problem even while it is up", async () => {
  for (const id of ["shop-1", "shop-2", "shop-3"]) {
    const kill = await start(id);
    expect(await verdict()).toContain("Healthy");
    await kill();
    await world.pass(100);
  }
  await start("shop-4");
  expect(await verdict()).toContain("app shop has crashed or exited without close() 3 times");
});

test("a rolling deploy that kills each process is not a crash loop", async () => {
  const kills = [await start("old-1"), await start("old-2"), await start("old-3")];
  for (const [i, kill] of kills.entries()) {
    await kill();
    await world.pass(100);
    await start(`new-${i}`);
  }
  expect(await verdict()).toContain("Healthy");
});

test("an application that is down is a problem until it has restarted under another id", async () => {
  const kill = await start("shop-1");
  await submitAs(world, own, send);
  await kill();
  expect(await verdict()).toMatch(/Start the process of app shop\. Worker shop-1 is lost/);
  await start("shop-2");
  expect(await verdict()).toContain("Healthy");
});

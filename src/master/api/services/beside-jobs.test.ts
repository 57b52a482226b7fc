// A version is a job and a replica is a task. These tests check that the routes for jobs and for the cluster
// neither change them nor take them for work that waits.

import { expect, test, vi } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import { ApiWorld, commandSpec, settled } from "../api-world.fixture.ts";
import { ClientWatch } from "../jobs/client-watch.ts";
import { said } from "../tokens/holders.fixture.ts";
import { addWorker, becomeReady, end, FakeGateway } from "./service-world.fixture.ts";
import { patch, replicas, server } from "./service-world.fixture.ts";

/** Its version has one ready replica, and one free task. */
async function scaledDown() {
  const world = await ApiWorld.open();
  await addWorker(world);
  await patch(world, "web", { ...server, replicas: { min: 2, max: 2 } });
  await becomeReady(world);
  await patch(world, "web", { replicas: { min: 1, max: 1 } });
  await vi.waitFor(
    () => expect(replicas(world).map(({ state }) => state)).toContain("stopping"),
    10_000,
  );
  await end(world, "stopping");
  const { job, task } = replicas(world)[0] ?? expect.unreachable();
  return Object.assign(world, { job: job.id, task, free: 1 - task });
}

test("the routes that change jobs refuse the job of a version, and name `skein service`", async () => {
  await using world = await scaledDown();
  const path = `/v1/jobs/${world.job}`;
  for (const answer of [
    await world.post(`${path}/cancel`),
    await world.post(`${path}/close`),
    await world.post(`${path}/retry`),
    await world.post(`${path}/tasks/${world.task}/cancel`),
    await world.post(`${path}/tasks/${world.free}/cancel`),
    await world.call("PUT", `${path}/parts/2`, { body: "1\n", type: "application/x-ndjson" }),
  ]) {
    expect([answer.status, answer.text]).toEqual([409, expect.stringContaining("skein service")]);
  }
  const after = { spec: { ...commandSpec, after: [{ job: world.job }] }, inputs: [1] };
  expect(said(await world.post("/v1/jobs", after))).toContain("never succeeds");
  expect((await world.get(path)).json).toMatchObject({ task: "web@1", open: true, tasks: 2 });
});

test("the job of a removed service is not retried, alone or in bulk", async () => {
  await using world = await scaledDown();
  await world.call("DELETE", "/v1/services/web");
  await vi.waitFor(() => expect(replicas(world)).toMatchObject([{ state: "stopping" }]), 10_000);
  await end(world, "stopping");
  const path = `/v1/jobs/${world.job}`;
  await vi.waitFor(
    async () => expect((await world.get(path)).json["state"]).toBe("cancelled"),
    10_000,
  );
  expect((await world.post(`${path}/retry`)).text).toContain("skein service");
  const all = await world.post("/v1/jobs:retry", { filter: "state:cancelled" });
  expect(all.json).toMatchObject({ matched: 0, note: expect.stringContaining("web@1") });
});

test("cancelling all jobs leaves versions alone, and says so", async () => {
  await using world = await scaledDown();
  const id = await world.submit([1]);
  const { json } = await world.post("/v1/jobs:cancel", { filter: "state:unfinished" });
  expect(json).toMatchObject({
    matched: 1,
    items: [{ id, ok: true }],
    note: "web@1 was skipped, because only `skein service` can change service versions.",
  });
});

test("nobody waits for the client of a version's job", async () => {
  await using world = await scaledDown();
  const clock = new HandClock();
  const watch = new ClientWatch({ master: world.master, clock });
  clock.pass(2 * limits.openJobSilenceMs);
  await settled();
  watch.stop();
  expect(world.logged).toEqual([]);
});

test("replicas and free tasks do not count as jobs, tasks or queues in status, overview and metrics", async () => {
  await using world = await scaledDown();
  await new FakeGateway(world).catchUp();
  expect((await world.get("/v1/status")).json).toMatchObject({
    verdict: "Healthy: 1 worker, 0 tasks running, 1 service.",
    jobs: { unfinished: 0, finished: 0 },
    tasks: { waiting: 0, ready: 0, assigned: 0 },
    services: { ready: 1 },
  });
  expect((await world.get("/v1/overview")).json).toMatchObject({
    tasks: { waiting: 0, assigned: 0 },
    running: [],
    attention: [],
  });
  expect((await world.get("/v1/queues")).json["items"]).toEqual([]);
  const { text } = await world.get("/metrics");
  expect(text).not.toContain(":services");
  expect(text).not.toMatch(/^skein_(tasks|jobs|task_retries_total)\b.* [1-9]\d*$/m);
  expect((await world.get(`/v1/jobs/${world.job}/tasks/${world.free}/why`)).json).toMatchObject({
    verdict: "It is unused: service web currently has no replica with this number.",
    stuck: false,
  });
});

test("a replica without room is the problem of its service, and not a stuck task", async () => {
  await using world = await scaledDown();
  await new FakeGateway(world).catchUp();
  await patch(world, "web", { replicas: { min: 40, max: 40 } });
  await becomeReady(world);
  await patch(world, "ml", { ...server, needs: { required: { gpu: "yes" } } });
  await new FakeGateway(world, "g2").catchUp();
  expect((await world.get("/v1/overview")).json).toMatchObject({
    oldestWaitMs: 0,
    attention: [
      { level: "bad", hint: "skein why ml", text: expect.stringContaining("gpu") },
      { level: "warn", hint: "skein why web", text: expect.stringContaining("32 of 40") },
    ],
  });
});

test("why counts the failures of a replica without a limit, since it always starts again", async () => {
  await using world = await scaledDown();
  await end(world, "ready", endReasons.exit.code);
  const why = async () => (await world.get(`/v1/jobs/${world.job}/tasks/${world.task}/why`)).text;
  await expect.poll(why).toContain("Failure 1");
  expect(await why()).toContain("Failure 1; it was retried");
});

test("a service that has failed needs attention", async () => {
  await using world = await ApiWorld.open();
  await addWorker(world);
  await patch(world, "web", server);
  await end(world, "starting", endReasons.notReady.code, "nothing listens on its port");
  expect((await world.get("/v1/status")).json).toMatchObject({
    verdict: expect.stringMatching(/Service web has no working version.*nothing listens/),
    services: { failed: 1 },
  });
});

test("status and why say when the leader hears from no gateway", async () => {
  await using world = await scaledDown();
  // The workers have no sessions, so they would be lost as time passes.
  world.master.sessions.stop();
  const sentence = "No gateway is connected to the leader, so calls may not reach any service.";
  const why = async () => (await world.get("/v1/services/web/why")).json;
  await world.pass(limits.gatewaySilentMs);
  expect((await why())["reasons"]).toContain(sentence);
  expect((await why())["change"]).toMatchObject([{ command: "skein gateway" }]);
  expect((await world.get("/v1/status")).json["verdict"]).toContain(sentence);
  await new FakeGateway(world).heartbeat();
  expect((await why())["reasons"]).not.toContain(sentence);
}, 20_000);

test("a worker is drained once its replica has moved and has stopped", async () => {
  await using world = await scaledDown();
  await addWorker(world, "w2");
  const stateOfW1 = async () => (await world.get("/v1/workers/w1")).json["state"];
  await world.post("/v1/workers/w1/drain", { deadlineMs: 600_000, exit: false });
  await becomeReady(world);
  await vi.waitFor(
    () => expect(replicas(world).map(({ state }) => state)).toContain("stopping"),
    10_000,
  );
  expect(await stateOfW1()).toBe("draining");
  await end(world, "stopping");
  expect(await stateOfW1()).toBe("drained");
  expect(replicas(world)).toMatchObject([{ state: "ready", worker: { info: { id: "w2" } } }]);
});

test("the event stream names the services that have changed", async () => {
  await using world = await scaledDown();
  let text = "";
  const stop = new AbortController();
  const stream = world.get("/v1/events?topics=services", {
    headers: { accept: "text/event-stream" },
    onPiece: (piece) => (text += piece.toString()),
    signal: stop.signal,
  });
  await vi.waitFor(() => expect(text).toContain("event: services"), 10_000);
  await patch(world, "api", server);
  await vi.waitFor(() => expect(text).toMatch(/event: services\ndata: .*"api"/), 10_000);
  stop.abort();
  await expect(stream).rejects.toThrow("abort");
});

test("a removed service leaves only its own sentences, and no cancelled work", async () => {
  await using world = await scaledDown();
  await world.call("DELETE", "/v1/services/web");
  await vi.waitFor(() => expect(replicas(world)).toMatchObject([{ state: "stopping" }]), 10_000);
  await end(world, "stopping");
  const timeline = async () => (await world.get("/v1/events")).text;
  await expect.poll(timeline).toContain("Service web was removed");
  expect(await timeline()).toContain("Service web is deploying v1");
  expect(await timeline()).not.toMatch(/:services|"job\./);
  const { json } = await world.get("/v1/status");
  expect(json).toMatchObject({ jobs: { unfinished: 0, finished: 0 }, tasks: { cancelled: 0 } });
});

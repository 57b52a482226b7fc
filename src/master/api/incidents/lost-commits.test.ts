// The tests play the worker w1.

import { afterEach, beforeEach, expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { lossAt } from "../../../core/lost-commits/lost-commits.fixture.ts";
import { heldBackText } from "../../../display/lost-commits-text.ts";
import type { LossView } from "../../../protocol/point-in-time/incident-routes.ts";
import { endReasons } from "../../../protocol/model.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { checkLostCommits } from "../../health/alerts/check-lost-commits.ts";
import { ApiWorld, workerInfo } from "../api-world.fixture.ts";
import { fail, running, viewOf } from "../jobs/flow-world.fixture.ts";
import { enqueue } from "../tokens/app-role.fixture.ts";

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
});
afterEach(() => world[Symbol.asyncDispose]());

const lose = () => propose(world.master, lossAt(7, Math.floor(world.clock.wall())));
const acknowledge = async (body = {}) =>
  (await world.post("/v1/losses/all/acknowledge", body)).json;
const listed = async (query = "") => (await world.get(`/v1/losses/all${query}`)).json;

test("the jobs that are held back are listed and released by queue, without a batch number", async () => {
  expect(await acknowledge()).toEqual({ batch: 0, done: true });
  const [mail, pay] = [
    await world.submit([1], {}, { queue: "mail" }),
    await world.submit([1], {}, { queue: "pay" }),
  ];
  await lose();
  await world.submit([1], {}, { queue: "pay" });
  expect(await listed()).toMatchObject({ batch: 7, items: [{ id: mail }, { id: pay }] });
  expect(await listed("?queue=pay")).toMatchObject({ items: [{ queue: "pay", isEarlier: true }] });
  expect(await viewOf(world, pay)).toMatchObject({ loss: 7 });
  const why = (await world.get(`/v1/jobs/${pay}/tasks/0/why`)).json;
  expect(why).toMatchObject({
    reasons: [{ rule: "loss" }],
    stuck: true,
    forecast: null,
    change: [],
  });

  expect(await acknowledge({ queue: "mail" })).toEqual({ batch: 7, done: true });
  expect(await listed()).toMatchObject({ items: [{ id: pay }] });
  expect((await world.get("/v1/status")).json["verdict"]).toMatch(
    /held back.*except in queue mail/,
  );
  await acknowledge();
  expect(await listed()).toEqual({ batch: 0, items: [], next: null });
});

test("a new job with an id is listed before it reaches a once step, because the lost span may have had it", async () => {
  const [info, manifest] = [workerInfo("w1", { cpu: 4_000 }), manifestOf(["pay"])];
  await propose(world.master, {
    kind: "register",
    info,
    manifest,
    otherAnswers: false,
    started: [],
  });
  const pay = (id: string, options: object) =>
    world.post("/v1/enqueue", { jobs: [{ task: "pay", input: 1, id, ...options }] });
  const ordered = { concurrency: { key: "account", hold: true } };
  await pay("earlier", ordered);
  await lose();
  await pay("blocked", ordered);
  await pay("delayed", { delay: "1h", queue: "later" });
  const rows = async () => {
    const items = (await listed())["items"] as LossView["items"]; // The route's schema says so.
    return items.map((item) => `${item.callerId}: ${heldBackText(item)}`);
  };
  expect(await rows()).toEqual([
    "earlier: job",
    "blocked: any once step",
    "delayed: any once step",
  ]);
  await acknowledge({ queue: "later" });
  expect(await rows()).toEqual(["earlier: job", "blocked: any once step"]);
});

test("a job that a loss does not list is not retried until lost retries are ruled out", async () => {
  await world.register("w1");
  const id = await world.submit([1]);
  await fail(world, id);
  await lose();
  const retry = async () => (await world.post("/v1/jobs:retry", { ids: [id] })).json["items"];
  const message = expect.stringContaining("acknowledge 7 --retries");
  expect(await retry()).toMatchObject([{ ok: false, message }]);
  await acknowledge();
  expect(await retry()).toMatchObject([{ ok: false, message }]);
  expect((await world.post(`/v1/jobs/${id}/retry`, {})).text).toMatch(
    /conflict.*lost commits at batch 7/,
  );
  await acknowledge({ retries: true });
  expect(await retry()).toMatchObject([{ ok: true }]);
});

test("a recovery learns that an undo is held back", async () => {
  await world.register("w1", { cpu: 4_000 }, manifestOf([{ name: "book", undo: true }]));
  const id = await enqueue(world, { task: "book" });
  await running(world, id);
  await world.call("PATCH", "/v1/queues/default", { body: JSON.stringify({ paused: true }) });
  await world.report(1, id, [{ code: endReasons.error.code }]);
  await lose();
  const { json } = await world.post("/v1/jobs:retry", { ids: [id], dryRun: true, recover: true });
  const waitsFor = expect.stringContaining("skein journal acknowledge");
  expect(json["items"]).toMatchObject([{ undos: [{ job: expect.any(String), waitsFor }] }]);
});

test("the status suggests listing the jobs, because releasing them unchecked repeats their work", async () => {
  await lose();
  expect(world.master.loop.peek(checkLostCommits)).toMatchObject([
    { hint: "skein journal acknowledge --dry-run" },
  ]);
});

// Held tasks, through the API: how they are found, and retries that come once, twice or late.

import { afterEach, beforeEach, expect, test } from "vitest";
import { MemoryStore } from "../../journal/memory.ts";
import { limits } from "../../protocol/limits.ts";
import { ApiWorld } from "../api/api-world.fixture.ts";
import { holder, said } from "../api/tokens/holders.fixture.ts";
import {
  fail,
  jobsThat,
  listed,
  running,
  succeed,
  viewOf,
} from "../api/jobs/flow-world.fixture.ts";

let store: MemoryStore;
let world: ApiWorld;
beforeEach(async () => {
  store = new MemoryStore();
  world = await ApiWorld.open({}, "m1", store);
  await world.register("w1", { cpu: 8_000 });
});
afterEach(() => world[Symbol.asyncDispose]());

const holding = { onFailure: "ask" };
const keyed = (key: string) => ({ headers: { "idempotency-key": key } });
const tasksThat = async (path: string, filter: string) =>
  (await listed(world, path, filter)).map(({ task }) => task);

test("held tasks are told apart from those that wait for a retry, and show their error", async () => {
  const retry = { attempts: 2, backoffMs: 0 };
  const job = await world.submit([0, 1, 2], {}, { ...holding, retry });
  const other = await world.submit([0], {}, { retry: { attempts: 2, backoffMs: 60_000 } });
  await fail(world, other);
  for (const attempt of [1, 2]) await fail(world, job, 1, attempt);
  await succeed(world, job, 2);
  const tasks = `/v1/jobs/${job}/tasks`;
  expect(await listed(world, tasks, "asks:true")).toMatchObject([
    { task: 1, state: "backoff", asks: true, message: "no luck 2" },
  ]);
  expect(await tasksThat(tasks, "asks:false")).toEqual([0, 2]);
  expect(await tasksThat(tasks, "worker:w1 asks:false")).toEqual([0, 2]);
  expect(await tasksThat(tasks, "worker:w1 asks:true")).toEqual([]);
  expect(await tasksThat("/v1/tasks", "asks:true")).toEqual([1]);
  expect(await tasksThat("/v1/tasks", "state:backoff !asks:true")).toEqual([0]);
  expect(await jobsThat(world, "asks:true")).toEqual([job]);
  expect(await jobsThat(world, "asks:false")).toEqual([other]);
  expect((await world.get("/metrics")).text).toContain("\nskein_tasks_asking 1\n");
  const rows = await listed(world, "/v1/events", `kind:attempt.failed job:${job}`);
  expect(rows.map(({ text }) => String(text).split("; ")[1])).toEqual([
    "it is held for a manual retry",
    "it will be retried",
  ]);
  await world.post(`/v1/jobs/${job}/cancel`);
  expect(await jobsThat(world, "asks:false")).toEqual([other, job]);
  world.retire(job);
  expect(await tasksThat(tasks, "asks:true")).toEqual([]);
  expect(await tasksThat(tasks, "asks:false")).toEqual([0, 1, 2]);
});

test("one task is retried alone, and a late repeat does not retry it again", async () => {
  const job = await world.submit([0, 1, 2], {}, holding);
  for (const task of [0, 1]) await fail(world, job, task);
  const retry = (task: number, key: string) =>
    world.post(`/v1/jobs/${job}/tasks/${task}/retry`, {}, keyed(key));
  expect((await retry(1, "a")).json).not.toHaveProperty("asks");
  await fail(world, job, 1, 2);
  await world.restartApi();
  expect((await retry(1, "a")).json).toMatchObject({ asks: true, attempt: 2 });
  expect((await viewOf(world, job)).asks?.tasks).toBe(2);
  expect((await retry(0, "a")).json).toMatchObject({ code: "key_reused" });
  expect(said(await retry(2, "b"))).toBe(`409 Task ${job}/2 is not held for a retry.`);
  expect((await retry(3, "c")).status).toBe(404);
});

test("the retry of a held job responds with that job, also when it is repeated after the end", async () => {
  const job = await world.submit([0], {}, holding);
  const retry = (key: string, at = world) => at.post(`/v1/jobs/${job}/retry`, {}, keyed(key));
  expect(said(await retry("early"))).toBe(`409 Job ${job} has not finished.`);
  await fail(world, job);
  expect((await retry("a")).json).toMatchObject({ id: job });
  await running(world, job, 0, 2);
  await using next = await ApiWorld.open({}, "m2", store);
  expect((await retry("a")).json).toMatchObject({ id: job, attempts: 2 });
  expect((await retry("b", next)).json).toMatchObject({ code: "not_leading" });
  await world.post(`/v1/jobs/${job}/cancel`);
  await world.restartApi();
  expect((await retry("a")).json).toMatchObject({ id: job, state: "cancelled" });
  expect((await retry("b")).json).toMatchObject({ needsForce: true });
});

test("more tasks than one slice holds are all retried, though the leader is lost between two slices", async () => {
  const count = 2 * limits.sliceTasksMax + 1;
  const nowhere = { needs: { amounts: { gpu: 1_000 } }, timeouts: { queuedMs: 1 } };
  const job = await world.submit(
    Array.from({ length: count }, () => 0),
    {},
    { ...holding, ...nowhere },
  );
  await world.pass(1);
  await expect.poll(async () => (await viewOf(world, job)).asks?.tasks).toBe(count);
  const { loop } = world.master;
  const request = loop.request.bind(loop);
  const firsts: number[] = [];
  loop.request = (decision, bytes, done) => {
    const isSecond = "first" in decision && firsts.push(decision.first) === 2;
    if (!isSecond) return request(decision, bytes, done);
    done({ ok: false, code: "not_leading", message: "Another master is the leader." } as never);
  };
  const retry = () => world.post(`/v1/jobs/${job}/retry`, {}, keyed("a"));
  expect((await retry()).json).toMatchObject({ code: "not_leading" });
  await world.pass(1);
  await expect.poll(async () => (await viewOf(world, job)).asks?.tasks).toBe(count);
  for (const _ of [1, 2]) expect((await retry()).status).toBe(201);
  expect(firsts.map((first) => first / limits.sliceTasksMax)).toEqual([0, 1, 0, 1, 2]);
});

test("a retry by filter takes held jobs and jobs that have failed, and the audit says who asked", async () => {
  const olga = await holder(world, "operator", "olga");
  const [held, failed] = [await world.submit([0], {}, holding), await world.submit([0])];
  await world.submit([0], {}, holding);
  for (const job of [held, failed]) await fail(world, job);
  const { json } = await world.post(
    "/v1/jobs:retry",
    { filter: "task:echo", expectedCount: 2 },
    olga,
  );
  expect(json).toMatchObject({ done: 2, items: [{ id: held, job: held }, { id: failed }] });
  await running(world, held, 0, 2);
  expect(await listed(world, "/v1/events", "kind:user.asked by:olga")).toMatchObject([
    { text: `olga retried held tasks in ${held}`, job: held },
  ]);
});

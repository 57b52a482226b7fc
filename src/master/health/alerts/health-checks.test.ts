// The overview reports anything that keeps work from running, and does not call such a cluster healthy.

import { afterEach, beforeEach, expect, test } from "vitest";
import type { WorkerLoad } from "../../../protocol/messages.ts";
import { endReasons } from "../../../protocol/model.ts";
import { overviewSchema } from "../../../protocol/chart-views.ts";
import { whySchema, workerSchema } from "../../../protocol/views.ts";
import { ApiWorld } from "../../api/api-world.fixture.ts";
import { fail } from "../../api/jobs/flow-world.fixture.ts";

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
});
afterEach(async () => {
  await world[Symbol.asyncDispose]();
});

const overview = async () => overviewSchema.parse((await world.get("/v1/overview")).json);
const verdict = async () => (await world.get("/v1/status")).json["verdict"];
const why = async (job: string, task = 0) =>
  whySchema.parse((await world.get(`/v1/jobs/${job}/tasks/${task}/why`)).json);

const load: WorkerLoad = {
  slots: 1,
  slotsBusy: 0,
  spoolBytes: 0,
  memoryFreeMiB: 1_000,
  diskFreeBytes: 10 ** 9,
};
const life = "aaaaaaaaaaaaaaaa";
function says(worker: number, more: Partial<WorkerLoad> = {}): void {
  const { loop, sessions } = world.master;
  if (sessions.conditions.take(worker, life, { ...load, ...more })) loop.poke();
}
const needs = (amounts: Record<string, number>) => ({ needs: { amounts } });

test("tasks that no worker can ever run are named, with the words of why and a link", async () => {
  await world.register("w1");
  const one = await world.submit([1], {}, needs({ gpus: 1_000 }));
  const two = await world.submit([1, 2], {}, { ...needs({ gpus: 1_000 }), queue: "other" });
  const fits = await world.submit([1]);
  const said = "No worker in the cluster can run it. w1: no gpus (1 needed).";
  const text = `3 tasks of job ${one.slice(0, 8)} (echo) and 1 more cannot start: ${said}`;
  expect(await verdict()).toBe(text);
  const { level, attention } = await overview();
  // `skein doctor` of every release fails for "bad".
  expect(level).toBe("warn");
  const hint = `skein why ${one.slice(0, 8)}`;
  expect(attention).toEqual([{ level: "warn", text, hint, link: `/jobs/${one}` }]);
  expect(await why(two)).toMatchObject({ stuck: true, verdict: said });
  expect(await why(fits)).toMatchObject({ stuck: false });
});

test("tasks that wait for others to end are no alert", async () => {
  await world.register("w1", { cpu: 1_000 });
  const job = await world.submit([1, 2, 3]);
  await expect.poll(async () => (await why(job, 2)).state).toBe("ready");
  expect(await why(job, 2)).toMatchObject({ stuck: false });
  expect(await verdict()).toMatch(/^Healthy: 1 worker, 1 task running, 2 ready/);
});

test("a worker that can start nothing is given nothing, and says why wherever it is shown", async () => {
  const worker = await world.register("w1");
  says(worker, { ailing: "its disk is full" });
  const job = await world.submit([1]);
  const { verdict: said, stuck } = await why(job);
  expect(said).toBe("No worker can run it right now. w1: it cannot start tasks: its disk is full.");
  expect(stuck).toBe(true);
  expect(await verdict()).toMatch(/^Worker w1 cannot start tasks: its disk is full\. 1 task of /);
  const view = workerSchema.parse((await world.get("/v1/workers/w1")).json);
  expect(view.fault).toBe("cannot start tasks: its disk is full");
  says(worker);
  await expect.poll(() => world.assigned(worker, job).length).toBe(1);
  expect(await verdict()).toBe("Healthy: 1 worker, 1 task running.");
});

test("a sound worker gets what an unhealthy one cannot start", async () => {
  says(await world.register("w1"), { ailing: "its disk is full" });
  const healthyWorkers = await world.register("w2");
  const job = await world.submit([1, 2]);
  await expect.poll(() => world.assigned(healthyWorkers, job).length).toBe(2);
});

test("what an earlier life of a worker said is not held against the next one", async () => {
  const worker = await world.register("w1");
  const { sessions, loop } = world.master;
  sessions.conditions.take(worker, "bbbbbbbbbbbbbbbb", { ...load, ailing: "its disk is full" });
  expect(loop.peek((state) => sessions.conditions.unhealthy(state).size)).toBe(0);
});

test("a task that ran and whose result cannot be stored says so", async () => {
  const worker = await world.register("w1");
  const job = await world.submit([1]);
  await expect.poll(() => world.assigned(worker, job).length).toBe(1);
  const number = world.master.loop.peek((state) => state.jobNumbers.get(job) ?? 0);
  const reason = "the master's disk has no space for its 400 MB";
  says(worker, { unstored: [{ job: number, task: 0, attempt: 1, why: reason }] });
  const name = `${job.slice(0, 8)}/0`;
  expect(await verdict()).toBe(
    `Task ${name} (echo) finished, but its result is waiting to be stored: ${reason}.`,
  );
  expect((await why(job)).verdict).toBe(
    `It ran on worker w1, and its result is waiting to be stored: ${reason}.`,
  );
  await world.report(worker, job, [{ task: 0 }]);
  says(worker);
  expect(await verdict()).toMatch(/^Healthy/);
});

test("a stalled attempt says what it waits for, and is not taken for a result", async () => {
  const worker = await world.register("w1");
  const job = await world.submit([1]);
  await expect.poll(() => world.assigned(worker, job).length).toBe(1);
  const number = world.master.loop.peek((state) => state.jobNumbers.get(job) ?? 0);
  const reason = "a step is waiting to be recorded";
  says(worker, { unstored: [{ job: number, task: 0, attempt: 1, why: reason, isRunning: true }] });
  expect((await why(job)).verdict).toBe(
    `It is running on worker w1, and its timeouts are paused: ${reason}.`,
  );
  expect(await verdict()).toMatch(/^Healthy/);
});

test("held tasks are named, with the command that retries them", async () => {
  const worker = await world.register("w1");
  const job = await world.submit([1, 2], {}, { ...needs({ cpu: 1 }), onFailure: "ask" });
  await expect.poll(() => world.assigned(worker, job).length).toBe(2);
  const id = job.slice(0, 8);
  const failed = { code: endReasons.error.code };
  await world.report(worker, job, [{ task: 1, ...failed }]);
  expect(await verdict()).toBe(`Task ${id}/1 (echo) failed and is held for a manual retry.`);
  expect((await overview()).attention).toMatchObject([{ hint: `skein task retry ${id}/1` }]);
  expect((await why(job, 1)).attempts[0]?.text).toMatch(
    /1 of 1; it was held for a manual retry\.$/,
  );
  await world.report(worker, job, [{ task: 0, ...failed }]);
  expect(await verdict()).toBe(
    `2 tasks of job ${id} (echo) failed and are held for a manual retry.`,
  );
  expect((await world.get("/v1/status")).json["asks"]).toEqual({ tasks: 2, jobs: [job] });
  await world.post(`/v1/jobs/${job}/cancel`);
  await expect.poll(verdict).toMatch(/^Healthy/);
});

test("a cluster without a worker is a warning while its tasks are only delayed", async () => {
  await world.submit([1, 2], {}, { delayMs: 3_600_000 });
  expect(await verdict()).toContain("No worker is active, and 2 tasks will need a worker.");
  expect((await world.get("/v1/overview")).json["level"]).toBe("warn");
});

test("workers that all take nothing new, a paused queue and a full disk are no health", async () => {
  await world.register("w1");
  await world.post("/v1/workers/w1/cordon");
  expect(await verdict()).toBe("No worker is accepting work: w1 is cordoned.");
  const job = await world.submit([1]);
  expect(await verdict()).toBe("No worker is accepting work: w1 is cordoned, and 1 task waits.");
  expect((await why(job)).stuck).toBe(true);
  await world.post("/v1/workers/w1/drain", { deadlineMs: 0, exit: false, undo: true });
  await world.call("PATCH", "/v1/queues/default", { body: '{"paused":true}' });
  const paused = await world.submit([1]);
  expect((await why(paused)).stuck).toBe(true);
  expect(await verdict()).toContain('Queue "default" is paused, and 1 task waits in it.');
  world.usage.share = 0.95;
  expect(await verdict()).toContain("95 % full: submits are rejected, and no tasks start");
});

test("a full queue in which nothing can run is reported", async () => {
  await world.register("w1");
  await world.submit([1], {}, { delayMs: 3_600_000 });
  await world.call("PATCH", "/v1/queues/default", { body: '{"queuedMax":2}' });
  expect((await overview()).attention).toEqual([]);
  await world.submit([2], {}, { delayMs: 3_600_000 });
  expect(await verdict()).toContain('Queue "default" has reached its limit of 2 waiting tasks');
});

test("a queue that a large map keeps full is healthy", async () => {
  await world.register("w1");
  await world.submit(Array.from({ length: 500 }, (_, i) => i));
  await world.call("PATCH", "/v1/queues/default", { body: '{"queuedMax":2}' });
  expect((await overview()).attention).toEqual([]);
});

test.each([
  ["held for a manual retry", { onFailure: "ask", retry: { attempts: 1 } }],
  ["is paused", { queue: "paused" }],
  ["cannot start", needs({ gpus: 1_000 })],
])("an ordered key whose holder is stuck is not healthy: %s", async (text, spec) => {
  await world.register("w1");
  await world.call("PATCH", "/v1/queues/paused", { body: '{"paused":true}' });
  const concurrency = { key: "k", limit: 1, hold: true };
  const holder = await world.submit([1], {}, { concurrency, ...spec });
  await world.submit([1], {}, { concurrency });
  if ("onFailure" in spec) await fail(world, holder);
  await expect.poll(verdict).toContain(text);
});

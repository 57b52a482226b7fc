// What retries take over, through the API. The tests play the attempts of the worker w1.

import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { taskOrigin } from "../../../core/steps/origin.ts";
import { stepKey } from "../../../hashes/step-key.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons, stepsLabel } from "../../../protocol/model.ts";
import { stepLabel, type StepAsk } from "../../../protocol/model/steps.ts";
import { jobSchema, type JobView } from "../../../protocol/views.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { keepNeededChildren } from "../../storage/disk/child-retention.ts";
import { expireByQueue } from "../../storage/disk/queue-retention.ts";
import { ApiWorld } from "../api-world.fixture.ts";
import { fail, running, succeed, viewOf, w1 } from "../jobs/flow-world.fixture.ts";
import { firstPauseMs } from "../../retries/stopping.ts";
import { taskTokenOf } from "../tokens/holders.fixture.ts";

let world: ApiWorld;
let requests = 0;
const labels = { [stepsLabel.name]: stepsLabel.value };

beforeEach(async () => {
  world = await ApiWorld.open();
  await world.register("w1", { cpu: 64_000, memory: 1e9 }, manifestOf(["order", "pay"]), labels);
});
afterEach(() => world[Symbol.asyncDispose]());

const code = { kind: "app" };
const call = { code: "c", after: 0 };
const value = (name: string, json = "1"): StepAsk => ({ type: "value", name, value: json, call });
const error = (name: string): StepAsk => ({
  type: "error",
  name,
  value: '{"message":"no luck 1"}',
});
const submit = (inputs: unknown[] = [null]) => world.submit(inputs, {}, { task: "order", code });
const tryRetry = (id: string, body = {}) => world.post(`/v1/jobs/${id}/retry`, body);

async function retry(id: string, body = {}): Promise<JobView> {
  const { json, text } = await tryRetry(id, body);
  expect(json["code"], text).toBeUndefined();
  return jobSchema.parse(json);
}

async function record(id: string, task: number, ...add: StepAsk[]) {
  const body = { after: 0, request: ++requests, add, version: 2 };
  const { json, text } = await world.post(
    "/v1/attempt/steps",
    body,
    await running(world, id, task),
  );
  expect(json["code"], text).toBeUndefined();
}

async function recordsOf(id: string, task = 0): Promise<string> {
  const records = await world.master.archive.steps((await viewOf(world, id)).number, task, 0);
  return records.map(({ type, name }) => `${type} ${name}`).join(", ");
}

function keyOf(id: string, task: number, name: string): string {
  return world.master.loop.peek(({ jobs, jobNumbers }) => {
    const job = jobs.get(jobNumbers.get(id) ?? 0);
    return job ? stepKey(taskOrigin(job, task), name) : "";
  });
}

/** Submits the child of the step "all", as the first task of the parent does. */
async function invoke(parent: string, inputs: unknown[], more = {}): Promise<string> {
  const spec = { task: "pay", code, labels: { [stepLabel]: "all" } };
  const pass = await running(world, parent);
  const { json, text } = await world.post("/v1/jobs", { spec, inputs, ...more }, pass);
  expect(json["code"], text).toBeUndefined();
  return String(json["id"]);
}

const inputsOf = (id: string) => world.assigned(w1, id).map(({ input }) => input);

/** A parent that has failed with the second of its child's two tasks. */
async function failedFamily(): Promise<{ parent: string; child: string }> {
  const parent = await submit();
  const child = await invoke(parent, ["a", "b"]);
  await record(parent, 0, { type: "child", name: "all", value: child });
  await record(child, 1, value("charge"));
  await succeed(world, child, 0);
  await fail(world, child, 1);
  await fail(world, parent);
  return { parent, child };
}

const cancel = (id: string) => world.post(`/v1/jobs/${id}/cancel`, {});
const release = (id: string) => world.report(w1, id, [{ code: endReasons.cancelled.code }]);

test("each retried task keeps its own records and keys, also in a retry of many parts", async () => {
  const id = await submit([0, 1, 2, 3, 4, 5, 6, 7]);
  await succeed(world, id, 0);
  await fail(world, id, 1);
  const large = JSON.stringify("x".repeat(16_000));
  for (let task = 2; task < 8; task++) {
    await record(id, task, ...Array.from({ length: 9 }, (_, i) => value(`${task}.${i}`, large)));
    await fail(world, id, task);
  }
  const next = (await retry(id)).id;
  const firsts = await Promise.all([0, 1, 6].map((task) => recordsOf(next, task)));
  expect(firsts.map((text) => text.slice(0, 9))).toEqual(["", "value 2.0", "value 7.0"]);
  expect(await viewOf(world, next)).toMatchObject({ tasks: 7, open: false });
  expect(keyOf(next, 6, "a")).toBe(keyOf(id, 7, "a"));
});

test("a retry waits for the cancelled attempt, and gets the value that it records meanwhile", async () => {
  const id = await submit();
  const pass = await running(world, id);
  await cancel(id);
  const retrying = retry(id, { force: true });
  await world.clock.timerSet(firstPauseMs);
  const body = { after: 0, request: 1, add: [value("charge")], version: 2 };
  await world.post("/v1/attempt/steps", body, pass);
  await release(id);
  await world.pass(firstPauseMs);
  expect(await recordsOf((await retrying).id)).toBe("value charge");
});

describe("a retry from a step", () => {
  async function caught(): Promise<string> {
    const id = await submit();
    await record(id, 0, value("charge"), error("ship it"), value("notify"));
    await fail(world, id);
    return id;
  }

  test("renews only the keys of the successes that it discards", async () => {
    const id = await caught();
    const next = (await retry(id, { from: "ship it", later: "repeat" })).id;
    expect(await recordsOf(next)).toBe("value charge");
    const isSame = (name: string) => keyOf(id, 0, name) === keyOf(next, 0, name);
    expect(["charge", "ship it", "notify"].map(isSame)).toEqual([true, true, false]);
  });

  test("is what why and a plain retry suggest for a recorded error", async () => {
    const id = await caught();
    expect((await world.get(`/v1/jobs/${id}/tasks/0/why`)).json).toMatchObject({
      verdict: expect.stringContaining(`skein job retry ${id.slice(0, 8)} --from 'ship it'`),
      retryFrom: "ship it",
    });
    const { id: next, warnings } = await retry(id);
    expect(warnings).toEqual([expect.stringContaining(`${next.slice(0, 8)} --from 'ship it'`)]);
  });

  test.each([
    [{ from: "ship it" }, 'succeeded after "ship it": "notify"'],
    [{ from: "other" }, 'Recorded names: "charge", "ship it", "notify"'],
    [{ from: "charge", fromStart: true }, "--from-start repeats them"],
    [{ later: "keep" }, "requires --from"],
  ])("with %j is refused, and makes no job", async (body, message) => {
    const id = await caught();
    expect((await tryRetry(id, body)).json["detail"]).toContain(message);
    expect((await viewOf(world, id)).retriedBy).toBeUndefined();
  });

  test("names the later steps in a field of its refusal", async () => {
    const { json } = await tryRetry(await caught(), { from: "ship it" });
    expect(json["laterSteps"]).toEqual(["notify"]);
  });

  test("is refused for a job that has not ended, and for several tasks", async () => {
    const id = await submit([0, 1]);
    expect((await tryRetry(id, { from: "a" })).json["detail"]).toContain("has not finished");
    for (const task of [0, 1]) await fail(world, id, task);
    expect((await tryRetry(id, { from: "a" })).json["detail"]).toContain("2 tasks to retry");
  });
});

describe("the child of a retried parent", () => {
  test("repeats only what did not succeed, with its inputs, records and keys", async () => {
    const { parent, child } = await failedFamily();
    const next = (await retry(parent)).id;
    const again = await invoke(next, ["other", "inputs"]);
    expect(await invoke(next, [])).toBe(again);
    expect(await viewOf(world, again)).toMatchObject({ retryOf: child, childOf: { job: next } });
    expect([inputsOf(again), await recordsOf(again)]).toEqual([['"b"'], "value charge"]);
    expect(keyOf(again, 0, "charge")).toBe(keyOf(child, 1, "charge"));
  });

  test("is found although its parent never recorded the wait, and is awaited while it stops", async () => {
    const parent = await submit();
    const child = await invoke(parent, ["a"]);
    await record(child, 0, value("charge"));
    await fail(world, parent);
    const retrying = retry(parent);
    await world.clock.timerSet(firstPauseMs);
    const body = { after: 1, request: ++requests, add: [value("late")], version: 2 };
    const { number } = await viewOf(world, child);
    await world.post("/v1/attempt/steps", body, taskTokenOf({ job: number, task: 0, attempt: 1 }));
    await release(child);
    await world.pass(firstPauseMs);
    expect(await recordsOf(await invoke((await retrying).id, ["a"]))).toBe(
      "value charge, value late",
    );
  });

  test("has no tasks if a manual retry has succeeded, and the parent is refused until then", async () => {
    const { parent, child } = await failedFamily();
    const manual = (await retry(child)).id;
    expect((await tryRetry(parent)).json["code"]).toBe("conflict");
    await succeed(world, manual);
    const next = (await retry(parent)).id;
    const empty = await invoke(next, ["a", "b"]);
    expect(await viewOf(world, empty)).toMatchObject({
      retryOf: manual,
      state: "succeeded",
      tasks: 0,
    });
    await record(next, 0, { type: "child", name: "all", value: empty });
    expect(await recordsOf(next)).toBe("invoked all, child all, over all");
  });

  test("is awaited while its manual retry is being cancelled", async () => {
    const { parent, child } = await failedFamily();
    const manual = (await retry(child)).id;
    await running(world, manual);
    await cancel(manual);
    const retrying = retry(parent);
    await Promise.race([retrying, world.clock.timerSet(firstPauseMs)]);
    await release(manual);
    await world.pass(firstPauseMs);
    expect(await retrying).toMatchObject({ retryOf: parent });
  });

  test("cannot be doubled by a manual retry, nor by a second retry of the parent", async () => {
    const { parent, child } = await failedFamily();
    const next = (await retry(parent)).id;
    expect((await tryRetry(child)).json["code"]).toBe("conflict");
    const again = await invoke(next, ["a", "b"]);
    expect([(await retry(child)).id, (await retry(parent)).id]).toEqual([again, next]);
  });

  test("is left to its parent by a retry of all failed jobs", async () => {
    const { parent } = await failedFamily();
    const { json } = await world.post("/v1/jobs:retry", { filter: "state:failed" });
    expect(json["items"]).toMatchObject([{ id: parent, ok: true }]);
  });

  test("starts only with all its inputs, and is replaced if it never got them", async () => {
    const parent = await submit();
    const child = await invoke(parent, ["a"], { open: true });
    expect((await viewOf(world, child)).counts).toMatchObject({ waiting: 1 });
    await fail(world, parent);
    const next = (await retry(parent)).id;
    const again = await invoke(next, ["a", "b"], { open: true });
    await world.post(`/v1/jobs/${again}/close`, {}, await running(world, next));
    await expect.poll(() => inputsOf(again)).toEqual(['"a"', '"b"']);
    expect(keyOf(again, 0, "charge")).toBe(keyOf(child, 0, "charge"));
  });

  test("is never started anew because it is gone, but a retry from the start has new keys", async () => {
    const { parent, child } = await failedFamily();
    const before = keyOf(child, 0, "charge");
    await world.call("DELETE", `/v1/jobs/${child}`);
    await expect.poll(() => world.master.archive.job(child)).toEqual([]);
    expect((await tryRetry(parent)).json["code"]).toBe("archive_gone");
    const again = await invoke((await retry(parent, { fromStart: true, force: true })).id, [
      "a",
      "b",
    ]);
    expect(inputsOf(again)).toHaveLength(2);
    expect(keyOf(again, 0, "charge")).not.toBe(before);
  });

  test("outlasts its queue's keep, and so does its manual retry, while a retry of the parent is kept", async () => {
    const { parent, child } = await failedFamily();
    const manual = (await retry(child)).id;
    await succeed(world, manual);
    const keep = { keepMs: limits.keepMsMin, keepFailedMs: limits.keepMsMin };
    const next = (await retry(parent)).id;
    const queue = {
      name: "default",
      namespace: "default",
      by: "token",
      paused: null,
      pausedReason: "",
    };
    await propose(world.master, { kind: "setQueue", ...queue, settings: keep });
    const later = world.clock.wall() + 2 * limits.keepMsMin;
    expect(await expireByQueue(world.master, later)).toBe(1);
    expect(await viewOf(world, await invoke(next, []))).toMatchObject({ retryOf: manual });
  });

  test("is spared by a cleanup, unless that also deletes its parent", async () => {
    const { child } = await failedFamily();
    const cleanUp = async (filter: string) =>
      (await world.post("/v1/jobs:delete", { filter })).json;
    expect(await cleanUp("state:failed child:true")).toMatchObject({
      matched: 0,
      note: expect.stringContaining(child),
    });
    expect(await cleanUp("state:failed")).toMatchObject({ matched: 2, done: 2 });
  });

  test("is skipped by a bulk retry once its parent is no longer retained", async () => {
    const { parent, child } = await failedFamily();
    await propose(world.master, { kind: "expireJobs", jobs: [await viewOf(world, parent)] });
    await expect.poll(() => world.master.archive.job(parent)).toEqual([]);
    const { json } = await world.post("/v1/jobs:retry", { filter: "state:failed child:true" });
    expect(json["items"]).toMatchObject([{ id: child, code: "conflict" }]);
  });

  test("keeps its stored values beyond their time", async () => {
    const { child } = await failedFamily();
    const { number } = await viewOf(world, child);
    const kept = world.master.loop.peek((state) => state.kept);
    const endedWall = world.clock.wall() - limits.archiveMs + 3_600_000;
    for (const job of [number, 99]) kept.set(job, { endedWall, uses: [] });
    await keepNeededChildren(world.master, world.clock.wall());
    expect([...kept].map(([job, one]) => [job, one.endedWall > endedWall])).toEqual([
      [99, false],
      [number, true],
    ]);
  });
});

test("why does not call a failure the last one if a step's own count gave the task another attempt", async () => {
  const policy = { attempts: 2, backoffMs: 1, backoffMaxMs: 1 };
  const id = await world.submit([null], {}, { task: "order", code, retry: policy });
  await fail(world, id);
  await world.pass(policy.backoffMs);
  const add = [{ type: "failed", name: "ask", value: "no", call: { ...call, tries: 1 } }];
  const body = { after: 0, request: ++requests, add, version: 2 };
  await world.post("/v1/attempt/steps", body, await running(world, id, 0, 2));
  await fail(world, id, 0, 2);
  await world.pass(policy.backoffMs);
  await fail(world, id, 0, 3);
  expect((await world.get(`/v1/jobs/${id}/tasks/0/why`)).text).toContain(
    "Failure 2; it was retried.",
  );
});

// Steps and events through the API. The tests play the attempts of the worker w1.

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { stepsSchema } from "../../../protocol/apps/step-views.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import type { StepAsk } from "../../../protocol/model/steps.ts";
import { ApiWorld } from "../api-world.fixture.ts";
import { fail, running, succeed, viewOf, w1 } from "../jobs/flow-world.fixture.ts";
import type { Holder } from "../tokens/holders.fixture.ts";

const named = "/v1/tasks/order/jobs/7";
let world: ApiWorld;
let id: string;
let pass: Holder;
let requests = 0;

beforeEach(async () => {
  world = await ApiWorld.open();
  await world.register("w1", { cpu: 4_000 }, manifestOf(["order"]));
  await world.post("/v1/enqueue", { jobs: [{ task: "order", id: "7" }] });
  id = String((await world.get(named)).json["id"]);
  pass = await running(world, id);
});
afterEach(() => world[Symbol.asyncDispose]());

const exchange = (body: object, by = pass) => world.post("/v1/attempt/steps", body, by);
const add = (after: number, ...asks: StepAsk[]) =>
  exchange({ after, request: ++requests, add: asks });
const value = (name: string, json = "1") => ({ type: "value", name, value: json }) as const;
const waitForPay = { type: "wait", name: "paid", ms: 86_400_000 } as const;
const stepsOf = async (job: string) =>
  stepsSchema.parse((await world.get(`/v1/jobs/${job}/steps`)).json).items;

async function send(name: string, body: object = {}, to = named): Promise<unknown> {
  const { json } = await world.post(`${to}/events/${encodeURIComponent(name)}`, body);
  return json["outcome"] ?? json["code"];
}

async function suspend(seen: number): Promise<void> {
  const said = Buffer.from(JSON.stringify({ seen, name: "suspended", message: "it waited" }));
  await world.report(w1, id, [
    { task: 0, attempt: 1, code: endReasons.suspended.code, value: said },
  ]);
}

test("an attempt gets every record that it has not read, also when it repeats a request", async () => {
  await send("a/b %", { value: { n: 1 } });
  const request = { after: 0, request: 1, add: [value("reserve")] };
  const records = [{ type: "event", name: "a/b %", value: '{"n":1}' }, value("reserve")];
  for (let i = 0; i < 2; i++) expect((await exchange(request)).json["records"]).toEqual(records);
  expect((await exchange({ after: 2 })).json["records"]).toEqual([]);
});

test("a long log keeps its id only under the same leader", async () => {
  const idOfLog = async (after: number) => (await exchange({ after })).json["logId"];
  await add(0, ...Array.from({ length: limits.stepCacheRecordsMin - 1 }, (_, n) => value(`${n}`)));
  expect(await idOfLog(0)).toBeUndefined();
  await add(0, value("long"));
  const first = await idOfLog(0);
  await add(0, value("longer"));
  expect([first, await idOfLog(limits.stepCacheRecordsMin)]).toEqual([expect.any(String), first]);
  const { loop } = world.master;
  await new Promise((resolve) => loop.resign(null, resolve));
  loop.campaign();
  await expect.poll(() => loop.leads).toBe(true);
  const second = await idOfLog(0);
  expect([typeof second, second === first]).toEqual(["string", false]);
});

test("only two views of steps are built at a time, because each may take much memory", async () => {
  await add(0, value("reserve"));
  const read = world.archive.steps.bind(world.archive);
  const released = Promise.withResolvers<void>();
  const reads = vi
    .spyOn(world.archive, "steps")
    .mockImplementation((...what) => released.promise.then(() => read(...what)));
  const views = Promise.all([1, 2, 3, 4].map(() => stepsOf(id)));
  await expect.poll(() => reads.mock.calls.length).toBeGreaterThanOrEqual(2);
  await world.get(named);
  expect(reads).toHaveBeenCalledTimes(2);
  released.resolve();
  expect((await views).map(({ length }) => length)).toEqual([1, 1, 1, 1]);
});

test("events that have been read do not count toward the limit", async () => {
  await Promise.all(Array.from({ length: limits.jobEventsMax }, (_, i) => send(`e${i}`)));
  expect(await send("next")).toBe("too_large");
  await add(0, { ...waitForPay, name: "e0", call: { code: "c", after: 0 } });
  expect([await send("next"), await send("last")]).toEqual(["accepted", "too_large"]);
});

test("an attempt can ask for the feature level", async () => {
  const level = world.master.loop.peek(({ featureLevel }) => featureLevel);
  expect((await exchange({ after: Number.MAX_SAFE_INTEGER })).json["featureLevel"]).toBe(level);
});

test("a poll returns when the event comes", async () => {
  await add(0, waitForPay);
  const poll = world.post("/v1/attempt/steps?wait=30000", { after: 1 }, pass);
  await expect.poll(() => world.master.hub.size).toBe(1);
  await send("paid");
  expect((await poll).json["records"]).toEqual([{ type: "event", name: "paid", value: "true" }]);
  expect(world.master.hub.size).toBe(0);
});

test("views, why and metrics show a suspension as a wait, and nothing calls it a failure", async () => {
  await add(0, value("reserve"), waitForPay);
  await suspend(2);
  const waits = [{ name: "paid", kind: "event" }];
  expect(await viewOf(world, id)).toMatchObject({
    state: "waiting",
    counts: { backoff: 1 },
    suspended: { tasks: 1, waits },
  });
  const task = `/v1/jobs/${id}/tasks/0`;
  expect((await world.get(task)).json).toMatchObject({
    state: "backoff",
    attempt: 1,
    suspended: waits,
  });
  expect((await world.get(`${task}/why`)).json["verdict"]).toMatch(
    /^It is waiting for the event "paid" until \d{4}-.*Z\. To send it: skein job send \w{8} paid$/,
  );
  expect((await world.get("/v1/status")).json["tasks"]).toMatchObject({ backoff: 1, waiting: 0 });
  expect((await world.get("/v1/jobs:counts")).json["states"]).toMatchObject({
    waiting: 1,
    running: 0,
  });
  const { text } = await world.get("/metrics");
  expect(text).toMatch(/^skein_tasks_suspended(\{.*\})? 1$/m);
  expect(text).not.toMatch(/^skein_task\w+\{.*="suspended"/m);
  expect((await world.get("/v1/events?filter=kind:attempt.failed")).json["items"]).toEqual([]);
  expect((await world.get(`/v1/jobs/${id}/errors`)).text).not.toContain("it waited");
  const change = (body: object) => world.call("PATCH", named, { body: JSON.stringify(body) });
  expect([(await change({ at: "now" })).status, (await change({ priority: 3 })).status]).toEqual([
    409, 200,
  ]);
  expect(await stepsOf(id)).toMatchObject([
    { name: "reserve", kind: "step", state: "done", value: 1 },
    { name: "paid", kind: "event", state: "waiting" },
  ]);
  await world.post(`${named}/cancel`, {});
  expect((await stepsOf(id))[1]?.state).toBe("abandoned");
});

test("a task that is cancelled while suspended has its attempt once, and its steps say when it ended", async () => {
  await add(0, waitForPay);
  await suspend(1);
  await world.post(`${named}/cancel`, {});
  const read = async (path: string) => (await world.get(`/v1/jobs/${id}/${path}`)).json;
  const once = [{ attempt: 1, worker: "w1" }];
  expect(await read("tasks/0")).toMatchObject({ state: "cancelled", attempts: once });
  expect((await read("tasks/0/why"))["attempts"]).toMatchObject(once);
  expect((await read("attempts"))["items"]).toMatchObject(once);
  expect((await read("steps"))["ended"]).toBe((await viewOf(world, id)).ended);
});

test("a repeated event is never called late, even when its job has ended or is retired", async () => {
  expect([await send("paid"), await send("paid", {}, `/v1/jobs/${id}`)]).toEqual([
    "accepted",
    "duplicate",
  ]);
  await succeed(world, id);
  expect([await send("paid"), await send("other")]).toEqual(["duplicate", "late"]);
  world.retire(id);
  expect([await send("paid"), await send("other")]).toEqual(["duplicate", "late"]);
  expect(await send("paid", {}, "/v1/tasks/order/jobs/8")).toBe("not_found");
});

test("a repeated event is not called late by an archive that has skipped it", async () => {
  const { archive } = world.master;
  archive.skipTo(archive.added + 1);
  expect(await send("paid")).toBe("accepted");
  await add(1, value("confirm"));
  await succeed(world, id);
  expect(await send("paid")).toBe("archive_gone");
});

test("an event in a gap is not called late if it was the last record, but one for a later job is", async () => {
  const { archive } = world.master;
  archive.skipTo(archive.added + 1);
  expect(await send("paid")).toBe("accepted");
  await succeed(world, id);
  expect(await send("paid")).toBe("archive_gone");
  world.clock.skipWall(1_000);
  // A new id is accepted only once the gap is beyond repair.
  const gaps = { missing: archive.lacks, repair: "impossible" } as const;
  vi.spyOn(world.master.repair, "gaps", "get").mockReturnValue(gaps);
  await world.post("/v1/enqueue", { jobs: [{ task: "order", id: "8" }] });
  const later = "/v1/tasks/order/jobs/8";
  await succeed(world, String((await world.get(later)).json["id"]));
  archive.skipTo(archive.added + 1);
  expect(await send("paid", {}, later)).toBe("late");
});

test("an event and a marked result keep the digits of a long number", async () => {
  const digits = "12345678901234567891";
  await world.call("POST", `${named}/events/paid`, { body: `{"value": {"n": ${digits}}}` });
  expect((await exchange({ after: 0 })).json["records"]).toMatchObject([
    { value: `{"n":${digits}}` },
  ]);
  expect(JSON.stringify(await stepsOf(id))).toContain(digits);
  const body = `{"state": "succeeded", "result": [${digits}]}`;
  await world.call("POST", `/v1/jobs/${id}/tasks/0/mark`, { body });
  expect((await world.get(`${named}/result`)).text).toContain(digits);
});

test("an event that is null, too large, badly named or looks like a tag is refused", async () => {
  const sized = (bytes: number) => ({ value: "x".repeat(bytes - 2) });
  expect(await send("a", { value: null })).toBe("invalid");
  expect(await send("a", { value: { $skein: "Set", of: [] } })).toBe("invalid");
  expect(await send("a", sized(limits.jobEventBytesMax + 1))).toBe("too_large");
  expect(await send("x".repeat(256))).toMatch(/invalid|bad_request/);
  expect(await send("a", sized(limits.jobEventBytesMax))).toBe("accepted");
});

test("an archive with fewer records than the state counts gives an attempt none", async () => {
  await add(0, value("a"));
  world.master.loop.peek(({ jobs }) => {
    for (const { steps } of jobs.values()) if (steps && "count" in steps) steps.count++;
  });
  expect((await exchange({ after: 0 })).json["code"]).toBe("archive_gone");
});

test.each([
  [{}, ["a", "paid"]],
  [{ fromStart: true }, ["paid"]],
])("a retry with %o begins with %j", async (body, names) => {
  await add(0, value("a"));
  await send("paid");
  await fail(world, id);
  const next = String((await world.post(`${named}/retry`, body)).json["id"]);
  const { json } = await exchange({ after: 0 }, await running(world, next));
  expect(json["records"]).toMatchObject(names.map((name) => ({ name })));
  expect(await send("paid")).toBe("duplicate");
});

test("a retry stores the values that would make its entry too large", async () => {
  for (const name of "abc") await send(name, { value: name.repeat(40_000) });
  const asks = Array.from({ length: 12 }, (_, i) => value(`${i}`, `"${"x".repeat(16_000)}"`));
  await add(3, ...asks);
  await fail(world, id);
  const steps = await stepsOf(String((await world.post(`${named}/retry`, {})).json["id"]));
  expect(steps.map(({ stored }) => stored?.size)).toEqual([
    40_002,
    40_002,
    ...Array<undefined>(13),
  ]);
  expect((await world.get(`/v1/payloads/${steps[0]?.stored?.hash}`)).text).toBe(
    `"${"a".repeat(40_000)}"`,
  );
});

test("deleting a job removes its steps from the archive", async () => {
  await add(0, value("a"), waitForPay);
  await suspend(2);
  const { number } = await viewOf(world, id);
  await world.call("DELETE", `/v1/jobs/${id}`);
  await expect.poll(() => world.master.archive.steps(number, 0, 0)).toEqual([]);
});

test("a nearly full journal still takes records, and says when no further step should begin", async () => {
  world.usage.share = 0.85;
  const waiting = await add(0, value("charge"), waitForPay);
  expect([waiting.status, waiting.json["blocked"]]).toEqual([200, undefined]);
  world.usage.share = 0.95;
  expect((await add(2, value("ship"))).json).toMatchObject({
    records: [value("ship")],
    blocked: expect.stringContaining("95 % full"),
  });
});

const timed = (ask: StepAsk, afterMs: number, runMs: number): StepAsk => ({
  ...ask,
  call: { code: "c", after: 0, timing: { attempt: 1, afterMs, runMs } },
});

test("a record that has waited out an outage keeps its step's duration and place", async () => {
  await add(0, timed(value("a"), 0, 0));
  world.clock.skipWall(60_000);
  const cause = { name: "C", message: "why" };
  const error = { name: "E", message: "no", hint: "Ask.", stack: "at x", cause };
  const thrown = { name: "b", value: JSON.stringify(error) };
  await add(1, timed({ type: "exhausted", ...thrown }, 10, 20), { type: "error", ...thrown });
  const [a, b, ...others] = (await stepsOf(id)).flatMap(({ tries = [] }) => tries);
  expect(others).toEqual([]);
  expect(b).toMatchObject({ attempt: 1, version: expect.any(String), runMs: 20, error });
  expect(Date.parse(b?.started ?? "") - Date.parse(a?.started ?? "")).toBe(10);
});

test("the run time of a suspended attempt places its steps if all of its records were late", async () => {
  world.clock.skipWall(60_000);
  await add(0, timed(value("a"), 0, 20), waitForPay);
  const said = Buffer.from(JSON.stringify({ seen: 2, name: "suspended", message: "it waited" }));
  await world.report(w1, id, [{ code: endReasons.suspended.code, value: said, micros: 60e6 }]);
  const { started = "", recorded = "" } = (await stepsOf(id))[0]?.tries?.[0] ?? {};
  expect(Date.parse(recorded) - Date.parse(started)).toBeGreaterThan(30_000);
});

test("a retry marks the steps that it has inherited, and puts them in none of its attempts", async () => {
  await add(0, timed(value("a"), 5, 20), value("old"));
  await fail(world, id);
  const next = String((await world.post(`${named}/retry`, {})).json["id"]);
  const own = { after: 2, request: 1, add: [timed(value("b"), 0, 1)] };
  await exchange(own, await running(world, next));
  const recorded = expect.any(String);
  expect((await stepsOf(next)).map(({ inherited, tries }) => [inherited, tries])).toEqual([
    [true, [{ runMs: 20, recorded }]],
    [true, [{ recorded }]],
    [undefined, [expect.objectContaining({ attempt: 1, runMs: 1 })]],
  ]);
});

test("an interrupted step is shown without its value, and does not count as a failure", async () => {
  const call = { code: "v1", after: 0, unusable: "its worker was drained" };
  await add(0, { type: "began", name: "answer", value: '"half"', call });
  const error = { name: "Interrupted", message: expect.stringContaining("drained") };
  const [interrupted] = await stepsOf(id);
  expect(interrupted).toMatchObject({ state: "failed", error });
  expect([interrupted?.value, interrupted?.failures]).toEqual([undefined, undefined]);
  await add(1, value("answer", '"all"'));
  expect(await stepsOf(id)).toMatchObject([
    { state: "done", value: "all", tries: [{ error }, {}] },
  ]);
});

// Bulk retries, retries after an undo, and cleanups, through the API. The tests play the attempts of the worker w1.

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { setImmediate } from "node:timers/promises";
import { manifestOf } from "../../../../core/apps/apps.fixture.ts";
import { limits } from "../../../../protocol/limits.ts";
import { endReasons, stepsLabel } from "../../../../protocol/model.ts";
import { stepLabel } from "../../../../protocol/model/steps.ts";
import { bulkSchema } from "../../../../protocol/routes/bulk-view.ts";
import { ApiWorld } from "../../api-world.fixture.ts";
import { packAll, stateOf } from "../backlog.fixture.ts";
import { fail, jobsThat, running, succeed, viewOf, w1 } from "../flow-world.fixture.ts";
import { firstPauseMs } from "../../../retries/stopping.ts";

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
  const manifest = manifestOf(["mail", { name: "order", undo: true }]);
  const labels = { [stepsLabel.name]: stepsLabel.value };
  await world.register("w1", { cpu: 64_000, memory: 1e9 }, manifest, labels);
});
afterEach(() => world[Symbol.asyncDispose]());

async function enqueue(task: string, options = {}): Promise<string> {
  const { json } = await world.post("/v1/enqueue", { jobs: [{ task, ...options }] });
  return (json["items"] as [{ jobId: string }])[0].jobId;
}

async function failed(task: string, options = {}): Promise<string> {
  const id = await enqueue(task, options);
  await fail(world, id);
  return id;
}

async function invoked(parent: string, task: string): Promise<string> {
  const spec = { task, code: { kind: "app" }, labels: { [stepLabel]: "ship" } };
  const pass = await running(world, parent);
  return String((await world.post("/v1/jobs", { spec, inputs: [1] }, pass)).json["id"]);
}

/** Also checks that a dry run predicts what becomes of each job. */
async function bulk(verb: "retry" | "delete", body = {}) {
  const plan = await send(verb, { ...body, dryRun: true });
  const view = await send(verb, body);
  expect(view.items).toMatchObject(plan.items);
  return view;
}

async function send(verb: "retry" | "delete", body: object) {
  const { json } = await world.post(`/v1/jobs:${verb}`, { filter: "state:failed", ...body });
  return bulkSchema.parse(json);
}

const why = async (id: string) => (await world.get(`/v1/jobs/${id}/tasks/0/why`)).json;
const undoOf = async (id: string) => String((await jobsThat(world, `undoOf:${id}`))[0]);
const originOf = (id = "") =>
  world.master.loop.peek(({ jobs, jobNumbers }) => jobs.get(jobNumbers.get(id) ?? 0)?.spec.origin);

test("a bulk cancel spares the packed child of an undo", async () => {
  const undo = await undoOf(await failed("order"));
  await running(world, undo);
  await world.call("PATCH", "/v1/queues/default", { body: '{"paused":true}' });
  await invoked(undo, "mail");
  const other = await enqueue("mail");
  packAll(stateOf(world));
  expect(stateOf(world).jobs.packedCount).toBe(2);
  const { json } = await world.post("/v1/jobs:cancel", { filter: "task:mail" });
  expect(json["items"]).toEqual([{ id: other, ok: true }]);
});

test("concurrent bulk retries count each job once between them", async () => {
  for (let i = 0; i < 3; i++) await failed("mail");
  const [first, second] = await Promise.all([send("retry", {}), send("retry", {})]);
  expect(first.done + second.done).toBe(3);
  expect([...first.items, ...second.items]).toHaveLength(3);
});

test("retries are created oldest first across pages, even if the oldest is the slowest to plan", async () => {
  const ids: string[] = [];
  for (let i = 0; i < 5; i++) ids.push(await failed("mail"));
  const plan = await bulk("retry", { dryRun: true, limit: 1 });
  await failed("mail");
  vi.spyOn(world.archive, "steppedTasks").mockImplementation(async (job) => {
    for (let i = job; i < 5; i++) await setImmediate();
    return [];
  });
  for (let { upTo, after } = plan; upTo;)
    ({ next: upTo, after } = await bulk("retry", { upTo, after, limit: 3 }));
  const retries = (await jobsThat(world, "state:unfinished")).map((id) =>
    viewOf(world, String(id)),
  );
  expect((await Promise.all(retries)).map(({ retryOf }) => retryOf).toReversed()).toEqual(ids);
});

test.each([{ id: "7", reuseId: true }, { unique: "7" }, { unique: "7", uniqueScope: "task" }])(
  "of the jobs with %j, a bulk retry takes only the last, and only a forced retry takes another",
  async (options) => {
    const [first, last] = [await failed("mail", options), await failed("mail", options)];
    world.retire(first);
    const { items } = await bulk("retry");
    const message = expect.stringContaining(`superseded by job ${last}`);
    expect(items).toMatchObject([
      { id: first, code: "conflict", message },
      { id: last, ok: true },
    ]);
    await succeed(world, items[1]?.job ?? "");
    expect((await bulk("delete", { filter: "state:succeeded" })).done).toBe(1);
    expect(await bulk("retry")).toMatchObject({ matched: 1, done: 0 });
    expect((await retry(first)).json).toMatchObject({ needsForce: true });
    const forced = await retry(first, { force: true });
    const warnings = [expect.stringContaining("was superseded by job")];
    expect(forced).toMatchObject({ status: 201, json: { warnings } });
  },
);

test("a bulk retry keeps the keys of a failed undo, and skips it once a successor has started", async () => {
  const undo = await undoOf(await failed("order", { unique: "7" }));
  await fail(world, undo);
  const again = (await send("retry", { fromStart: true })).items[1]?.job ?? "";
  expect(originOf(again)).toEqual({ seed: originOf(undo)?.seed });
  const successor = await enqueue("order", { unique: "7" });
  await fail(world, again);
  await running(world, successor);
  const named = expect.stringContaining(successor);
  expect((await bulk("retry")).items[1]).toMatchObject({ id: again, message: named });
  expect((await retry(again)).json).toMatchObject({ needsForce: true, detail: named });
  expect((await retry(again, { force: true })).json["warnings"]).toEqual([named]);
});

test("an undo and its child keep their keys when they are retried from the start", async () => {
  const undo = await undoOf(await failed("order"));
  const child = await invoked(undo, "mail");
  for (const id of [child, undo]) await fail(world, id);
  for (const id of [child, undo]) {
    const { json } = await world.post(`/v1/jobs/${id}/retry`, { fromStart: true });
    expect(originOf(String(json["id"]))).toEqual({ seed: originOf(id)?.seed });
    expect(json["warnings"]).toEqual([expect.stringContaining("the same keys")]);
    await fail(world, String(json["id"]));
  }
});

test("the retry of an undone job says that it lacks the events, and accepts new ones", async () => {
  const id = await enqueue("order");
  await world.post(`/v1/jobs/${id}/events/paid`, {});
  await fail(world, id);
  await succeed(world, await undoOf(id));
  const { json } = await world.post(`/v1/jobs/${id}/retry`, { fromStart: true });
  expect(json["warnings"]).toEqual([expect.stringContaining("needs new ones: paid")]);
  const sent = await world.post(`/v1/jobs/${String(json["id"])}/events/paid`, {});
  expect(sent.json).toEqual({ outcome: "accepted" });
});

test("the child of an undone job is not retried, and no cleanup takes either while the undo is owed", async () => {
  const id = await enqueue("order", { labels: { customer: "7" } });
  const child = await invoked(id, "mail");
  for (const one of [child, id]) await fail(world, one);
  await fail(world, await undoOf(id));
  expect((await world.post(`/v1/jobs/${child}/retry`, {})).text).toContain("whose undo reverses");
  expect(await bulk("delete")).toMatchObject({ matched: 3, done: 0 });
  for (const filter of ["label.customer=7", "queue:default", "task:order"])
    expect((await bulk("delete", { filter })).done).toBe(0);
  await world.call("DELETE", `/v1/jobs/${id}`);
  expect(await jobsThat(world, "")).toEqual([]);
});

test("a filter deletes a finished job with a running child only if it matches both", async () => {
  const id = await enqueue("order");
  await invoked(id, "mail");
  await succeed(world, id);
  expect(await bulk("delete", { filter: "task:order" })).toMatchObject({ matched: 1, done: 0 });
  expect(await bulk("delete", { filter: "queue:default" })).toMatchObject({ matched: 2, done: 2 });
});

test("a filter deletes a running job only when the undo of its child has succeeded", async () => {
  const child = await invoked(await enqueue("mail"), "order");
  await fail(world, child);
  expect(await bulk("delete", { filter: "task:mail" })).toMatchObject({ matched: 1, done: 0 });
  await succeed(world, await undoOf(child));
  expect(await bulk("delete", { filter: "task:mail" })).toMatchObject({ matched: 1, done: 1 });
});

test("a cleanup does not take a running retry with its original", async () => {
  await failed("mail");
  await bulk("retry");
  expect(await bulk("delete")).toMatchObject({ done: 0, items: [{ code: "conflict" }] });
});

test.each([
  [{ key: "k", hold: true }, '"created":true'],
  [{ key: "k", hold: true, limit: 2 }, "its jobs run one at a time"],
  [{ key: "k", hold: "yes" }, "must be true or false"],
])("an enqueue with the concurrency %j gets %s", async (concurrency, said) => {
  const { text } = await world.post("/v1/enqueue", { jobs: [{ task: "mail", concurrency }] });
  expect(text).toContain(said);
});

test("the retry of a failed undo is advised only until a successor has started, which is then named", async () => {
  const id = await failed("order", { id: "7" });
  const undo = await undoOf(id);
  await fail(world, undo);
  const command = `skein job retry ${undo.slice(0, 8)}`;
  expect(await why(id)).toMatchObject({ change: [{ command }], retry: "none" });
  expect(await why(undo)).not.toHaveProperty("retry");
  const successor = await enqueue("order", { id: "7", reuseId: true });
  await succeed(world, successor);
  world.retire(successor);
  for (const one of [id, undo]) {
    expect(await why(one)).toMatchObject({ change: [], retry: "none" });
    expect(JSON.stringify(await why(one))).toContain(successor);
    expect((await viewOf(world, one)).retryWarning).toContain(successor);
  }
  const { text } = await world.post(`/v1/jobs/${id}/retry`, {});
  expect(text).toContain(successor);
  expect(text).not.toContain(command);
});

test("why advises a retry from the start for an undone job, none for its child, and names an existing retry", async () => {
  const id = await enqueue("order");
  const child = await invoked(id, "mail");
  for (const one of [child, id]) await fail(world, one);
  await succeed(world, await undoOf(id));
  expect(await why(id)).toMatchObject({ retry: "fromStart" });
  expect(await why(child)).toMatchObject({ retry: "none" });
  expect((await bulk("retry")).done).toBe(0);
  const { items } = await bulk("retry", { fromStart: true });
  expect(await why(id)).toMatchObject({ retry: "none" });
  expect(JSON.stringify(await why(id))).toContain(`retried by job ${items[0]?.job}`);
});

const retry = (id: string, body = {}) => world.post(`/v1/jobs/${id}/retry`, body);
const retried = async (id: string, body = {}) => String((await retry(id, body)).json["id"]);
const refusalNaming = (id: string) => ({ status: 409, text: expect.stringContaining(id) });

/** Asks for a retry from the start, and acts once that request is waiting. */
async function retryDuring(id: string, act: () => Promise<void>) {
  const response = retry(id, { fromStart: true });
  await world.clock.timerSet(firstPauseMs);
  await act();
  await world.pass(firstPauseMs);
  return response;
}

test.each(["order", "mail"])(
  "a failed %s is retried only when the undo of its grandchild has succeeded",
  async (task) => {
    const id = await enqueue(task);
    const child = await invoked(id, "mail");
    const leaf = await invoked(child, "order");
    for (const one of [leaf, child, id]) await fail(world, one);
    const undo = await undoOf(leaf);
    await fail(world, undo);
    if (task === "order") await succeed(world, await undoOf(id));
    expect(await retry(id, { fromStart: true })).toMatchObject(refusalNaming(undo));
    expect(await why(id)).toMatchObject({ retry: "none" });
    expect((await viewOf(world, id)).retryWarning).toContain(undo);
    const { items } = await send("retry", { fromStart: true });
    expect(items.filter(({ ok }) => ok)).toMatchObject([{ id: undo }]);
    const again = await undoOf(leaf);
    expect((await retryDuring(id, () => succeed(world, again))).status).toBe(201);
  },
);

test("a job that has succeeded runs again once the failed undo of its child is abandoned", async () => {
  const id = await enqueue("mail");
  const child = await invoked(id, "order");
  await fail(world, child);
  await succeed(world, id);
  await fail(world, await undoOf(child));
  const command = `skein job delete ${child.slice(0, 8)}`;
  expect(await retry(id, { again: true })).toMatchObject(refusalNaming(command));
  await world.call("DELETE", `/v1/jobs/${child}`);
  expect((await retry(id, { again: true, force: true })).status).toBe(201);
});

test("an undo is retried only when the undo of its child has succeeded", async () => {
  const undo = await undoOf(await failed("order"));
  const child = await invoked(undo, "order");
  for (const one of [child, undo]) await fail(world, one);
  const inner = await undoOf(child);
  expect(await retryDuring(undo, () => fail(world, inner))).toMatchObject(refusalNaming(inner));
  await succeed(world, await retried(inner));
  expect((await retry(undo, { fromStart: true })).status).toBe(201);
});

test("the undo of a grandchild's manual retry also prevents the retry of a retry", async () => {
  const first = await enqueue("mail");
  const child = await invoked(first, "mail");
  const leaf = await invoked(child, "order");
  for (const one of [leaf, child, first]) await fail(world, one);
  await succeed(world, await undoOf(leaf));
  const second = await retried(first);
  await fail(world, second);
  const manual = await retried(leaf, { fromStart: true });
  await fail(world, manual);
  const undo = await undoOf(manual);
  await fail(world, undo);
  expect(await retry(second, { fromStart: true })).toMatchObject(refusalNaming(undo));
  expect(await why(second)).toMatchObject({ retry: "none" });
  const retryWarning = expect.stringContaining(undo);
  expect(await viewOf(world, second)).toMatchObject({ retryWarning, retryRefused: true });
  await succeed(world, await retried(undo, { force: true }));
  expect((await retry(second, { fromStart: true })).status).toBe(201);
});

test("the retry of a parent that was just cancelled waits for the undo of its child", async () => {
  const id = await enqueue("mail");
  const child = await invoked(id, "order");
  await running(world, child);
  await world.post(`/v1/jobs/${id}/cancel`, {});
  const response = await retryDuring(id, async () => {
    await world.report(w1, child, [{ task: 0, attempt: 1, code: endReasons.cancelled.code }]);
    await succeed(world, await undoOf(child));
  });
  expect(response.status).toBe(201);
});

test("newer jobs do not overtake one that its sender will retry again, even in another group", async () => {
  const ids = [await failed("mail", { queue: "small" })];
  for (let i = 0; i < 64; i++) ids.push(await failed("mail"));
  const body = JSON.stringify({ queuedMax: 1, paused: true });
  await world.call("PATCH", "/v1/queues/small", { body });
  const waiting = await enqueue("mail", { queue: "small" });
  const page = { filter: "task:mail state:failed", limit: 200, after: 0 };
  expect((await world.post("/v1/jobs:retry", page)).json).toMatchObject({ code: "queue_full" });
  expect(await jobsThat(world, "task:mail state:unfinished")).toEqual([waiting]);
  await world.post(`/v1/jobs/${waiting}/cancel`, {});
  expect((await send("retry", page)).items).toMatchObject(ids.map((id) => ({ id, ok: true })));
});

test("a retry behind a slow undo names it, and a task is not told to keep asking", async () => {
  const id = await enqueue("mail", { id: "7" });
  const child = await invoked(id, "order");
  for (const one of [child, id]) await fail(world, one);
  const ofUndo = await running(world, await undoOf(child));
  const refusalOf = async (
    asked = {},
    path = `/v1/jobs/${id}/retry`,
    ms: number = limits.retryWaitMs,
  ) => {
    const response = world.post(path, { fromStart: true }, asked);
    await world.clock.timerSet(firstPauseMs);
    world.clock.jump(ms);
    return (await response).json;
  };
  const detail = expect.stringContaining(`the undo of the related job ${child}`);
  expect(await refusalOf(ofUndo)).toMatchObject({ code: "conflict", detail });
  expect(await refusalOf()).toMatchObject({ code: "stalled", detail });
  const named = "/v1/tasks/mail/jobs/7/retry";
  expect(await refusalOf({}, `${named}?waiter=${child}`)).toMatchObject({
    code: "conflict",
    detail,
  });
  expect(await refusalOf({}, named, 2_000)).toMatchObject({ code: "stalled", detail });
});

test("a bulk retry does not repeat a command that its retry has completed, even from the start", async () => {
  const id = await world.submit([1], {}, { retry: { attempts: 1, backoffMs: 1, backoffMaxMs: 1 } });
  await fail(world, id);
  const done = await retried(id);
  await succeed(world, done);
  for (const fromStart of [false, true])
    expect((await bulk("retry", { fromStart })).items).toEqual([]);
  expect((await viewOf(world, id)).retryWarning).toContain(`retried by job ${done}`);
  expect((await retry(id)).json["id"]).toBe(done);
});

test("a bulk retry skips the failed child of a parent that has started over and succeeded", async () => {
  const id = await enqueue("mail");
  const child = await invoked(id, "mail");
  for (const one of [child, id]) await fail(world, one);
  await succeed(world, await retried(id, { fromStart: true }));
  for (const filter of ["state:failed", "child:true"])
    expect((await bulk("retry", { filter })).items).toEqual([]);
});

async function submitted(parent: string, task: string): Promise<string> {
  const body = { spec: { task, code: { kind: "app" } }, inputs: [1] };
  return String((await world.post("/v1/jobs", body, await running(world, parent))).json["id"]);
}

test("a bulk retry refuses a parent that may submit a successful child again", async () => {
  const id = await enqueue("mail");
  const child = await submitted(id, "mail");
  await succeed(world, child);
  // Like a worker before 0.10.0, this one has not said whether the submit was in the step.
  const add = [{ type: "value", name: "log", value: "1" }];
  const body = { after: 0, request: 1, add, version: 2 };
  await world.post("/v1/attempt/steps", body, await running(world, id));
  await fail(world, id);
  const said = expect.stringContaining(`cannot reuse its child ${child}`);
  expect((await bulk("retry")).items).toMatchObject([{ id, code: "conflict", message: said }]);
  expect((await retry(id)).json).toMatchObject({ needsForce: true, detail: said });
});

test("the manual retry of a submitted child still belongs to its parent", async () => {
  const id = await enqueue("mail");
  const child = await submitted(id, "order");
  for (const one of [child, id]) await fail(world, one);
  await succeed(world, await undoOf(child));
  const again = await retried(child, { fromStart: true });
  await fail(world, again);
  const undo = await undoOf(again);
  await fail(world, undo);
  expect(await retry(id, { fromStart: true })).toMatchObject(refusalNaming(undo));
});

test.each([{}, { fromStart: true }])(
  "while its parent is retried with %j, a submitted child's retry is refused",
  async (how) => {
    const id = await enqueue("mail");
    const child = await submitted(id, "mail");
    for (const one of [child, id]) await fail(world, one);
    await retried(id, how);
    const detail = expect.stringContaining("has not finished");
    expect((await retry(child)).json).toMatchObject({ code: "conflict", detail });
  },
);

test("the running retry of a child does not hold back a parent that has finished the child's step", async () => {
  const id = await enqueue("mail");
  const pass = await running(world, id);
  const body = { spec: { task: "mail", code: { kind: "app" } }, inputs: [1] };
  const child = String((await world.post("/v1/jobs?step=send", body, pass)).json["id"]);
  await fail(world, child);
  const add = [{ type: "value", name: "send", value: "1" }];
  await world.post("/v1/attempt/steps", { after: 0, request: 1, add, version: 2 }, pass);
  await fail(world, id);
  await retried(child);
  expect((await retry(id)).status).toBe(201);
});

test("the retry of a named job without relatives searches no list of jobs", async () => {
  const id = await failed("mail");
  const search = vi.spyOn(world.archive, "jobHeads");
  await retried(id);
  expect(search).not.toHaveBeenCalled();
});

test("a job that a bulk retry refuses has the same hint as in a retry of its own", async () => {
  const id = await world.submit([1], { open: true });
  await world.post(`/v1/jobs/${id}/cancel`);
  const { hint } = (await world.post(`/v1/jobs/${id}/retry`)).json;
  const { json } = await world.post("/v1/jobs:retry", { ids: [id] });
  expect(json["items"]).toMatchObject([{ id, ok: false, hint }]);
});

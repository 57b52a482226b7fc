// Bulk retries, retries after an undo, and cleanups, through the API. The tests play the attempts of the worker w1.

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { setImmediate } from "node:timers/promises";
import { manifestOf } from "../../../../core/apps/apps.fixture.ts";
import { stepLabel } from "../../../../protocol/model/steps.ts";
import { bulkSchema } from "../../../../protocol/routes/bulk-view.ts";
import { ApiWorld } from "../../api-world.fixture.ts";
import { fail, jobsThat, running, succeed, viewOf } from "../flow-world.fixture.ts";

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
  const manifest = manifestOf(["mail", { name: "order", undo: true }]);
  await world.register("w1", { cpu: 64_000, memory: 1e9 }, manifest);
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

async function bulk(verb: "retry" | "delete", body = {}) {
  const { json } = await world.post(`/v1/jobs:${verb}`, { filter: "state:failed", ...body });
  return bulkSchema.parse(json);
}

const undoOf = async (id: string) => String((await jobsThat(world, `undoOf:${id}`))[0]);
const originOf = (id = "") =>
  world.master.loop.peek(({ jobs, jobNumbers }) => jobs.get(jobNumbers.get(id) ?? 0)?.spec.origin);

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
  "of the jobs with %j, a bulk retry takes only the last, and a retry by id takes any",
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
    expect((await world.post(`/v1/jobs/${first}/retry`, { unlessSuperseded: true })).status).toBe(
      409,
    );
    expect((await world.post(`/v1/jobs/${first}/retry`, {})).status).toBe(201);
  },
);

test("a bulk retry keeps the keys of a failed undo, and skips it once a successor has started", async () => {
  const undo = await undoOf(await failed("order", { unique: "7" }));
  await fail(world, undo);
  const again = (await bulk("retry", { fromStart: true })).items[1]?.job ?? "";
  expect(originOf(again)).toEqual({ seed: originOf(undo)?.seed });
  const successor = await enqueue("order", { unique: "7" });
  await fail(world, again);
  await running(world, successor);
  const named = expect.stringContaining(successor);
  expect((await bulk("retry")).items[1]).toMatchObject({ id: again, message: named });
  expect((await world.post(`/v1/jobs/${again}/retry`, {})).json["warnings"]).toEqual([named]);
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
  const spec = { task: "mail", code: { kind: "app" }, labels: { [stepLabel]: "ship" } };
  const { json } = await world.post("/v1/jobs", { spec, inputs: [1] }, await running(world, id));
  const child = String(json["id"]);
  for (const one of [child, id]) await fail(world, one);
  await fail(world, await undoOf(id));
  expect((await world.post(`/v1/jobs/${child}/retry`, {})).text).toContain("whose undo reverses");
  expect(await bulk("delete")).toMatchObject({ matched: 3, done: 0 });
  await bulk("delete", { filter: "label.customer=7" });
  expect(await jobsThat(world, "")).toEqual([]);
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

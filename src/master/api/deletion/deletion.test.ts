// Deleting and keeping through the API.

import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { MemoryStore } from "../../../journal/memory.ts";
import { endReasons } from "../../../protocol/model.ts";
import { expireByQueue } from "../../storage/disk/queue-retention.ts";
import { ApiWorld, commandSpec, settled } from "../api-world.fixture.ts";
import { IdLocks } from "../http/id-locks.ts";
import { findArchived } from "../named/find.ts";
import {
  fail,
  jobsThat,
  listed,
  running,
  succeed,
  viewOf,
  w1,
} from "../jobs/flow-world.fixture.ts";
import { OutcomeFeed } from "../jobs/outcome-feed.ts";
import { holder, replicaOf, said, submitAs, type Holder } from "../tokens/holders.fixture.ts";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";

const hour = 3_600_000;
const once = { retry: { attempts: 1 } };
const nowhere = { needs: { amounts: { gpu: 1_000 } } };

let store: MemoryStore;
let world: ApiWorld;
beforeEach(async () => {
  store = new MemoryStore();
  world = await ApiWorld.open({}, "m1", store);
  await world.register("w1", { cpu: 8_000, memory: 8_000_000 });
});
afterEach(() => world[Symbol.asyncDispose]());

const remove = (job: string, who?: Holder) => world.call("DELETE", `/v1/jobs/${job}`, who);
const left = () => jobsThat(world, "");
const stopped = (job: string) => world.report(w1, job, [{ code: endReasons.cancelled.code }]);

test("a job goes with its retries from every route and from a standby, and a repeat changes nothing", async () => {
  const id = await world.submit(["ana@example.com"], {}, once);
  await fail(world, id);
  const retry = String((await world.post(`/v1/jobs/${id}/retry`, {})).json["id"]);
  await succeed(world, retry);
  const other = await world.submit([1]);
  expect((await world.get("/v1/events")).text).toContain("no luck");
  const { number } = await viewOf(world, retry);
  expect(world.master.hub.recent(number)).toHaveLength(1);
  expect((await remove(id.slice(0, 8))).json).toEqual({ id, jobs: 2, pending: 0 });
  for (const path of ["", "/results", "/outcomes", "/logs", "/tasks/0", "/tasks/0/logs"]) {
    expect((await world.get(`/v1/jobs/${id}${path}`)).status, path).toBe(404);
  }
  expect((await world.get("/v1/events")).text).not.toContain("no luck");
  expect([await left(), world.master.hub.recent(number)]).toEqual([[other], []]);
  const { index } = store.head;
  expect([(await remove(id)).json, store.head.index]).toEqual([{ id, jobs: 0, pending: 0 }, index]);
  expect((await remove(id.slice(0, 8))).status).toBe(404);
  await using absent = await ApiWorld.open({}, "m2", store);
  expect(await absent.archive.job("")).toMatchObject([{ id: other }]);
  expect((await absent.call("DELETE", `/v1/jobs/${id}`)).json["code"]).toBe("not_leading");
});

test("deleting a retry keeps the original, which has the other results", async () => {
  const id = await world.submit([1], {}, once);
  await fail(world, id);
  const retry = String((await world.post(`/v1/jobs/${id}/retry`, {})).json["id"]);
  await succeed(world, retry);
  await remove(retry);
  expect(await left()).toEqual([id]);
});

test("a running flow is cancelled, its waiter is told why, and it goes when its attempts have stopped", async () => {
  const id = await world.submit([1]);
  const child = await submitAs(world, await running(world, id));
  const grandchild = await submitAs(world, await running(world, child));
  await succeed(world, grandchild);
  await succeed(world, child);
  expect(said(await remove(child))).toBe(
    `409 Job ${id} has not finished and depends on job ${child}.`,
  );
  const waiting = world.get(`/v1/jobs/${id}?wait=20000`);
  expect((await remove(id)).json).toEqual({ id, jobs: 3, pending: 1 });
  const reason = expect.stringContaining("it was deleted");
  expect((await waiting).json).toMatchObject({ state: "cancelled", reason });
  await stopped(id);
  await expect.poll(left).toEqual([]);
});

test("a refusal cancels nothing", async () => {
  const id = await world.submit([1]);
  await world.submit([1], {}, { after: [{ job: id, mode: "all" }] });
  expect((await remove(id)).status).toBe(409);
  expect((await viewOf(world, id)).ended).toBeNull();
});

test("a reader that is behind gets an error, and not an end without outcomes", async () => {
  const id = await world.submit([1]);
  await succeed(world, id);
  const { number: job } = await viewOf(world, id);
  const options = { master: world.master, job, after: { index: 0, n: 0 }, follow: true };
  const early = new OutcomeFeed({ ...options, onWait() {} });
  expect(await early.next()).toMatchObject({ kind: "blocks" });
  await remove(id);
  for (const feed of [early, new OutcomeFeed({ ...options, onWait() {} })]) {
    await expect(feed.next()).rejects.toMatchObject({ code: "not_found" });
    feed.stop();
  }
});

test("only its owner or an operator deletes a job, nobody a version of a service, and the audit stays", async () => {
  const ana = await holder(world, "submitter", "ana");
  const id = await submitAs(world, ana);
  await succeed(world, id);
  for (const role of ["submitter", "producer", "viewer"]) {
    expect((await remove(id, await holder(world, role, `a-${role}`))).status).toBe(403);
  }
  expect((await remove(id, ana)).status).toBe(200);
  expect(await listed(world, "/v1/events", `job:${id}`)).toMatchObject([
    { text: `ana deleted job ${id}` },
    { kind: "job.created" },
  ]);
  const version = await replicaOf(world, "ana");
  expect(said(await remove(version.id.slice(0, 16)))).toMatch(/^409 .* a version of service web/);
});

test("a filter deletes a whole chain, spares later jobs, and names what another job needs", async () => {
  const labels = { customer: "7" };
  const submit = (more: object) => world.submit([1], {}, { ...nowhere, ...more });
  const after = (job: string) => ({ after: [{ job, mode: "all" }] });
  let last = await submit({ labels });
  for (let n = 0; n < 5; n++) last = await submit({ labels, ...after(last) });
  const needed = await submit({ labels });
  const needer = await submit(after(needed));
  const ask = (body: object) =>
    world.post("/v1/jobs:delete", { filter: "label.customer=7", ...body });
  const { json: plan } = await ask({ dryRun: true });
  expect(plan).toMatchObject({ matched: 7, done: 0 });
  expect((await ask({ expectedCount: 6 })).json["code"]).toBe("count_differs");
  const later = await submit({ labels });
  const { json } = await ask({ upTo: plan["upTo"], expectedCount: 7 });
  expect(json).toMatchObject({ matched: 7, done: 6 });
  expect(json["items"]).toContainEqual(expect.objectContaining({ id: needed, code: "conflict" }));
  await expect.poll(left).toEqual([later, needer, needed]);
});

test("a deletion of ready jobs spares one that starts just before its removal", async () => {
  const pause = (paused: boolean) =>
    world.call("PATCH", "/v1/queues/mail", { body: JSON.stringify({ paused }) });
  await pause(true);
  const id = await world.submit([1], {}, { queue: "mail" });
  const { loop } = world.master;
  const real = loop.request.bind(loop);
  const removal = new Promise<() => void>((resolve) => {
    vi.spyOn(loop, "request").mockImplementation((request, ...rest) => {
      if (request.kind === "deleteJobs") resolve(() => real(request, ...rest));
      else real(request, ...rest);
    });
  });
  const deleting = world.post("/v1/jobs:delete", { filter: "phase:ready", onlyUnchanged: true });
  const proceed = await removal;
  await pause(false);
  await running(world, id);
  proceed();
  expect((await deleting).json).toMatchObject({ done: 0, items: [] });
  expect(await viewOf(world, id)).toMatchObject({ phase: "running" });
});

test("a queue keeps its jobs for its own time, and failed ones for theirs", async () => {
  const set = (body: object) =>
    world.call("PATCH", "/v1/queues/mail", { body: JSON.stringify(body) });
  for (const keepMs of [hour - 1, 721 * hour]) {
    expect(said(await set({ keepMs }))).toMatch(/^422 .*keepMs must be at/);
  }
  const kept = { keepMs: hour, keepFailedMs: 24 * hour };
  expect((await set(kept)).json).toMatchObject(kept);
  expect((await world.get("/v1/events")).text).toContain(
    "retains jobs for 1h, and failed ones for 1d",
  );
  const mail = { queue: "mail", ...once };
  const sent = await world.submit([1], { key: "a" }, mail);
  const failed = await world.submit([1], {}, mail);
  const waiting = await world.submit([1], {}, { ...mail, ...nowhere });
  const other = await world.submit([1]);
  await fail(world, failed);
  for (const id of [sent, other]) await succeed(world, id);
  const after = (ms: number) => expireByQueue(world.master, world.clock.wall() + ms);
  expect([await after(hour / 2), await after(2 * hour)]).toEqual([0, 1]);
  expect(await left()).toEqual([other, waiting, failed]);
  expect(await after(25 * hour)).toBe(1);
  expect(await left()).toEqual([other, waiting]);
  expect(await world.submit([1], { key: "a" }, mail)).not.toBe(sent);
});

async function enqueue(who: Holder) {
  const jobs = [{ task: "order", id: "7", retry: { attempts: 1 } }];
  const { json } = await world.post("/v1/enqueue", { jobs }, who);
  const [item] = json["items"] as { jobId: string; created: boolean }[];
  return { id: item?.jobId ?? "", created: item?.created };
}

const retried = async (job: string, body = {}) =>
  String((await world.post(`/v1/jobs/${job}/retry`, body)).json["id"]);

test("a producer deletes a named job with its earlier and later runs, and its id is free at once", async () => {
  await world.register("w1", { cpu: 8_000 }, manifestOf(["order"]));
  const web = await holder(world, "producer", "web");
  const { id: first } = await enqueue(web);
  await fail(world, first);
  const second = await retried(first);
  await succeed(world, second);
  const third = await retried(second, { again: true });
  await running(world, third);
  expect((await remove(second, web)).json).toEqual({ id: second, jobs: 3, pending: 1 });
  expect((await world.get("/v1/tasks/order/jobs/7", web)).status).toBe(404);
  const fresh = await enqueue(web);
  await stopped(third);
  await remove(third, web);
  expect([fresh.created, await left()]).toEqual([true, [fresh.id]]);
  expect(await enqueue(web)).toEqual({ id: fresh.id, created: false });
});

test("the failed run of a named job goes with its retry's retention, which frees the id", async () => {
  await world.register("w1", { cpu: 8_000 }, manifestOf(["order"]));
  const body = JSON.stringify({ keepMs: hour, keepFailedMs: 24 * hour });
  await world.call("PATCH", "/v1/queues/default", { body });
  const web = await holder(world, "producer", "web");
  const { id } = await enqueue(web);
  await fail(world, id);
  await succeed(world, await retried(id));
  expect(await expireByQueue(world.master, world.clock.wall() + 2 * hour)).toBe(2);
  expect(await enqueue(web)).toMatchObject({ created: true });
});

const cleanUp = async (filter: string, more = {}) =>
  (await world.post("/v1/jobs:delete", { filter, ...more })).json;

describe.each([
  ["retry", [fail, succeed]],
  ["original", [succeed, fail]],
] as const)("a failed job whose %s has succeeded", (which, [endFirst, endSecond]) => {
  async function twoRuns() {
    await world.register("w1", { cpu: 8_000 }, manifestOf(["order"]));
    const web = await holder(world, "producer", "web");
    const { id: first } = await enqueue(web);
    await endFirst(world, first);
    const second = await retried(first, which === "original" ? { again: true } : {});
    await endSecond(world, second);
    const [failed, succeeded] = which === "retry" ? [first, second] : [second, first];
    return { web, failed, succeeded };
  }

  test("is spared by a cleanup, unless that matches both", async () => {
    const { web, failed, succeeded } = await twoRuns();
    const items = [{ id: failed, code: "conflict", message: expect.stringContaining(succeeded) }];
    const skipped = { matched: 0, items: [], note: expect.stringContaining(succeeded) };
    // The CLI of every release fails if fewer jobs were deleted than matched.
    expect(await cleanUp("state:failed", { expectedCount: 1 })).toMatchObject(skipped);
    for (const more of [{ dryRun: true }, { limit: 200 }])
      expect(await cleanUp("state:failed", more)).toMatchObject({ matched: 1, items });
    expect(await cleanUp("state:failed retried:false", { onlyUnchanged: true })).toMatchObject({
      done: 0,
    });
    expect(await enqueue(web)).toMatchObject({ created: false });
    expect(await cleanUp("task:order")).toMatchObject({ matched: 2, done: 2 });
  });

  test("does not take that run or the id along when it expires", async () => {
    const { web, succeeded } = await twoRuns();
    const body = JSON.stringify({ keepMs: 24 * hour, keepFailedMs: hour });
    await world.call("PATCH", "/v1/queues/default", { body });
    await expireByQueue(world.master, world.clock.wall() + 2 * hour);
    expect(await left()).toContain(succeeded);
    expect(await enqueue(web)).toMatchObject({ created: false });
    await expireByQueue(world.master, world.clock.wall() + 25 * hour);
    expect(await left()).toEqual([]);
  });

  test("says what its deletion would take along", async () => {
    const { failed, succeeded } = await twoRuns();
    const { json } = await world.get(`/v1/jobs/${failed}?deletion=true`);
    const runs = [{ id: succeeded, relation: which, state: "succeeded" }];
    expect(json["deletion"]).toEqual({ jobs: 2, runs, callerId: "7" });
  });
});

test("a cleanup that leaves an unfinished rerun running reports a failure", async () => {
  await world.register("w1", { cpu: 8_000 }, manifestOf(["order"]));
  const { id } = await enqueue(await holder(world, "producer", "web"));
  await succeed(world, id);
  const items = [{ id: await retried(id, { again: true }), code: "conflict" }];
  expect(await cleanUp("state:unfinished")).toMatchObject({ items });
});

test.each(["a submitted job", "its child"])("a cleanup spares the retry of %s", async (which) => {
  const id = await world.submit([1], {}, once);
  const spec = { ...commandSpec, ...once };
  const original =
    which === "its child" ? await submitAs(world, await running(world, id), { spec }) : id;
  for (const one of new Set([original, id])) await fail(world, one);
  await succeed(world, await retried(original));
  expect(await cleanUp("state:failed retried:false", { onlyUnchanged: true })).toMatchObject({
    done: 0,
  });
});

test("a job by name with several tasks keeps its results when its retry is deleted", async () => {
  await world.register("w1", { cpu: 8_000 }, manifestOf(["order"]));
  const spec = { task: "order", code: { kind: "app" }, ...once };
  const id = String((await world.post("/v1/jobs", { spec, inputs: [1, 2] })).json["id"]);
  await succeed(world, id, 0);
  await fail(world, id, 1);
  const retry = await retried(id);
  await succeed(world, retry);
  expect((await remove(retry)).json).toMatchObject({ jobs: 1 });
  expect(await left()).toEqual([id]);
});

test.each(["inputs", "steppedTasks"] as const)(
  "a retry does not bring back a deleted job that goes while its %s are read",
  async (read) => {
    const w2 = await world.register("w2", { cpu: 8_000 }, manifestOf(["order"]));
    await world.post("/v1/enqueue", { jobs: [{ task: "order", id: "7", input: "ana" }] });
    const id = String((await left())[0]);
    await settled();
    expect((await remove(id)).json).toMatchObject({ pending: 1 });
    const real: (job: number, task: number, n: number) => Promise<unknown> = world.archive[
      read
    ].bind(world.archive);
    vi.spyOn(world.archive, read).mockImplementationOnce((async (...query: [0, 0, 0]) => {
      await world.report(w2, id, [{ code: endReasons.cancelled.code }]);
      await vi.waitFor(async () => expect(await left()).toEqual([]), 10_000);
      return real(...query);
    }) as never);
    // Any other retry reads nothing until the cancelled attempt has ended.
    const { json } = await world.post(`/v1/jobs/${id}/retry`, { fromStart: true });
    expect(json["code"]).toBe("not_found");
    expect(await left()).toEqual([]);
  },
);

test("an archive with a gap does not say that a job which it lacks is gone", async () => {
  world.archive.skipTo(world.archive.added + 1);
  expect((await remove("0123456789abcdef")).json["code"]).toBe("archive_gone");
  const partial = expect.stringContaining("archive is missing");
  expect((await world.post("/v1/jobs:delete", { filter: "task:a" })).json["note"]).toEqual(partial);
  expect((await world.get("/v1/tasks/order/jobs/7")).json).toMatchObject({ partial });
});

test.each([
  ["the job", (id: string) => Promise.resolve(id)],
  [
    "its child",
    async (id: string) =>
      submitAs(world, await running(world, id), { spec: { ...commandSpec, ...once } }),
  ],
  ["its retry", (id: string) => fail(world, id).then(() => retried(id))],
])("a retry of %s cannot slip between a deletion's search and its removal", async (_, kinOf) => {
  const id = await world.submit(["ana@example.com"], {}, once);
  const kin = await kinOf(id);
  await fail(world, kin);
  if ((await viewOf(world, id)).ended === null) await succeed(world, id);
  const { loop } = world.master;
  const real = loop.request.bind(loop);
  const removal = new Promise<() => void>((resolve) => {
    vi.spyOn(loop, "request").mockImplementation((request, ...rest) => {
      if (request.kind === "deleteJobs") resolve(() => real(request, ...rest));
      else real(request, ...rest);
    });
  });
  const deleting = remove(id);
  const proceed = await removal;
  const holding = vi.spyOn(IdLocks.prototype, "holding");
  onTestFinished(() => holding.mockRestore());
  let isAnswered = false;
  const retry = world.post(`/v1/jobs/${kin}/retry`, {}).finally(() => (isAnswered = true));
  await expect.poll(() => isAnswered || holding.mock.calls.length > 0).toBe(true);
  proceed();
  await deleting;
  expect((await retry).json["code"]).toBe("not_found");
  await expect.poll(left).toEqual([]);
});

test("lookups of ids share one copy of the deleted jobs", async () => {
  const deleting = world.master.loop.peek((state) => state.deleting);
  const reads = vi.spyOn(deleting, Symbol.iterator);
  const callers = [{ task: "order", id: "7" }];
  await Promise.all(Array.from({ length: 50 }, () => findArchived(world.master, callers)));
  expect(reads.mock.calls.length).toBeLessThan(10);
});

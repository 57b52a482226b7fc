// Recoveries, cancels of failed jobs, and the counts of failures, through the API. The tests play the attempts of w1.

import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { withoutDescendants } from "../src/cli/invocation/descendants.ts";
import { inParts, jobsAtOnce } from "../src/client/bulk-parts.ts";
import { planRecovery, runRecovery } from "../src/client/recovery.ts";
import type { RecoveryChoices, RecoveryWait, Selection } from "../src/client/recovery.ts";
import { recoverySummary } from "../src/client/recovery-text.ts";
import { manifestOf } from "../src/core/apps/apps.fixture.ts";
import { taskOrigin } from "../src/core/steps/origin.ts";
import { endReasons, stepsLabel } from "../src/protocol/model.ts";
import { stepLabel } from "../src/protocol/model/steps.ts";
import { bulkSchema } from "../src/protocol/routes/bulk-view.ts";
import { ApiWorld } from "../src/master/api/api-world.fixture.ts";
import {
  fail,
  jobsThat,
  running,
  succeed,
  viewOf,
  w1,
} from "../src/master/api/jobs/flow-world.fixture.ts";
import { specOfRow } from "../src/master/api/jobs/view.ts";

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

/** An order that has failed, and whose undo has failed too. */
async function owing(options = {}): Promise<string> {
  const id = await failed("order", options);
  await fail(world, await undoOf(id));
  return id;
}

async function invoked(parent: string, task: string): Promise<string> {
  const spec = { task, code: { kind: "app" }, labels: { [stepLabel]: "ship" } };
  const pass = await running(world, parent);
  return String((await world.post("/v1/jobs", { spec, inputs: [1] }, pass)).json["id"]);
}

async function submitted(task: string, inputs: unknown[]): Promise<string> {
  const spec = { task, code: { kind: "app" } };
  return String((await world.post("/v1/jobs", { spec, inputs })).json["id"]);
}

const undoOf = async (id: string) => String((await jobsThat(world, `undoOf:${id}`))[0]);
const unfinished = async () => (await jobsThat(world, "state:unfinished")).map(String).toReversed();
const ask = async (body: object) =>
  bulkSchema.parse((await world.post("/v1/jobs:retry", body)).json);
const all = { filter: "queue:default" };
const restart = { restartUndone: true };

async function recover(selection: Selection, choices: RecoveryChoices, wait: RecoveryWait = {}) {
  return runRecovery(ask, await planRecovery(ask, selection, choices), wait);
}

/** Ends the next undo that runs, once it is the only unfinished job. */
async function endUndo(end: typeof succeed): Promise<string> {
  await expect.poll(unfinished).toHaveLength(1);
  const [undo = ""] = await unfinished();
  expect((await viewOf(world, undo)).undoOf).toBeDefined();
  await end(world, undo);
  return undo;
}

/** What the step keys of a job's task are derived from. */
async function keysOf(id = "", task = 0) {
  const [row] = await world.archive.job(id);
  return row && taskOrigin({ id, spec: specOfRow(row) }, task);
}

describe("a recovery", () => {
  test("retries the failed undos before any job, and starts only the undone jobs over", async () => {
    const [mail, order] = [await failed("mail"), await owing()];
    const undo = await undoOf(order);
    const plan = await planRecovery(ask, { filter: "task:mail,order" }, restart);
    expect(plan).toMatchObject({
      undos: [{ undoOf: order, jobId: undo, outcome: "planned" }],
      jobs: [
        { id: mail, ok: true },
        { id: order, ok: true, undone: true },
      ],
    });
    expect(await unfinished()).toEqual([]);
    const recovery = runRecovery(ask, plan, {});
    const again = await endUndo(succeed);
    const { undos, jobs } = await recovery;
    expect(undos).toMatchObject([{ jobId: again, outcome: "succeeded" }]);
    expect(jobs.map(({ job }) => job)).toEqual(await unfinished());
    expect(await keysOf(again)).toEqual(await keysOf(undo));
    expect(await keysOf(jobs[0]?.job)).toEqual(await keysOf(mail));
    expect(await keysOf(jobs[1]?.job)).not.toEqual(await keysOf(order));
  });

  test("names each job and undo by the caller's id and the tenant", async () => {
    await owing({ id: "7", tenant: "acme" });
    const names = [{ callerId: "7", tenant: "acme" }];
    expect(await planRecovery(ask, all, restart)).toMatchObject({ undos: names, jobs: names });
    expect((await planRecovery(ask, { filter: "task:order/undo" }, {})).undos).toMatchObject(names);
  });

  test("starts nothing over unless that was chosen, but still finishes the undos", async () => {
    const order = await owing();
    const recovery = recover(all, {});
    await endUndo(succeed);
    expect(await recovery).toMatchObject({
      undos: [{ outcome: "succeeded" }],
      jobs: [{ id: order, ok: false, undone: true }],
    });
    expect(await unfinished()).toEqual([]);
  });

  test("keeps the keys of the tasks that were not undone", async () => {
    const spec = { task: "order", code: { kind: "app" }, concurrency: { key: "k", limit: 1 } };
    const id = String((await world.post("/v1/jobs", { spec, inputs: [1, 2] })).json["id"]);
    await running(world, id, 0);
    await world.post(`/v1/jobs/${id}/tasks/1/cancel`, {});
    await fail(world, id, 0);
    await endUndo(succeed);
    const [{ job } = {}] = (await recover({ ids: [id] }, restart)).jobs;
    expect(await keysOf(job, 0)).not.toEqual(await keysOf(id, 0));
    expect(await keysOf(job, 1)).toEqual(await keysOf(id, 1));
  });

  test("reports an undo that fails again, retries it only once, and continues with the other jobs", async () => {
    const [order, mail] = [await owing(), await failed("mail")];
    const recovery = recover(all, restart);
    const again = await endUndo(fail);
    expect(await recovery).toMatchObject({
      undos: [{ jobId: again, outcome: "failed" }],
      jobs: [
        { id: order, ok: false, message: expect.stringContaining("its undo has not succeeded") },
        { id: mail, ok: true },
      ],
    });
    expect(await jobsThat(world, `undoOf:${order}`)).toHaveLength(2);
  });

  test("reports an undo that does not end, and the next one continues without a second retry", async () => {
    const order = await owing();
    expect(await recover(all, restart, { timeoutMs: 0 })).toMatchObject({
      undos: [{ outcome: "unfinished" }],
      jobs: [{ id: order, ok: false }],
    });
    const plan = await planRecovery(ask, all, restart);
    const recovery = runRecovery(ask, plan, {});
    await endUndo(succeed);
    expect((await recovery).jobs).toMatchObject([{ id: order, ok: true }]);
    expect(await jobsThat(world, `undoOf:${order}`)).toHaveLength(2);
  });

  test.each([["queue:default"], ["task:order/undo"]])(
    "of %s does not report an undo as succeeded if it is dismissed meanwhile",
    async (filter) => {
      const order = await owing();
      const plan = await planRecovery(ask, { filter }, restart);
      await world.call("DELETE", `/v1/jobs/${order}`);
      const recovery = await runRecovery(ask, plan, {});
      expect(recovery.undos).toMatchObject([{ outcome: "refused", dismissed: true }]);
      expect(recoverySummary(recovery)).toMatch(/^1 undo dismissed[,.]/);
    },
  );

  test("does not report an undo as succeeded if it is dismissed while it runs", async () => {
    const order = await owing();
    const plan = await planRecovery(ask, all, restart);
    await world.post(`/v1/jobs/${await undoOf(order)}/retry`, {});
    await endUndo(async (_, undo) => void (await running(world, undo)));
    await world.call("DELETE", `/v1/jobs/${order}`);
    const { undos } = await runRecovery(ask, plan, {});
    expect(undos).toMatchObject([{ outcome: "refused", dismissed: true }]);
  });

  test("retries each job once, even if it is repeated or runs twice at a time", async () => {
    const many = await submitted("mail", [1, 2]);
    for (const task of [0, 1]) await fail(world, many, task);
    await failed("mail");
    const both = await Promise.all([recover(all, restart), recover(all, restart)]);
    expect(both.flatMap(({ jobs }) => jobs)).toHaveLength(2);
    expect((await recover(all, restart)).jobs).toEqual([]);
    expect((await recover({ ids: [many] }, restart)).jobs).toEqual([]);
    expect(await unfinished()).toHaveLength(2);
  });

  test("leaves a job that fails after the preview to the next recovery", async () => {
    const [late, early] = [await enqueue("mail"), await failed("mail")];
    const plan = await planRecovery(ask, all, {});
    await fail(world, late);
    expect((await runRecovery(ask, plan, {})).jobs).toMatchObject([{ id: early }]);
  });

  test("retries the undo of an undo's child first", async () => {
    const order = await failed("order");
    const undo = await undoOf(order);
    const child = await invoked(undo, "order");
    for (const one of [child, undo]) await fail(world, one);
    await fail(world, await undoOf(child));
    const recovery = recover({ ids: [order] }, restart);
    for (const of of [child, order])
      expect((await viewOf(world, await endUndo(succeed))).undoOf?.job).toBe(of);
    expect((await recovery).jobs).toMatchObject([{ id: order, ok: true }]);
  });

  test("retries an undo whose ordered key has passed on only if that was chosen", async () => {
    const concurrency = { key: "account", hold: true };
    const order = await owing({ concurrency });
    await succeed(world, await enqueue("order", { concurrency }));
    const refused = { undos: [{ outcome: "refused", overtaken: true }], jobs: [{ ok: false }] };
    expect(await planRecovery(ask, all, restart)).toMatchObject(refused);
    expect(await recover(all, restart)).toMatchObject(refused);
    const recovery = recover(all, { ...restart, overtakenUndos: true });
    await endUndo(succeed);
    expect(await recovery).toMatchObject({
      undos: [{ outcome: "succeeded", warnings: [expect.stringContaining("could now reverse")] }],
      jobs: [{ id: order, ok: true }],
    });
  });

  test("is not the only way to retry such an undo, because `why` gives the command", async () => {
    const concurrency = { key: "account", hold: true };
    const order = await owing({ concurrency });
    await succeed(world, await enqueue("order", { concurrency }));
    const undo = await undoOf(order);
    const advice = new RegExp(`could now reverse .* skein job retry ${undo.slice(0, 8)}$`);
    for (const job of [order, undo]) {
      const { json } = await world.get(`/v1/jobs/${job}/tasks/0/why`);
      expect(json["reasons"]).toContainEqual(
        expect.objectContaining({ text: expect.stringMatching(advice) }),
      );
    }
  });

  test("finishes the undo of a cancelled job, and does not revive the job", async () => {
    const order = await owing();
    await world.post(`/v1/jobs/${order}/cancel`, {});
    await world.post(`/v1/jobs/${await enqueue("mail", { delay: "1h" })}/cancel`, {});
    const recovery = recover(all, restart);
    await endUndo(succeed);
    expect((await recovery).jobs).toMatchObject([{ id: order, ok: false, cancelled: true }]);
    expect(await unfinished()).toEqual([]);
  });

  test.each([
    ["failed", fail],
    ["succeeded", succeed],
  ])(
    "waits for an undo that is selected without its job, until it has %s",
    async (outcome, end) => {
      await owing();
      let waits = 0;
      const recovery = recover({ filter: "task:order/undo" }, {}, { onWait: () => waits++ });
      await expect.poll(() => waits).toBeGreaterThan(2);
      const again = await endUndo(end);
      expect((await recovery).undos).toMatchObject([{ jobId: again, outcome }]);
    },
  );

  test("skips a job whose retry has succeeded and is no longer retained", async () => {
    const id = await world.submit([1]);
    await fail(world, id);
    const [{ job = "" } = {}] = (await recover(all, {})).jobs;
    await succeed(world, job);
    await world.call("DELETE", `/v1/jobs/${job}`);
    expect((await recover(all, {})).jobs).toEqual([]);
    const message = expect.stringContaining("no longer retained");
    expect((await ask(all)).items).toMatchObject([{ id, ok: false, message }]);
  });

  test("warns that a parent runs its cancelled child again, also in the preview", async () => {
    const parent = await enqueue("mail");
    const child = await invoked(parent, "mail");
    const add = [{ type: "child", name: "ship", value: child, call: { code: "c", after: 0 } }];
    const steps = { after: 0, request: 1, add, version: 2 };
    await world.post("/v1/attempt/steps", steps, await running(world, parent));
    for (const id of [child, parent]) await fail(world, id);
    const preview = async () => (await planRecovery(ask, { ids: [parent] }, {})).jobs[0]?.warnings;
    expect(await preview()).toBeUndefined();
    await world.post(`/v1/jobs/${child}/cancel`, {});
    expect(await preview()).toEqual([expect.stringMatching(`cancelled.*${child.slice(0, 8)}`)]);
  });

  test("revives a cancelled job with a failed task only if it is asked for", async () => {
    const id = await submitted("mail", [1, 2]);
    await fail(world, id, 0);
    await world.post(`/v1/jobs/${id}/cancel`, {});
    expect(await viewOf(world, id)).toMatchObject({ state: "failed" });
    expect((await recover(all, {})).jobs).toMatchObject([{ id, ok: false, cancelled: true }]);
    const asked = await planRecovery(ask, { filter: "state:failed,cancelled" }, {});
    expect(asked.jobs).toMatchObject([{ id, ok: true }]);
  });

  test("does not revive a held job that is cancelled after the preview", async () => {
    const id = await world.submit([1], {}, { onFailure: "ask" });
    await fail(world, id);
    const plan = await planRecovery(ask, all, {});
    expect(plan.jobs).toMatchObject([{ id, ok: true }]);
    await world.post(`/v1/jobs/${id}/cancel`, {});
    expect((await runRecovery(ask, plan, {})).jobs).toMatchObject([{ ok: false, cancelled: true }]);
  });

  test("is resent after a transient error, so that no newer job gets ahead", async () => {
    const ids = [await failed("mail", { queue: "small" }), await failed("mail")];
    const body = JSON.stringify({ queuedMax: 1, paused: true });
    await world.call("PATCH", "/v1/queues/small", { body });
    const waiting = await enqueue("mail", { queue: "small" });
    const { json } = await world.post("/v1/jobs:retry", { ids, recover: true });
    expect(json).toMatchObject({ code: "queue_full" });
    expect(await unfinished()).toEqual([waiting]);
    await world.post(`/v1/jobs/${waiting}/cancel`, {});
    const { items } = await ask({ ids, recover: true });
    expect(items.map(({ job }) => job)).toEqual(await unfinished());
    expect(items).toMatchObject(ids.map((id) => ({ id, ok: true })));
  });

  test("keeps the retries before a transient error", async () => {
    const ids = [await failed("mail"), await failed("mail", { queue: "small" })];
    const body = JSON.stringify({ queuedMax: 1, paused: true });
    await world.call("PATCH", "/v1/queues/small", { body });
    await enqueue("mail", { queue: "small" });
    await world.post("/v1/jobs:retry", { ids, recover: true });
    expect(await jobsThat(world, "replaced:true")).toEqual(ids.slice(0, 1));
  });

  test("reports that a job started over, although a new leader knows only the id of its retry", async () => {
    await succeed(world, await undoOf(await failed("order")));
    const afterFailover = async (body: object) => {
      const view = await ask(body);
      return { ...view, items: view.items.map(({ id, ok, job }) => ({ id, ok, job })) };
    };
    const { jobs } = await runRecovery(afterFailover, await planRecovery(ask, all, restart), {});
    expect(jobs).toMatchObject([{ ok: true, undone: true }]);
  });

  test("does not retry an undo that somebody has cancelled", async () => {
    const order = await failed("order");
    await world.post(`/v1/jobs/${await undoOf(order)}/cancel`, {});
    expect(await recover(all, restart)).toMatchObject({
      undos: [{ outcome: "refused" }],
      jobs: [{ id: order, ok: false }],
    });
  });
});

describe("a recovery of jobs with an ordered key", () => {
  const ordered = { concurrency: { key: "account", hold: true } };
  const behind = (id: string) => ({ ok: false, message: expect.stringContaining(`job ${id}`) });
  const retried = async () =>
    Promise.all((await unfinished()).map(async (id) => (await viewOf(world, id)).retryOf));

  test("retries none of them ahead of one whose undo is overtaken", async () => {
    const [older, newer] = [await owing(ordered), await failed("mail", ordered)];
    const other = await failed("mail", { concurrency: { key: "other", hold: true } });
    const jobs = [{ id: older, ok: false }, behind(older), { id: other, ok: true }];
    expect(await planRecovery(ask, all, restart)).toMatchObject({ jobs });
    expect(await recover(all, restart)).toMatchObject({ jobs });
    await succeed(world, (await unfinished())[0] ?? "");
    const recovery = recover(all, { ...restart, overtakenUndos: true });
    await endUndo(succeed);
    expect((await recovery).note).toContain("at the end of its key's line");
    expect(await retried()).toEqual([older, newer]);
  });

  test("retries none of them ahead of one whose undo fails again", async () => {
    const older = await owing(ordered);
    await failed("mail", ordered);
    const recovery = recover(all, { ...restart, overtakenUndos: true });
    await endUndo(fail);
    expect((await recovery).jobs).toMatchObject([{ id: older, ok: false }, behind(older)]);
    expect(await unfinished()).toEqual([]);
  });

  test("retries none of them ahead of an undone one, until that is cancelled", async () => {
    const older = await failed("order", ordered);
    await endUndo(succeed);
    const newer = await failed("mail", ordered);
    expect((await recover(all, {})).jobs).toMatchObject([{ id: older }, behind(older)]);
    await world.post(`/v1/jobs/${older}/cancel`, {});
    await recover(all, {});
    expect(await retried()).toEqual([newer]);
  });

  test("does not wait for one that was superseded", async () => {
    await failed("mail", { ...ordered, id: "7" });
    const newer = await failed("mail", { ...ordered, id: "7", reuseId: true });
    await recover(all, {});
    expect(await retried()).toEqual([newer]);
  });

  test("begins with the oldest, even if their ids take several requests", async () => {
    const [older, newer] = [await failed("mail", ordered), await failed("mail", ordered)];
    await recover({ ids: [...Array<string>(jobsAtOnce).fill(newer), older] }, {});
    expect(await retried()).toEqual([older, newer]);
  });
});

test("a bulk retry and its dry run return each job's warnings", async () => {
  const id = await enqueue("order");
  await world.post(`/v1/jobs/${id}/events/paid`, {});
  await fail(world, id);
  await succeed(world, await undoOf(id));
  expect((await ask(all)).items).toMatchObject([{ id, ok: false, undone: true }]);
  const items = [{ id, ok: true, warnings: [expect.stringContaining("needs new ones: paid")] }];
  expect(await ask({ ...all, ...restart, dryRun: true })).toMatchObject({ items });
  expect(await ask({ ...all, ...restart })).toMatchObject({ items });
});

describe("the cancel of a failed job", () => {
  test.each([false, true])("is shown, and bulk retries skip it (retired: %s)", async (retired) => {
    const id = await failed("mail", { id: "7" });
    if (retired) world.retire(id);
    const { json } = await world.post("/v1/tasks/mail/jobs/7/cancel", {
      reason: "no longer wanted",
    });
    const shown = { state: "failed", cancelledAfterFailure: { reason: "no longer wanted" } };
    expect(json).toMatchObject(shown);
    await world.post(`/v1/jobs/${id}/cancel`, { reason: "again" });
    if (!retired) world.retire(id);
    expect(await viewOf(world, id)).toMatchObject(shown);
    const message = expect.stringContaining("cancelled after it had failed");
    for (const more of [{ dryRun: true }, {}, { fromStart: true }])
      expect((await ask({ ...all, ...more })).items).toMatchObject([{ cancelled: true, message }]);
    expect((await world.post(`/v1/jobs/${id}/retry`, {})).json).toMatchObject({
      warnings: [message],
    });
  });

  test("also keeps bulk retries from its children", async () => {
    const id = await enqueue("mail");
    const child = await invoked(id, "mail");
    for (const one of [child, id]) await fail(world, one);
    await world.post(`/v1/jobs/${id}/cancel`, {});
    expect((await ask({ filter: "child:true" })).items).toMatchObject([{ id: child, ok: false }]);
  });

  test.each([
    ["cancelled", () => world.post("/v1/tasks/mail/jobs/7/cancel", {})],
    ["superseded", () => enqueue("mail", { id: "7", reuseId: true })],
  ])("a retry that was %s keeps bulk retries from its original's children", async (text, end) => {
    const id = await enqueue("mail", { id: "7" });
    const child = await invoked(id, "mail");
    for (const one of [child, id]) await fail(world, one);
    const { json } = await world.post(`/v1/jobs/${id}/retry`, { fromStart: true });
    await fail(world, String(json["id"]));
    await end();
    const message = expect.stringContaining(`which was ${text}`);
    expect((await ask({ ids: [child] })).items).toMatchObject([{ ok: false, message }]);
  });

  test("by a filter needs state:failed, and another filter says so", async () => {
    const id = await failed("mail");
    const cancel = async (filter: string) => (await world.post("/v1/jobs:cancel", { filter })).json;
    const note = expect.stringContaining("1 failed job");
    expect(await cancel("task:mail")).toMatchObject({ matched: 0, note });
    expect(await cancel("task:mail state:failed")).toMatchObject({ done: 1 });
    expect((await viewOf(world, id)).cancelledAfterFailure).toBeDefined();
  });

  test("by a filter spares its failed undo, which a recovery then retries", async () => {
    const order = await owing({ tenant: "acme" });
    const { json } = await world.post("/v1/jobs:cancel", { filter: "tenant:acme state:failed" });
    const note = expect.stringContaining("Skipped 1 failed undo");
    expect(json).toMatchObject({ items: [{ id: order }], note });
    const { undos } = await planRecovery(ask, all, restart);
    expect(undos).toMatchObject([{ undoOf: order, outcome: "planned" }]);
  });

  test("by a filter that also matches an unfinished undo says so", async () => {
    await failed("order", { tenant: "acme" });
    const { json } = await world.post("/v1/jobs:cancel", { filter: "tenant:acme", dryRun: true });
    expect(json).toMatchObject({ matched: 1, note: expect.stringContaining("1 unfinished undo") });
  });

  test("is the reason that a recovery gives for an undo that is also overtaken", async () => {
    const concurrency = { key: "account", hold: true };
    const order = await owing({ concurrency });
    await succeed(world, await enqueue("order", { concurrency }));
    await world.post(`/v1/jobs/${await undoOf(order)}/cancel`, {});
    const { undos } = await planRecovery(ask, all, { overtakenUndos: true });
    expect(undos).toMatchObject([{ message: expect.stringContaining("was cancelled") }]);
  });

  test("and a concurrent bulk retry leave no job running", async () => {
    await failed("mail", { id: "7" });
    await Promise.all([ask(all), world.post("/v1/tasks/mail/jobs/7/cancel", {})]);
    expect(await unfinished()).toEqual([]);
  });
});

test("a failure that a retry has replaced leaves the counts, and the released fields still include it", async () => {
  const many = await submitted("mail", [1, 2]);
  for (const task of [0, 1]) await fail(world, many, task);
  const order = await enqueue("order");
  const child = await invoked(order, "mail");
  for (const one of [child, order]) await fail(world, one);
  await succeed(world, await undoOf(order));
  const counts = async () => (await world.get("/v1/jobs:counts")).json;
  expect(await counts()).toMatchObject({ states: { failed: 3 }, stillFailed: 3 });
  await recover(all, restart);
  expect(await counts()).toMatchObject({ states: { failed: 3 }, stillFailed: 0 });
  expect(await jobsThat(world, "replaced:true")).toEqual([child, order, many]);
  expect(await jobsThat(world, "retried:true")).toEqual([order]);
  expect((await world.get("/v1/jobs:errors")).json).toMatchObject({ total: 3 });
  expect((await world.get("/v1/jobs:errors?filter=replaced:false")).json).toMatchObject({
    total: 0,
  });
  const ofQueue = { totals: { failed: 3 }, stillFailed: 0 };
  expect((await world.get("/v1/queues:activity")).json).toMatchObject({ items: [ofQueue] });
});

describe("a bulk retry", () => {
  async function family() {
    const root = await enqueue("mail");
    const childOf = async (parent: string) => {
      const body = { spec: { task: "mail", code: { kind: "app" } }, inputs: [1] };
      return String((await world.post("/v1/jobs", body, await running(world, parent))).json["id"]);
    };
    const child = await childOf(root);
    const leaf = await childOf(child);
    for (const id of [leaf, child, root]) await fail(world, id);
    return { root, leaf };
  }

  test.each(["state:failed", "state:failed replaced:false"])(
    "of %s takes no descendant of a job on an earlier page",
    async (filter) => {
      const { root } = await family();
      const { items } = await inParts((part) =>
        ask({ filter, fromStart: true, ...part, limit: 1 }),
      );
      expect(items).toMatchObject([{ id: root, ok: true }]);
    },
  );

  test.each([0, jobsAtOnce])(
    "takes no grandchild with its grandparent, %i ids apart",
    async (length) => {
      const { root, leaf } = await family();
      const others = Array.from({ length }, () => root);
      const plan = await planRecovery(ask, { ids: [root, ...others.slice(1), leaf] }, {});
      expect(plan).toMatchObject({
        jobs: [{ id: root }],
        note: expect.stringContaining("1 child"),
      });
    },
  );

  test("of ids that the CLI starts over takes no run of a descendant", async () => {
    const { root, leaf } = await family();
    const next = (await ask({ ids: [leaf] })).items[0]?.job ?? "";
    const other = (await family()).leaf;
    const client = { job: (id: string) => viewOf(world, id) };
    const kept = [other, root.slice(0, 8)];
    expect(await withoutDescendants(client, [next, leaf, ...kept])).toEqual(kept);
  });

  test("warns in its dry run about a failure that a parent has handled, even if that has failed since", async () => {
    const parent = await enqueue("mail");
    await fail(world, await invoked(parent, "mail"));
    await failAfter(parent, "error ship, value refund", "other");
    const { items } = await ask({ filter: "child:true", dryRun: true });
    expect(items[0]?.warnings).toEqual([expect.stringMatching(/has handled.*skein job recover/)]);
  });
});

/** Records "TYPE NAME" items whose errors all say "503", and fails the job. */
async function failAfter(id: string, log: string, message: string, isFinal = true): Promise<void> {
  const add = log.split(", ").map((item, after) => {
    const [type, name] = item.split(" ");
    const isEmpty = type === "started" || type === "withdrawn";
    const value = isEmpty ? "" : JSON.stringify({ name: "Error", message: "503" });
    return { type, name, value, call: { code: "c", after } };
  });
  const body = { after: 0, request: 1, add, version: 2 };
  expect((await world.post("/v1/attempt/steps", body, await running(world, id))).status).toBe(200);
  const { code } = isFinal ? endReasons.finalError : endReasons.error;
  const value = Buffer.from(JSON.stringify({ name: "Error", message }));
  await world.report(w1, id, [{ task: 0, attempt: 1, code, value }]);
}

describe("a replayed error", () => {
  const refunded = "exhausted ship, error ship, value refund";
  const wired = "started wire, exhausted wire";

  test.each([
    [refunded, "503", /--from ship --later keep`.*"refund"/],
    [refunded, "No shipment: 503", /--from ship --later keep`/],
    [wired, "503", /had no effect.*--from wire`/],
  ])("of [%s] that failed its job with %j is not recovered", async (log, error, remedy) => {
    await failAfter(await enqueue("mail"), log, error);
    const text: unknown = expect.stringMatching(remedy);
    const refused = { jobs: [{ ok: false, message: text }] };
    expect(await planRecovery(ask, all, {})).toMatchObject(refused);
    expect(await recover(all, {})).toMatchObject(refused);
    expect((await ask(all)).items).toMatchObject([{ ok: true, warnings: [text] }]);
  });

  test.each([
    ["a later step", `${refunded}, exhausted mail`, true],
    ["a read", refunded, false],
  ])(
    "does not keep a job from recovering if %s has met the same outage",
    async (_, log, isFinal) => {
      await failAfter(await enqueue("mail"), log, "503", isFinal);
      expect((await recover(all, {})).jobs).toMatchObject([{ ok: true }]);
    },
  );

  test("is not one whose start was withdrawn, in a job or in its child", async () => {
    const log = `started wire, failed wire, withdrawn wire, ${wired}, withdrawn wire`;
    await failAfter(await enqueue("mail"), log, "503");
    const parent = await enqueue("mail");
    const child = await invoked(parent, "mail");
    await failAfter(child, log, "503");
    await failAfter(parent, "value draft", `task ${child}/0 failed`);
    const { jobs } = await recover(all, {});
    expect(jobs.map(({ ok, warnings }) => warnings ?? ok)).toEqual([true, true]);
  });

  test("is reported with the id of the child or undo that has it", async () => {
    const parent = await enqueue("mail");
    const child = await invoked(parent, "mail");
    await failAfter(child, refunded, "503");
    await failAfter(parent, "value draft", `task ${child}/0 failed`);
    const undo = await undoOf(await failed("order"));
    await failAfter(undo, wired, "503");
    const { jobs, undos } = await recover(all, {});
    expect(jobs[0]?.message).toContain(`retry ${child.slice(0, 8)} --from ship`);
    expect(undos[0]?.message).toContain(`retry ${undo.slice(0, 8)} --from wire`);
  });
});

// Recoveries, cancels of failed jobs, and the counts of failures, through the API. The tests play the attempts of w1.

import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { inRetryOrder } from "../src/cli/invocation/retry-order.ts";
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

const slowly = { attempts: 5, backoffMs: 3_600_000, backoffMaxMs: 3_600_000 };

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
  const patient = { name: "patient", undo: true, undoRetry: slowly } as const;
  const manifest = manifestOf(["mail", { name: "order", undo: true }, patient]);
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
    const body = { spec: { ...spec, onFailure: "stop" }, inputs: [1, 2] };
    const id = String((await world.post("/v1/jobs", body)).json["id"]);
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
    for (const job of [child, order])
      expect((await viewOf(world, await endUndo(succeed))).undoOf?.job).toBe(job);
    expect((await recovery).jobs).toMatchObject([{ id: order, ok: true }]);
  });

  test("leaves an undo whose ordered key has passed on, and names its command", async () => {
    const concurrency = { key: "account", hold: true };
    const order = await owing({ concurrency });
    await succeed(world, await enqueue("order", { concurrency }));
    const message = expect.stringContaining(`skein job retry ${(await undoOf(order)).slice(0, 8)}`);
    const refused = { undos: [{ outcome: "refused", message }], jobs: [{ ok: false }] };
    expect(await planRecovery(ask, all, restart)).toMatchObject(refused);
    expect(await recover(all, restart)).toMatchObject(refused);
    const { text } = await world.post("/v1/jobs:retry", { ...all, overtakenUndos: true });
    expect(text).toContain("was removed");
  });

  test("is not the only way to retry such an undo, because `why` gives the command", async () => {
    const concurrency = { key: "account", hold: true };
    const order = await owing({ concurrency });
    await succeed(world, await enqueue("order", { concurrency }));
    const undo = await undoOf(order);
    const advice = new RegExp(`could now reverse .* skein job retry ${undo.slice(0, 8)} --force$`);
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
  });

  test("skips a parent that would only meet the cancel of its child, also in the preview", async () => {
    const parent = await enqueue("mail");
    const child = await invoked(parent, "mail");
    const add = [{ type: "child", name: "ship", value: child, call: { code: "c", after: 0 } }];
    const steps = { after: 0, request: 1, add, version: 2 };
    await world.post("/v1/attempt/steps", steps, await running(world, parent));
    for (const id of [child, parent]) await fail(world, id);
    const preview = async () => (await planRecovery(ask, { ids: [parent] }, {})).jobs[0];
    expect(await preview()).toMatchObject({ ok: true });
    await world.post(`/v1/jobs/${child}/cancel`, {});
    const message = expect.stringContaining(`${child.slice(0, 8)} was cancelled`);
    expect(await preview()).toMatchObject({ ok: false, message });
  });

  test("does not revive a cancelled job, even if the selection asks for it", async () => {
    const id = await submitted("mail", [1, 2]);
    await fail(world, id, 0);
    await world.post(`/v1/jobs/${id}/cancel`, {});
    expect(await viewOf(world, id)).toMatchObject({ state: "failed" });
    expect((await recover(all, {})).jobs).toMatchObject([{ id, ok: false, cancelled: true }]);
    const hint = expect.stringContaining(`skein job retry ${id.slice(0, 8)} --force`);
    for (const selection of [{ filter: "state:failed,cancelled" }, { ids: [id] }])
      expect((await ask(selection)).items).toMatchObject([{ id, ok: false, hint }]);
  });

  test("leaves a job that was marked as failed, as it does a cancelled one", async () => {
    const id = await enqueue("mail", { delay: "1h" });
    await world.post(`/v1/jobs/${id}/tasks/0/mark`, { state: "failed" });
    const hint = expect.stringContaining("--force");
    expect((await ask(all)).items).toMatchObject([{ id, ok: false, cancelled: true, hint }]);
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
    const { json } = await world.post("/v1/jobs:retry", { ids });
    expect(json).toMatchObject({ code: "queue_full" });
    expect(await unfinished()).toEqual([waiting]);
    await world.post(`/v1/jobs/${waiting}/cancel`, {});
    const { items } = await ask({ ids });
    expect(items.map(({ job }) => job)).toEqual(await unfinished());
    expect(items).toMatchObject(ids.map((id) => ({ id, ok: true })));
  });

  test("keeps the retries before a transient error", async () => {
    const ids = [await failed("mail"), await failed("mail", { queue: "small" })];
    const body = JSON.stringify({ queuedMax: 1, paused: true });
    await world.call("PATCH", "/v1/queues/small", { body });
    await enqueue("mail", { queue: "small" });
    await world.post("/v1/jobs:retry", { ids });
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
    await world.post(`/v1/jobs/${await undoOf(older)}/retry`, { force: true });
    await endUndo(succeed);
    expect((await recover(all, restart)).note).toContain("at the end of its key's line");
    expect(await retried()).toEqual([older, newer]);
  });

  test("retries none of them ahead of one whose undo fails again", async () => {
    const older = await owing(ordered);
    await failed("mail", ordered);
    await world.post(`/v1/jobs/${await undoOf(older)}/retry`, { force: true });
    const recovery = runRecovery(ask, await planRecovery(ask, all, restart), {});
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

  test.each([undefined, 1])(
    "keeps their order without a client's help, in pages of %s",
    async (limit) => {
      const older = await failed("order", ordered);
      await endUndo(succeed);
      await failed("mail", ordered);
      const { items } = await inParts((part) => ask({ ...all, ...part, ...(limit && { limit }) }));
      expect(items).toMatchObject([{ id: older, ok: false }, behind(older)]);
      expect(await unfinished()).toEqual([]);
    },
  );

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
      needsForce: true,
      detail: message,
    });
  });

  test("also keeps bulk retries from its children", async () => {
    const id = await enqueue("mail");
    const child = await invoked(id, "mail");
    for (const one of [child, id]) await fail(world, one);
    await world.post(`/v1/jobs/${id}/cancel`, {});
    expect((await ask({ filter: "child:true" })).items).toMatchObject([{ id: child, ok: false }]);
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
    const note = expect.stringContaining("Skipped 1 undo");
    expect(json).toMatchObject({ items: [{ id: order }], note });
    const { undos } = await planRecovery(ask, all, restart);
    expect(undos).toMatchObject([{ undoOf: order, outcome: "planned" }]);
  });

  test("is the reason that a recovery gives for an undo that is also overtaken", async () => {
    const concurrency = { key: "account", hold: true };
    const order = await owing({ concurrency });
    await succeed(world, await enqueue("order", { concurrency }));
    await world.post(`/v1/jobs/${await undoOf(order)}/cancel`, {});
    const { undos } = await planRecovery(ask, all, {});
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
  expect(await jobsThat(world, "retried:true")).toEqual([order, many]);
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
    return { root, child, leaf };
  }

  test("takes only the root of a flow, and counts the children", async () => {
    const { root } = await family();
    const note = expect.stringContaining("Skipped 2 children");
    expect(await ask(all)).toMatchObject({ items: [{ id: root, ok: true }], note });
  });

  test("does not report the children that are named with their parents", async () => {
    const { root, child, leaf } = await family();
    const ids = [root, ...Array<string>(jobsAtOnce).fill(child), leaf];
    expect((await recover({ ids }, {})).jobs).toMatchObject([{ id: root, ok: true }]);
  });

  test("never runs a child whose failure was handled, however it is selected", async () => {
    const parent = await enqueue("mail");
    const child = await invoked(parent, "mail");
    await fail(world, child);
    await succeed(world, parent);
    const hint = expect.stringContaining(`skein job retry ${child.slice(0, 8)} --force`);
    for (const body of [{ filter: "child:true" }, { filter: `parent:${parent}` }, { ids: [child] }])
      expect((await ask(body)).items).toMatchObject([{ id: child, ok: false, parent, hint }]);
    expect((await ask({ filter: "state:failed" })).items).toEqual([]);
  });

  test("of ids that the CLI retries one by one goes oldest first, and takes no run of a descendant", async () => {
    const { root, leaf } = await family();
    const next = String((await world.post(`/v1/jobs/${leaf}/retry`, {})).json["id"]);
    const other = (await family()).leaf;
    const client = { job: (id: string) => viewOf(world, id) };
    const kept = [root.slice(0, 8), other];
    expect(await inRetryOrder(client, [next, leaf, ...kept.toReversed()])).toEqual(kept);
  });

  test("from the start refuses a job whose steps no undo has reversed", async () => {
    const [stepped, plain] = [await enqueue("mail"), await failed("mail")];
    await failAfter(stepped, "value charge", "503");
    expect((await ask({ ...all, fromStart: true })).items).toMatchObject([
      { id: stepped, ok: false, hint: expect.stringContaining("--from-start") },
      { id: plain, ok: true },
    ]);
  });

  test("creates no retry that its dependency would cancel", async () => {
    const upstream = await enqueue("mail");
    const spec = { task: "mail", code: { kind: "app" }, after: [{ job: upstream, mode: "all" }] };
    const id = (await world.post("/v1/jobs", { spec, inputs: [1] })).json["id"];
    await fail(world, upstream);
    await expect.poll(unfinished).toEqual([]);
    const message = expect.stringContaining(`depends on job ${upstream}`);
    expect((await ask({ filter: "state:cancelled" })).items).toMatchObject([{ id, message }]);
  });
});

describe("an undo in a backoff", () => {
  async function backingOff() {
    const order = await failed("patient");
    const undo = await undoOf(order);
    await fail(world, undo);
    return { order, undo };
  }

  test("is woken by a recovery, which then retries its job", async () => {
    const { order, undo } = await backingOff();
    const plan = await planRecovery(ask, { ids: [order] }, restart);
    expect(plan.undos).toMatchObject([{ jobId: undo, outcome: "planned" }]);
    expect((await viewOf(world, undo)).phase).toBe("retrying");
    const recovery = runRecovery(ask, plan, {});
    await succeed(world, undo, 0, 2);
    expect(await recovery).toMatchObject({
      undos: [{ jobId: undo, outcome: "succeeded" }],
      jobs: [{ id: order, ok: true }],
    });
  });

  test("gets one try, and its next backoff is not awaited", async () => {
    const { order, undo } = await backingOff();
    const recovery = recover(all, restart);
    await fail(world, undo, 0, 2);
    expect(await recovery).toMatchObject({
      undos: [{ outcome: "unfinished", message: expect.stringContaining("failed again") }],
      jobs: [{ id: order, ok: false }],
    });
    expect(await viewOf(world, undo)).toMatchObject({ phase: "retrying", attempts: 2 });
  });

  test("is found by a filter that does not take its job", async () => {
    const { undo } = await backingOff();
    const recovery = recover({ filter: "task:patient/undo" }, {});
    await succeed(world, undo, 0, 2);
    expect((await recovery).undos).toMatchObject([{ jobId: undo, outcome: "succeeded" }]);
  });

  test("counts as having failed just now, so a filter on recent ends finds it", async () => {
    const { undo } = await backingOff();
    const undosOf = async (ended: string) =>
      (await planRecovery(ask, { filter: `task:patient/undo ${ended}` }, {})).undos;
    expect(await undosOf("ended>3h")).toMatchObject([{ jobId: undo, outcome: "planned" }]);
    expect(await undosOf("ended>3h ended<1h")).toEqual([]);
  });

  test("is woken together with its children", async () => {
    const undo = await undoOf(await failed("patient"));
    const spec = { task: "mail", code: { kind: "app" }, retry: slowly };
    const { json } = await world.post(
      "/v1/jobs",
      { spec, inputs: [1] },
      await running(world, undo),
    );
    const child = String(json["id"]);
    await fail(world, child);
    await recover(all, restart, { timeoutMs: 0 });
    await running(world, child, 0, 2);
  });
});

describe("a bulk cancel", () => {
  const cancel = async (filter: string) => (await world.post("/v1/jobs:cancel", { filter })).json;

  test("stops neither an undo nor its child, and says so", async () => {
    const undo = await undoOf(await failed("order", { tenant: "acme" }));
    const child = await invoked(undo, "mail");
    const other = await enqueue("mail", { tenant: "acme" });
    const note = expect.stringContaining("Skipped 2 undos");
    expect(await cancel("tenant:acme")).toMatchObject({ items: [{ id: other }], note });
    expect(await unfinished()).toEqual([undo, child]);
  });

  test.each([false, true])(
    "does not mark an undo's failed child (retired: %s)",
    async (retired) => {
      const order = await failed("order");
      const undo = await undoOf(order);
      const child = await invoked(undo, "mail");
      for (const one of [child, undo]) await fail(world, one);
      if (retired) world.retire(child);
      expect(await cancel("state:failed")).toMatchObject({ items: [{ id: order }] });
    },
  );
});

/** Records "TYPE NAME" items whose errors all say "503", and fails the job. */
async function failAfter(id: string, log: string, endedBy?: string): Promise<void> {
  const add = log.split(", ").map((item, after) => {
    const [type, name] = item.split(" ");
    const isEmpty = type === "started" || type === "withdrawn";
    const value = isEmpty ? "" : JSON.stringify({ name: "Error", message: "503" });
    return { type, name, value, call: { code: "c", after } };
  });
  const body = { after: 0, request: 1, add, version: 2 };
  expect((await world.post("/v1/attempt/steps", body, await running(world, id))).status).toBe(200);
  const { code } = endReasons.finalError;
  const value = Buffer.from(JSON.stringify({ name: "Error", message: "503", endedBy }));
  await world.report(w1, id, [{ task: 0, attempt: 1, code, value }]);
}

describe("a replayed error", () => {
  const refunded = "exhausted ship, error ship, value refund";
  const wired = "started wire, exhausted wire";

  test.each([
    [refunded, "ship", /--from ship --later keep`.*"refund"/],
    [refunded, undefined, /--from ship --later keep`/],
    [wired, "wire", /had no effect.*--from wire --force`/],
  ])("of [%s] in a job that was ended by %s is not recovered", async (log, endedBy, remedy) => {
    await failAfter(await enqueue("mail"), log, endedBy);
    const text: unknown = expect.stringMatching(remedy);
    const refused = { jobs: [{ ok: false, message: text }] };
    expect(await planRecovery(ask, all, {})).toMatchObject(refused);
    expect(await recover(all, {})).toMatchObject(refused);
    expect((await ask(all)).items).toMatchObject(refused.jobs);
  });

  test.each([
    ["a later step", `${refunded}, exhausted mail`, "mail"],
    ["a read", refunded, "."],
  ])(
    "does not keep a job from recovering if %s has met the same outage",
    async (_, log, endedBy) => {
      await failAfter(await enqueue("mail"), log, endedBy);
      expect((await recover(all, {})).jobs).toMatchObject([{ ok: true }]);
    },
  );

  test("is not one whose start was withdrawn, in a job or in its child", async () => {
    const log = `started wire, failed wire, withdrawn wire, ${wired}, withdrawn wire`;
    await failAfter(await enqueue("mail"), log, "wire");
    const parent = await enqueue("mail");
    const child = await invoked(parent, "mail");
    await failAfter(child, log, "wire");
    await failAfter(parent, "value draft", "ship");
    const { jobs } = await recover(all, {});
    expect(jobs.map(({ ok, warnings }) => warnings ?? ok)).toEqual([true, true]);
  });

  test("is reported with the id of the child or undo that has it", async () => {
    const parent = await enqueue("mail");
    const child = await invoked(parent, "mail");
    await failAfter(child, refunded, "ship");
    await failAfter(parent, "value draft", "ship");
    const undo = await undoOf(await failed("order"));
    await failAfter(undo, wired, "wire");
    const { jobs, undos } = await recover(all, {});
    expect(jobs[0]?.message).toContain(`retry ${child.slice(0, 8)} --from ship`);
    expect(undos[0]?.message).toContain(`retry ${undo.slice(0, 8)} --from wire`);
  });
});

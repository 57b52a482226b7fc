// What is late, twice, lost or stopped around a hosted worker in this process. host.test.ts kills real processes.

import { once } from "node:events";
import { cp, rm } from "node:fs/promises";
import type { Worker } from "node:worker_threads";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { defineTask, type TaskContext } from "../../../src/worker/hosted/index.ts";
import { openRelay, Stage, untilAborted, watched } from "./stage.ts";

let stage: Stage;
beforeAll(async () => void (stage = await Stage.start()));
afterAll(() => stage[Symbol.asyncDispose]());

/** Its first attempt waits for its abort. */
function hangsOnce(name: string) {
  const aborted = Promise.withResolvers<unknown>();
  let setups = 0;
  let isFirst = true;
  const run = async (_: unknown, { signal }: TaskContext<number>) => {
    if (!isFirst) return setups;
    isFirst = false;
    signal.addEventListener("abort", () => aborted.resolve(signal.reason));
    return untilAborted(signal);
  };
  return { task: defineTask({ name, setup: () => ++setups, run }), aborted: aborted.promise };
}

const kinds = ({ problem }: ReturnType<typeof watched>["seen"]) =>
  problem.map(({ kind }) => kind).filter((kind) => kind !== "warning");

test("close lets jobs finish, hands flows over between steps, and restarts the rest uncharged", async () => {
  const app = await stage.newApp();
  const [old, next] = [watched(app), watched(app)];
  const gate = Promise.withResolvers<void>();
  const steps: string[] = [];
  for (const [{ worker }, name] of [
    [old, "old"],
    [next, "next"],
  ] as const) {
    const acts: Record<string, (ctx: TaskContext) => unknown> = {
      finishes: () => gate.promise,
      obeys: ({ signal }) => name === "next" || untilAborted(signal),
      ignores: () => name === "next" || new Promise(() => {}),
      flow: async (ctx) => {
        await ctx.step("one", () => (steps.push(`one ${name}`), gate.promise));
        await ctx.step("two", () => steps.push(`two ${name}`));
      },
    };
    const run = async (act: string, ctx: TaskContext) => (
      await acts[act]?.(ctx),
      [name, ctx.failures]
    );
    worker.handle(defineTask({ name: "work", run }));
  }
  await old.worker.start();
  const ids = ["finishes", "obeys", "ignores", "flow"];
  await old.jobs.enqueueMany(ids.map((id) => ({ task: "work", id, input: id })));
  await expect.poll(() => [old.seen.started.length, steps.length]).toEqual([4, 1]);
  await next.worker.start();
  const closed = old.worker.close({ grace: "200ms" });
  const states = async () => (await stage.admin.workers()).items.map(({ state }) => state);
  await expect.poll(states, { interval: 5 }).toContain("draining");
  gate.resolve();
  await closed;
  expect(await Promise.all(ids.map((id) => old.jobs.job("work", id).result()))).toEqual([
    ["old", 0],
    ["next", 0],
    ["next", 0],
    ["next", 0],
  ]);
  expect([steps, old.seen.failed, kinds(old.seen)]).toEqual([
    ["one old", "two next"],
    [],
    ["abortIgnored"],
  ]);
});

test("start waits out an outage, until the worker is closed", async () => {
  const relay = await openRelay();
  Object.assign(relay, { target: stage.url, isCut: true });
  const app = { ...(await stage.newApp()), url: relay.url };
  const [patient, closed] = [watched(app), watched(app)];
  const starts = [patient, closed].map(({ worker }) =>
    worker.handle(hangsOnce("patient").task).start(),
  );
  const rejected = expect(starts[1]).rejects.toThrow("closed");
  await expect.poll(() => patient.seen.problem[0]?.message).toContain("unreachable");
  await Promise.all([closed.worker.close(), rejected]);
  relay.isCut = false;
  await starts[0];
});

test("if the thread dies, its attempts abort, and a new incarnation runs them without another setup", async () => {
  const { worker, jobs, seen } = watched(await stage.newApp());
  const { task, aborted } = hangsOnce("survives");
  const created = once(process, "worker") as Promise<[Worker]>;
  await worker.handle(task).start();
  const { id } = await jobs.enqueue("survives");
  await expect.poll(() => seen.started).toHaveLength(1);
  await (await created)[0].terminate();
  expect(await aborted).toMatchObject({ name: "AbortError" });
  expect([await jobs.job("survives", id).result(), kinds(seen)]).toEqual([1, ["restarted"]]);
});

test("if the token is revoked, the attempts abort and the worker stops", async () => {
  const app = await stage.newApp();
  const { worker, jobs, seen } = watched(app);
  const { task, aborted } = hangsOnce("revoked");
  await worker.handle(task).start();
  await jobs.enqueue("revoked");
  await expect.poll(() => seen.started).toHaveLength(1);
  await stage.admin.revokeTokens(app.app);
  await aborted;
  await expect.poll(() => kinds(seen)).toEqual(["stopped"]);
  await expect(worker.start()).rejects.toMatchObject({ code: "unauthorized" });
});

test("a worker that an operator has drained says so, and can start again", async () => {
  const { worker, jobs, seen } = watched(await stage.newApp());
  await worker.handle(defineTask({ name: "where", run: (_: unknown, ctx) => ctx.worker })).start();
  const where = async () => jobs.job("where", (await jobs.enqueue("where")).id).result();
  await stage.admin.drainWorker(String(await where()));
  await expect.poll(() => kinds(seen)).toEqual(["stopped"]);
  expect(seen.problem[0]?.message).toMatch(/drained it\. Call start again\.$/);
  await worker.start();
  await where();
});

test("after a partition the first recorded success counts, although both workers have emitted one", async () => {
  const relay = await openRelay();
  await using own = await Stage.start({
    journalUrl: "memory:",
    advertise: relay.url,
    lostAfterMs: 3_500,
  });
  relay.target = own.url;
  const app = await own.newApp();
  const [cutOff, other] = [watched({ ...app, url: relay.url }), watched(app)];
  const gate = Promise.withResolvers<string>();
  await cutOff.worker.handle(defineTask({ name: "race", run: () => gate.promise })).start();
  const job = other.jobs.job("race", (await other.jobs.enqueue("race")).id);
  await expect.poll(() => cutOff.seen.started).toHaveLength(1);
  relay.cut();
  gate.resolve("late");
  await other.worker.handle(defineTask({ name: "race", run: () => "recorded" })).start();
  expect(await job.result()).toBe("recorded");
  relay.isCut = false;
  await Promise.all([cutOff.worker.close(), other.worker.close()]);
  expect(await job.result()).toBe("recorded");
  expect([cutOff, other].map(({ seen }) => seen.succeeded[0]?.result)).toEqual([
    "late",
    "recorded",
  ]);
});

test("after a backup is restored, the attempts abort and a new incarnation starts", async () => {
  await using own = await Stage.start({});
  const { worker, jobs, seen } = watched(await own.newApp());
  const { task, aborted } = hangsOnce("restored");
  const backup = `${own.dir}-backup`;
  onTestFinished(() => rm(backup, { recursive: true, force: true }));
  await own.restart(() => cp(own.dir, backup, { recursive: true }));
  await worker.handle(task).start();
  await jobs.enqueue("restored");
  await expect.poll(() => seen.started).toHaveLength(1);
  await own.restart(async () => {
    await rm(own.dir, { recursive: true });
    await cp(backup, own.dir, { recursive: true });
  });
  await aborted;
  await expect.poll(() => kinds(seen)).toEqual(["restarted"]);
  expect(await jobs.job("restored", (await jobs.enqueue("restored")).id).result()).toBe(1);
  await worker.close();
});

test("a job that ends with an unread event causes a problem, and one that has read its event does not", async () => {
  const { worker, seen } = watched(await stage.newApp());
  const sent = Promise.withResolvers<void>();
  const run = async (_: unknown, ctx: TaskContext) => {
    await ctx.unrecorded(() => sent.promise);
    return ctx.waitFor("paid", { timeout: "10ms" });
  };
  await worker.handle(defineTask({ name: "pay", run })).start();
  for (const id of ["paid", "payed"]) {
    await worker.jobs.enqueue("pay", null, { id });
    await worker.jobs.job("pay", id).send(id);
  }
  sent.resolve();
  expect(await worker.jobs.job("pay", "paid").result()).toBe(true);
  expect(await worker.jobs.job("pay", "payed").result()).toBe(null);
  await expect
    .poll(() => seen.problem.map(({ message }) => message))
    .toEqual([expect.stringContaining('the event "payed", and never received "paid"')]);
});

// Attempts that ignore their abort in a hosted worker (H8). The worker's thread has its own clock, so this takes 30 s.

import { expect, test } from "vitest";
import { run } from "../../../src/cli/fakes.fixture.ts";
import { defineTask, type TaskContext } from "../../../src/worker/hosted/index.ts";
import { Stage, untilAborted, watched } from "./stage.ts";

const patiently = { timeout: 90_000 };

test("attempts that ignore their abort keep their keys, free their places, and end when they stop or are abandoned", async () => {
  await using stage = await Stage.start();
  const { worker, jobs, seen } = watched(await stage.newApp());
  const env = { SKEIN_URL: stage.url, SKEIN_TOKEN: stage.token };
  const skein = (args: string) => run(args, { env });
  const log: string[] = [];
  const gate = Promise.withResolvers<void>();
  const hang = async (name: string, ctx: TaskContext) => {
    log.push(`${name} ${ctx.attempt}`);
    if (ctx.attempt === 1) await gate.promise;
  };
  const acts: Record<string, (ctx: TaskContext) => unknown> = {
    late: (ctx) => hang("late", ctx),
    cancelled: (ctx) => hang("cancelled", ctx),
    step: (ctx) => ctx.step("a", () => hang("step", ctx), { timeout: "10ms" }),
    async abandoned(ctx) {
      await hang("abandoned", ctx);
      if (ctx.attempt === 1)
        await jobs.enqueue("work", "extra").catch(({ code }) => log.push(code));
    },
  };
  worker.setConcurrency({ queue: "default" }, 4);
  worker.handle(
    defineTask({
      name: "work",
      retry: { attempts: 2, backoff: 0 },
      run: (act: string, ctx) => acts[act]?.(ctx) ?? void log.push(act),
      undo: (act) => void log.push(`undo ${act}`),
    }),
  );
  await worker.start();
  const ids: Record<string, string> = {};
  for (const id of Object.keys(acts)) {
    const timeouts = id === "late" || id === "abandoned" ? { run: "200ms" } : {};
    const concurrency = { key: id, limit: 1, hold: id === "late" };
    ids[id] = (await jobs.enqueue("work", id, { id, concurrency, timeouts })).jobId;
    await jobs.enqueue("work", `after ${id}`, { concurrency });
  }
  await expect.poll(() => log.length).toBe(4);
  await jobs.job("work", "cancelled").cancel();
  await jobs.enqueue("work", "unrelated");
  for (const command of ["why", "job get"])
    expect((await skein(`${command} ${ids["cancelled"]}`)).stdout).toContain("still running");
  expect((await jobs.job("work", "cancelled").view()).stillRunningOn).toHaveLength(1);
  expect((await skein(`task abandon ${ids["late"]}`)).stderr).toContain("not overdue");

  await expect.poll(async () => (await skein("status")).stdout, patiently).toMatch(/4\s+attempts/);
  await expect.poll(() => log.slice(4)).toEqual(["unrelated"]);
  expect(seen.problem.filter(({ kind }) => kind === "abortIgnored")).toHaveLength(4);
  expect((await jobs.job("work", "late").view()).phase).toBe("running");
  for (const id of Object.values(ids))
    expect((await skein(`why ${id}`)).stdout).toContain("skein task abandon");

  expect((await skein(`task abandon ${ids["abandoned"]}`)).stderr).toContain("Attempt 1 of task");
  await expect.poll(() => log.slice(5).toSorted()).toEqual(["abandoned 2", "after abandoned"]);
  await jobs.job("work", "abandoned").result();
  expect((await skein(`task abandon ${ids["abandoned"]}`)).stderr).toContain("no running attempt");

  gate.resolve();
  await Promise.all(["late", "step"].map((id) => jobs.job("work", id).result()));
  await expect
    .poll(() => log.slice(7).toSorted())
    .toEqual(["after cancelled", "after late", "after step", "attempt_over", "undo cancelled"]);
  await expect.poll(async () => (await skein("status")).stdout).not.toContain("abort");
});

test("an aborted attempt starts no job unless it is reacting to its signal, and does not succeed without that job", async () => {
  await using stage = await Stage.start();
  const { worker, jobs, seen } = watched(await stage.newApp());
  const timedOut = Promise.withResolvers<void>();
  const notes: unknown[] = [];
  const policy = { timeouts: { run: "100ms" }, retry: { attempts: 1 } };
  worker.handle(defineTask({ name: "note", run: (text) => void notes.push(text) }));
  worker.handle(
    defineTask({
      name: "ignores",
      ...policy,
      run: () => timedOut.promise.then(() => void jobs.enqueue("note", "unawaited")),
    }),
  );
  worker.handle(
    defineTask({
      name: "reacts",
      ...policy,
      async run(_: null, { signal }) {
        await untilAborted(signal).catch(() => jobs.enqueue("note", "cleanup"));
        timedOut.resolve();
      },
    }),
  );
  await worker.start();
  await jobs.enqueue("ignores", null, { id: "1" });
  await expect.poll(() => seen.started).toHaveLength(1);
  await jobs.enqueue("reacts", null);
  await expect(jobs.job("ignores", "1").result()).rejects.toThrow("run timeout");
  await expect.poll(() => notes).toEqual(["cleanup"]);
  expect(seen.problem.map(({ message }) => message).join()).toContain("no further job");
});

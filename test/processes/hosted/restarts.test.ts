// What an orderly restart of a hosted worker does to running and suspended jobs.

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { defineTask } from "../../../src/worker/hosted/index.ts";
import { Stage, watched } from "./stage.ts";

let stage: Stage;
beforeAll(async () => void (stage = await Stage.start()));
afterAll(() => stage[Symbol.asyncDispose]());

test("a step that a close cuts short runs again with its key, and after a cancel its undo gets the value", async () => {
  const app = await stage.newApp();
  const keys: string[] = [];
  const undone: unknown[] = [];
  const reply = defineTask({
    name: "reply",
    run: (_: null, ctx) =>
      ctx.step("answer", async () => {
        keys.push(ctx.stepKey("answer"));
        await once(ctx.signal, "abort");
        // This is too large for the journal.
        return String(keys.length).repeat(100_000);
      }),
    undo: (_input, _ctx, { values }) => void undone.push(values["answer"]),
  });
  const [old, next] = [watched(app), watched(app)];
  await old.worker.handle(reply).start();
  await old.jobs.enqueue("reply", null, { id: "1" });
  await expect.poll(() => keys).toHaveLength(1);
  await old.worker.close({ grace: 1 });
  await next.worker.handle(reply).start();
  await expect.poll(() => keys).toEqual([keys[0], keys[0]]);
  await next.jobs.job("reply", "1").cancel();
  await expect.poll(() => undone).toEqual(["2".repeat(100_000)]);
});

test("a close wakes no suspended flow, and without a version a removed step delays none", async () => {
  const app = await stage.newApp();
  let notifies = true;
  const order = defineTask({
    name: "order",
    queue: "orders",
    async run(_: null, ctx) {
      await ctx.step("reserve", () => 1);
      if (notifies) await ctx.step("notify", () => 2);
      await ctx.unrecorded(() => sleep(1));
      await ctx.waitFor("paid", { timeout: "1d" });
    },
  });
  const ids = Array.from({ length: 120 }, (_, n) => String(n));
  const [old, next] = [watched(app), watched(app)];
  const counts = () => old.jobs.queue("orders").counts();
  await old.worker.handle(order).start();
  await Promise.all(ids.map((id) => old.jobs.enqueue("order", null, { id })));
  await expect.poll(counts).toMatchObject({ suspended: ids.length });
  await old.worker.close();
  expect(await counts()).toMatchObject({ suspended: ids.length });
  notifies = false;
  await next.worker.handle(order).start();
  await Promise.all(ids.map((id) => next.jobs.job("order", id).send("paid")));
  await expect.poll(() => next.seen.succeeded).toHaveLength(ids.length);
  expect([next.seen.started.length, next.seen.log]).toEqual([ids.length, []]);
});

test.each([
  ["production", undefined, [expect.stringContaining("has no version")]],
  ["production", "4f2a", []],
  ["development", undefined, []],
])("only production needs a version: %s, %s", async (mode, version, warnings) => {
  vi.stubEnv("NODE_ENV", mode);
  onTestFinished(() => void vi.unstubAllEnvs());
  const app = await stage.newApp();
  const { worker, seen } = watched({ ...app, version });
  await worker.handle(defineTask({ name: app.app, run() {} })).start();
  expect(seen.problem.map(({ message }) => message)).toEqual(warnings);
});

// A stall, as its user meets it. The rule itself is tested in src/master/health/progress and in the liveness seeds.

import { expect, onTestFinished, test, vi } from "vitest";
import { run } from "../../../src/cli/fakes.fixture.ts";
import { Activity } from "../../../src/master/workers/activity.ts";
import { pastLimits } from "../../../src/protocol/limits/past.ts";
import { defineTask } from "../../../src/worker/hosted/index.ts";
import { Stage, watched } from "./stage.ts";

test("a hung queue is reported everywhere, fails no probe, and is healthy again once it moves", async () => {
  const { stallMs, stallAfterMs, alertAfterMs, alertGraceMs } = pastLimits;
  Object.assign(pastLimits, {
    stallMs: 2_000,
    stallAfterMs: 3_000,
    alertAfterMs: 1_000,
    alertGraceMs: 1_000,
  });
  onTestFinished(
    () => void Object.assign(pastLimits, { stallMs, stallAfterMs, alertAfterMs, alertGraceMs }),
  );
  await using stage = await Stage.start();
  const { worker, jobs, seen } = watched(await stage.newApp());
  const [repaired, alerted] = [Promise.withResolvers<void>(), Promise.withResolvers<unknown>()];
  worker.setConcurrency({ queue: "default" }, 1);
  worker.handle(
    defineTask({ name: "call", run: (hangs: boolean) => (hangs ? repaired.promise : undefined) }),
  );
  worker.handle(defineTask({ name: "alert", run: (event) => alerted.resolve(event) }));
  await worker.start();
  await stage.admin.setHook("alert", { on: ["trouble.began"], task: "alert" });
  await jobs.job("call", (await jobs.enqueue("call", false)).id).result();
  const env = { SKEIN_URL: stage.url, SKEIN_TOKEN: stage.token };
  const skein = (args: string) => run(args, { env });
  const get = (path: string) =>
    fetch(stage.url + path, { headers: { authorization: `Bearer ${stage.token}` } });
  expect((await skein("doctor")).code).toBe(0);

  const hung = (await jobs.enqueue("call", true)).jobId.slice(0, 8);
  const waiting = await jobs.enqueue("call", false);
  const namesIt = expect.stringContaining(`job ${hung} (call) has made no progress`);
  expect(await alerted.promise).toMatchObject({ trouble: { name: "WorkStalled", text: namesIt } });
  await expect.poll(() => seen.problem.map(({ message }) => message)).toEqual([namesIt]);
  expect(await stage.admin.status()).toMatchObject({ verdict: namesIt });
  expect(await stage.admin.overview()).toMatchObject({ attention: [{ text: namesIt }] });
  expect(await skein("doctor")).toMatchObject({ code: 1 });
  expect(JSON.parse((await skein(`why ${waiting.jobId} --json`)).stdout)).toMatchObject({
    verdict: namesIt,
    forecast: { ms: null },
    change: [{ command: `skein logs ${hung}` }],
  });
  expect(await (await get("/metrics")).text()).toContain('skein_queue_stalled{queue="default"} 1');
  for (const probe of ["/livez", "/readyz", "/leaderz"]) expect((await get(probe)).ok).toBe(true);

  repaired.resolve();
  await jobs.job("call", waiting.id).result();
  await expect.poll(async () => (await stage.admin.status()).verdict).toMatch(/^Healthy/);
  expect((await skein("doctor")).code).toBe(0);
});

test("a worker reports output and a step's timeout, and neither as an advance", async () => {
  const signsOf = vi.spyOn(Activity.prototype, "signsOf");
  onTestFinished(() => signsOf.mockRestore());
  await using stage = await Stage.start();
  const { worker, jobs } = watched(await stage.newApp());
  const repaired = Promise.withResolvers<void>();
  worker.handle(
    defineTask({
      name: "call",
      run: (_: null, ctx) => {
        ctx.log.info("waiting");
        return ctx.step("call", () => repaired.promise, { timeout: "20m" });
      },
    }),
  );
  await worker.start();
  await jobs.enqueue("call", null);
  await expect
    .poll(() => signsOf.mock.results.at(-1)?.value, { timeout: 30_000 })
    .toEqual({ advancedAt: undefined, printedAt: expect.any(Number), stepTimeoutMs: 1_200_000 });
  repaired.resolve();
});

// Several workers in one process, as after a hot reload. test/processes/local/hot-reload.test.ts has real dev servers.

import { afterAll, expect, test } from "vitest";
import { defineTask } from "../../../src/worker/hosted/index.ts";
import { Stage, untilAborted, watched } from "./stage.ts";

const stage = await Stage.start();
afterAll(() => stage[Symbol.asyncDispose]());

const reloading = async () => ({ ...(await stage.newApp()), reloadKey: "jobs" });

test("an edit during a step repeats nothing, and running and suspended jobs continue on the new code", async () => {
  const options = await reloading();
  const charges: string[] = [];
  const open = Promise.withResolvers<void>();
  const load = (edit: number) =>
    watched(options).worker.handle(
      defineTask({
        name: "order",
        // The default version depends on the settings, so the third edit returns to that of the first.
        retry: { attempts: 1 + (edit % 2) },
        async run(_: unknown, ctx) {
          await ctx.step("charge", async () => {
            charges.push(`${ctx.id} ${edit}`);
            if (ctx.id === "running") await open.promise;
          });
          if (ctx.id === "suspended") await ctx.waitFor("paid", { timeout: "1h" });
          return ctx.step("ship", () => edit);
        },
      }),
    );
  await load(1).start();
  const old = load(2);
  await old.start();
  const ids = ["running", "suspended"];
  for (const id of ids) await old.jobs.enqueue("order", null, { id });
  const results = Promise.all(ids.map((id) => old.jobs.job("order", id).result()));
  await expect.poll(() => charges).toHaveLength(2);
  await load(3).start();
  open.resolve();
  await old.jobs.job("order", "suspended").send("paid", 1);
  expect(await results).toEqual([3, 3]);
  expect(charges.toSorted()).toEqual(["running 2", "suspended 2"]);
});

test("after edits in quick succession, the first producer reaches the last task, and nothing is reported", async () => {
  const options = await reloading();
  const first = watched(options);
  const all = [first, watched(options), watched(options), watched(options)];
  const starts = [];
  for (const [edit, { worker }] of all.entries()) {
    starts.push(worker.handle(defineTask({ name: `renamed${edit}`, run: () => edit })).start());
    await new Promise(setImmediate);
  }
  const { id } = await first.jobs.enqueue("renamed3", null);
  expect(await first.jobs.job("renamed3", id).result()).toBe(3);
  await Promise.all(starts);
  expect(all.flatMap(({ seen }) => seen.problem)).toEqual([]);
});

test("a replaced worker keeps its running job until a close, whose grace period then applies", async () => {
  const options = await reloading();
  const running = Promise.withResolvers<AbortSignal>();
  const task = defineTask({
    name: "endless",
    run(_: unknown, { signal }) {
      running.resolve(signal);
      return untilAborted(signal);
    },
  });
  const [old, { worker }] = [watched(options), watched(options)];
  await old.worker.handle(task).start();
  await old.jobs.enqueue("endless", null);
  const signal = await running.promise;
  await worker.handle(task).start();
  expect(signal.aborted).toBe(false);
  await worker.close({ grace: 0 });
  expect(signal.aborted).toBe(true);
});

test("the jobs that wait behind a running one, and its retry, run the new code", async () => {
  const options = await reloading();
  const [running, open] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const load = (edit: number) =>
    watched(options)
      .worker.setConcurrency({ task: "queued" }, 1)
      .handle(
        defineTask({
          name: "queued",
          retry: { attempts: 2 },
          async run(blocks: boolean) {
            if (!blocks || edit > 1) return edit;
            running.resolve();
            await open.promise;
            throw new Error("a bug that the edit fixes");
          },
        }),
      );
  const old = load(1);
  await old.start();
  const enqueue = (blocks: boolean) => old.jobs.enqueue("queued", blocks);
  const enqueueTen = () => Promise.all(Array.from({ length: 10 }, () => enqueue(false)));
  const resultsOf = (jobs: readonly { id: string }[]) =>
    Promise.all(jobs.map(({ id }) => old.jobs.job("queued", id).result()));
  // The leader sends jobs ahead once it knows that they are short.
  await resultsOf(await enqueueTen());
  const blocker = await enqueue(true);
  await running.promise;
  const waiting = await enqueueTen();
  await load(2).start();
  expect(await resultsOf(waiting)).toEqual(Array(10).fill(2));
  open.resolve();
  expect(await resultsOf([blocker])).toEqual([2]);
});

test.each([
  { keys: [undefined, undefined], reports: 1 },
  { keys: [undefined, "jobs"], reports: 1 },
  { keys: ["mail", "jobs"], reports: 0 },
])(
  "workers with the keys $keys both run a task, with $reports reports",
  async ({ keys, reports }) => {
    const access = await stage.newApp();
    const name = `shared-${access.app}`;
    const both = keys.map((reloadKey) => watched({ ...access, reloadKey }));
    for (const [i, { worker, jobs }] of both.entries()) {
      worker.handle(defineTask({ name, run: (_: unknown, ctx) => untilAborted(ctx.signal) }));
      await worker.setConcurrency({ task: name }, 1).start();
      worker.handle(defineTask({ name: `${name}-${i}`, run: () => i }));
      await jobs.enqueue(name, null);
    }
    await expect.poll(() => both.map(({ seen }) => seen.started.length)).toEqual([1, 1]);
    const report = { kind: "warning", message: expect.stringContaining(`also handles ${name}.`) };
    expect(both.flatMap(({ seen }) => seen.problem)).toEqual(Array(reports).fill(report));
  },
);

import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Skein } from "../sdk/index.ts";
import { startTestCluster, type TestCluster } from "./cluster.ts";
import { viaJob } from "./flow-service.fixture.ts";
import * as tasks from "./flows.fixture.ts";

let cluster: TestCluster;
let skein: Skein;
beforeAll(async () => {
  cluster = await startTestCluster({ cpus: 1 });
  skein = cluster.skein;
});
afterAll(() => cluster[Symbol.asyncDispose]());

const childrenOf = (id: string) => skein.client.jobs({ filter: `parent:${id}` });

describe("ctx.skein on one cpu", () => {
  // The keys of this object are its ways.
  const ways = Object.keys(tasks.waysToWait) as (keyof typeof tasks.waysToWait)[];
  test.each(ways)("a parent lends its cpu while it waits by %s", async (way) => {
    expect(await skein.run(tasks.waits, way)).toBe(4);
  });

  test("a parent waits for more children at once than it has connections", async () => {
    expect(await skein.run(tasks.fansOut, 100)).toBe((99 * 100 * 199) / 6);
  });

  test("a second attempt with other options sees the same outcomes, and not those of a step", async () => {
    const { inside, first, second } = await skein.run(tasks.tolerates, null);
    expect(second).toEqual(first);
    expect(second).not.toContain(inside);
  });

  test("a child that fails its parent runs again, although a pool has begun the next submit", async () => {
    const parent = await skein.submit(tasks.pools, null);
    await parent.wait();
    const { items } = await childrenOf(parent.id);
    expect(items.map(({ task }) => task).toSorted()).toEqual(["fails", "fails", "square"]);
  });

  test("a race is won by a child that has no long-poll permit, and the others go on", async () => {
    const parent = await skein.submit(tasks.races, 40);
    expect(await parent.result()).toBe(49);
    const { items } = await childrenOf(parent.id);
    expect(items.filter(({ ended }) => ended === null)).toHaveLength(40);
  });

  test("a child whose signal is aborted is cancelled before its parent succeeds", async () => {
    const parent = await skein.submit(tasks.aborts, null);
    await parent.result();
    const { items } = await childrenOf(parent.id);
    expect(items.map(({ state }) => state).toSorted()).toEqual(["cancelled", "succeeded"]);
  });

  test("submits without await are made before the parent succeeds", async () => {
    const parent = await skein.submit(tasks.forgets, 30);
    await parent.result();
    expect((await childrenOf(parent.id)).total).toBe(31);
  });

  test("a submit without await that is refused fails its own attempt", async () => {
    await expect(skein.run(tasks.forgetsWrongly, null)).rejects.toThrow(/unhandled.*priority/s);
  });

  test("a parent catches the failure of its child as a SkeinError", async () => {
    expect(await skein.run(tasks.catches, null)).toEqual(["task_failed", "RangeError: no good"]);
  });

  test.each([
    ["late", "Task late is not in the bundle of picks: import it there."],
    ["twin", "The bundle of picks has several tasks named twin."],
    ["shadowed", "The bundle of picks has several tasks named waits."],
  ] as const)("a child that another slot would not find is refused: %s", async (which, message) => {
    await expect(skein.run(tasks.picks, which)).rejects.toThrow(message);
  });

  test("the connection of an attempt that has ended submits nothing", async () => {
    const results = await (await skein.map(tasks.keeps, [1, 2, 3, 4, 5])).results();
    expect(new Set(results.filter((code) => code !== null))).toEqual(new Set(["attempt_over"]));
  });

  test("a slot keeps neither the connections nor the timers of earlier parents", async () => {
    const job = await skein.map(
      tasks.leaks,
      Array.from({ length: 20 }, (_, n) => n),
    );
    const found: { before: number; held: number; timers: number }[] = [];
    for await (const outcome of job.outcomes())
      if (outcome.state === "failed") found.push(JSON.parse(outcome.error.message));
    const most = (name: keyof (typeof found)[number]) => Math.max(...found.map((one) => one[name]));
    expect(most("before")).toBeGreaterThan(4);
    expect(most("held")).toBeLessThanOrEqual(2);
    expect(most("timers")).toBeLessThanOrEqual(2);
  });

  test("a second attempt finds its children, and gets one in parts only when all parts are equal", async () => {
    const parent = await skein.submit(tasks.triesTwice, null);
    const result = await parent.result();
    expect(result).toEqual({ values: await skein.kept("first-values"), isNew: false, seen: [60] });
    expect((await childrenOf(parent.id)).total).toBe(2);
  });

  test.each([100, 3_000_000])(
    "files and values of %i bytes go to a child and back",
    async (size) => {
      const { file, pad, last } = await skein.run(tasks.passesFiles, size);
      expect([pad, last, (await file.text()).at(-1), file.size]).toEqual([size, "X", "X", size]);
    },
  );

  test("a child has its parent's queue and priority, unless its submit names others", async () => {
    const ids = await skein.run(tasks.inherits, null, { queue: "film", priority: 7 });
    const jobs = await Promise.all(ids.map((id) => skein.job(id).view()));
    expect(jobs.slice(0, 2)).toMatchObject([
      { queue: "film", priority: 7 },
      { queue: "other", priority: 0 },
    ]);
    expect(jobs.map(({ childOf }) => childOf !== undefined)).toEqual([true, true, false]);
  });

  test("connect() in setup is refused, because its result would outlast the attempt", async () => {
    await expect(skein.run(tasks.connectsInSetup, null)).rejects.toThrow("outside a task's `run`");
  });

  test("a service runs jobs from its own bundle, in a function and in its handler", async () => {
    const file = fileURLToPath(new URL("./flow-service.fixture.ts", import.meta.url));
    await skein.serve(file, { name: "web", needs: { cpu: 0 } });
    expect(await skein.call(viaJob, 4)).toBe(8);
    expect(await (await skein.fetch("web")).json()).toBe(42);
  });
});

describe("the options of flows", () => {
  test("a submit that is skipped gets the earlier job, and neither feeds nor cancels it", async () => {
    const options = { unique: "only", overlap: "skip", delay: "1h" } as const;
    const first = await skein.submit(tasks.square, 1, options);
    const stop = new AbortController();
    const again = { ...options, signal: stop.signal };
    function* endless() {
      for (;;) yield 1;
    }
    const handles = [
      await skein.submit(tasks.square, 2, again),
      await skein.map(tasks.square, [2, 3], again),
      await skein.map(tasks.square, endless(), again),
    ];
    expect(first.isNew).toBe(true);
    for (const handle of handles) expect(handle).toMatchObject({ id: first.id, isNew: false });
    const running = skein.run(tasks.square, 2, again);
    // Meanwhile the submit of `run` reaches the master.
    await skein.run(tasks.square, 2);
    stop.abort();
    await expect(running).rejects.toThrow("aborted");
    expect(await first.job.view()).toMatchObject({ tasks: 1, ended: null });
  });

  test("a job that comes after any end of another runs when that one is cancelled", async () => {
    const first = await skein.submit(tasks.square, 1, { delay: "1h" });
    const hook = await skein.submit(tasks.square, 3, { after: [{ id: first.id, on: "ended" }] });
    await first.cancel();
    expect(await hook.result()).toBe(9);
  });

  test("held tasks run again in their own job, one or all", async () => {
    const job = await skein.map(tasks.shy, [1, 2, 3]);
    await expect.poll(async () => (await job.view()).asks?.tasks).toBe(3);
    await job.retryTask(1);
    expect((await job.view()).asks?.tasks).toBe(2);
    expect(await job.retry()).toMatchObject({ id: job.id, isNew: false });
    expect(await job.results()).toEqual([1, 2, 3]);
  });
});

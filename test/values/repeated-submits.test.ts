// A task that runs again gets the same job from each submit, and sees its children end in the same order (F2, F3, Q10).

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { defineTask, type Duration, type TaskContext } from "../../src/sdk/index.ts";
import { startHosted } from "./hosted.ts";

/** `run` counts from 1, across attempts. */
type Program = (ctx: TaskContext, run: number) => Promise<unknown>;

let program: Program;
let runs = 0;
let gates = new Map<string, PromiseWithResolvers<void>>();
const gate = (name: string) => gates.getOrInsertComputed(name, () => Promise.withResolvers());
const pass = (name: string) => gate(name).promise;
const open = (name: string) => gate(name).resolve();

const ownId = defineTask({ name: "ownId", run: (_: unknown, ctx) => ctx.job });
const gated = defineTask({ name: "gated", run: (name: string) => pass(name).then(() => name) });
let arrivals = 0;
const meet = defineTask({
  name: "meet",
  run: (count: number) => (++arrivals === count ? open("all") : pass("all")),
});
const parent = defineTask({
  name: "parent",
  retry: { attempts: 4, backoff: 0 },
  run: (_: null, ctx) => program(ctx, ++runs),
});

let cluster: Awaited<ReturnType<typeof startHosted>>;
beforeAll(async () => {
  cluster = await startHosted([parent, ownId, gated, meet]);
});
afterAll(() => cluster[Symbol.asyncDispose]());

function fail(): never {
  throw new Error("planned");
}

async function resultOf(given: Program, before?: () => Promise<unknown>): Promise<unknown> {
  [program, runs, gates] = [given, 0, new Map()];
  await before?.();
  const { id } = await cluster.worker.jobs.enqueue("parent", null);
  return cluster.worker.jobs.job("parent", id).result();
}

/** Returns what the program has found in its first attempt, and in a replay after a later step. */
async function inBothRuns(find: Program, before?: () => Promise<unknown>): Promise<unknown[]> {
  const found: unknown[] = [];
  await resultOf(async (ctx, run) => {
    found.push(await find(ctx, run));
    await ctx.step("next", () => {});
    if (run === 1) fail();
  }, before);
  return found;
}

describe("equal submits", () => {
  test("keep their children, although a later call is ready to be sent first", async () => {
    const [first, replayed] = await inBothRuns(async ({ skein }, run) => {
      // A map needs longer to prepare its request.
      const ways = [() => skein.map(ownId, [0]), () => skein.submit(ownId, 0)];
      const handles = await Promise.all((run === 1 ? ways : ways.reverse()).map((way) => way()));
      return handles.map(({ id }) => id);
    });
    expect(replayed).toEqual(first);
  });

  test("keep their children, although their options are spelled differently", async () => {
    const [first, replayed] = await inBothRuns(async ({ skein }, run) => {
      const ways = [
        (delay: Duration) => skein.map(ownId, [0], { delay }),
        (delay: Duration) => skein.submit(ownId, 0, { delay }),
      ];
      const ordered = run === 1 ? ways : ways.reverse();
      const handles = await Promise.all(ordered.map((way, i) => way(i === 0 ? "1s" : 1_000)));
      return handles.map(({ id }) => id);
    });
    expect(replayed).toEqual(first);
  });

  test("keep their children, although lazy maps are sent in another order", async () => {
    const [first, replayed] = await inBothRuns(async ({ skein }, run) => {
      async function* inputs(isLate: boolean) {
        if (isLate) await pass(`sent in ${run}`);
        yield 0;
      }
      const onJob = () => open(`sent in ${run}`);
      const maps = [1, 2].map((lateIn) => skein.map(ownId, inputs(run === lateIn), { onJob }));
      return (await Promise.all(maps)).map(({ id }) => id);
    });
    expect(replayed).toEqual(first);
  });

  test("run concurrently", async () => {
    await resultOf(({ skein }) => Promise.all([3, 3, 3].map((count) => skein.run(meet, count))));
    expect([runs, arrivals]).toEqual([1, 3]);
  });
});

describe("a replay has the same winner in a race", () => {
  type Wait = (ctx: TaskContext, name: string) => Promise<unknown>;

  /** In the first attempt, the loser ends after the race, and before the step that follows. */
  async function decided(racers: Promise<unknown>[], loser: string) {
    const winner = await Promise.race(racers);
    open(loser);
    await Promise.all(racers);
    return winner;
  }

  test.each<[string, Wait]>([
    ["runs", ({ skein }, name) => skein.run(gated, name)],
    ["submits", ({ skein }, name) => skein.submit(gated, name).then((one) => one.result())],
    ["maps", async ({ skein }, name) => (await (await skein.map(gated, [name])).results())[0]],
    [
      "streams",
      async ({ skein }, name) =>
        (await (await skein.map(gated, [name])).resultsInOrder().next()).value,
    ],
    [
      "enqueued jobs",
      async (_, name) => {
        const { jobs } = cluster.worker;
        return jobs.job("gated", (await jobs.enqueue("gated", name)).id).result();
      },
    ],
    [
      "jobs that are named by their ids",
      async ({ skein }, name) =>
        (await skein.job((await skein.submit(gated, name)).id).results())[0],
    ],
  ])("of two %s", async (_, wait) => {
    const winners = await inBothRuns((ctx) => {
      open("fast");
      return decided([wait(ctx, "slow"), wait(ctx, "fast")], "slow");
    });
    expect(winners).toEqual(["fast", "fast"]);
  });

  test.each(["child", "step"])("of a child and a step that the %s has won", async (winner) => {
    const winners = await inBothRuns((ctx) => {
      open(winner);
      const step = ctx.step("own", () => pass("step").then(() => "step"));
      const loser = winner === "child" ? "step" : "child";
      return decided([ctx.skein.run(gated, "child"), step], loser);
    });
    expect(winners).toEqual([winner, winner]);
  });

  test("of the task's first concurrent requests, which follow a single one of their kind", async () => {
    const { jobs } = cluster.worker;
    const result = (id: string) => jobs.job("gated", id).result();
    const winners = await inBothRuns(
      async () => {
        open("fast");
        await result("fast");
        return decided([result("slow"), result("fast")], "slow");
      },
      () => jobs.enqueueMany(["slow", "fast"].map((id) => ({ task: "gated", input: id, id }))),
    );
    expect(winners).toEqual(["fast", "fast"]);
  });

  test("of an enqueue and a step", async () => {
    const winners = await inBothRuns((ctx) => {
      const step = ctx.step("own", () => pass("step").then(() => "step"));
      return decided([step, cluster.worker.jobs.enqueue("ownId", 0).then(() => "enqueue")], "step");
    });
    expect(winners).toEqual(["enqueue", "enqueue"]);
  });

  test("and a map may read a stream beside an open wait", async () => {
    const found = await inBothRuns(async ({ skein, waitFor }) => {
      void waitFor("cancelled", { timeout: "1h" });
      for (const name of ["a", "b"]) open(name);
      const first = await skein.map(gated, ["a", "b"]);
      return (await skein.map(gated, first.resultsInOrder())).results();
    });
    expect(found).toEqual([
      ["a", "b"],
      ["a", "b"],
    ]);
  });

  test("whose loser ends only after the attempt", async () => {
    const winners = await inBothRuns(async ({ skein, unrecorded }, run) => {
      open(run === 1 ? "fast" : "slow");
      const [slow, fast] = [await skein.submit(gated, "slow"), await skein.submit(gated, "fast")];
      if (run > 1) await unrecorded(() => cluster.skein.job(slow.id).wait());
      return Promise.race([slow.result(), fast.result()]);
    });
    expect(winners).toEqual(["fast", "fast"]);
  });

  test("of a child and a wait, although the attempt is suspended before its next call", async () => {
    const raced = Promise.withResolvers<string>();
    const ending = resultOf(async ({ skein, waitFor, step, id }) => {
      open("child");
      const event = waitFor("late", { timeout: "1h" }).then(() => "event");
      const winner = await Promise.race([skein.run(gated, "child"), event]);
      raced.resolve(id ?? "");
      await event;
      return step("next", () => winner);
    });
    const job = cluster.worker.jobs.job("parent", await raced.promise);
    await expect.poll(async () => (await job.view()).suspended).toBeDefined();
    await job.send("late", true);
    expect([await ending, runs]).toEqual(["child", 2]);
  });

  test("and an unrecorded call may await a child", async () => {
    const found = await inBothRuns((ctx) => {
      open("child");
      const child = ctx.skein.run(gated, "child");
      return ctx.unrecorded(() => child);
    });
    expect(found).toEqual(["child", "child"]);
  });
});

describe("the result of a job whose id is reused", () => {
  const jobOf = (id: string) => cluster.worker.jobs.job("ownId", id);
  const start = (id: string, more = {}) =>
    cluster.worker.jobs.enqueue("ownId", 0, { id, reuseId: true, ...more });
  const finish = (id: string) => start(id).then(() => jobOf(id).result());
  const codeOf = (error: unknown): unknown => Object(error).code;

  /** Returns what the program has found before a step that does `change`, and in a replay. */
  async function around(find: Program, change: () => unknown, before?: () => Promise<unknown>) {
    const found: unknown[] = [];
    await resultOf(async (ctx, run) => {
      found.push(await find(ctx, run));
      await ctx.step("change", async () => void (await change()));
      if (run === 1) fail();
    }, before);
    return found;
  }

  test.each([
    ["has ended", "ended", finish],
    ["is still waiting", "waiting", (id: string) => start(id, { delay: "1h" })],
  ])("is the same in a replay, although the newer job %s", async (_, id, reuse) => {
    const first = await finish(id);
    const read = () => jobOf(id).result({ timeout: "5s" }).catch(codeOf);
    expect(await around(read, () => reuse(id))).toEqual([first, first]);
  });

  test("stays missing in a replay, and a wait for it stays expired", async () => {
    await start("late", { delay: "1h" });
    const read = (id: string) => jobOf(id).result({ timeout: 1 }).catch(codeOf);
    const found = await around(
      async () => [await read("missing"), await read("late")],
      () => Promise.all([finish("missing"), jobOf("late").cancel()]),
    );
    expect(found).toEqual(Array(2).fill(["not_found", "wait_expired"]));
  });

  test("is the newer one inside ctx.unrecorded", async () => {
    await finish("fresh");
    const read: Program = (ctx) => ctx.unrecorded(() => jobOf("fresh").result());
    const [first, replayed] = await around(read, () => finish("fresh"));
    expect(replayed).not.toBe(first);
  });

  test("is read again if its error has failed the attempt beside a running step", async () => {
    await start("cancelled", { delay: "1h" });
    await jobOf("cancelled").cancel();
    const result = await resultOf(async (ctx) => {
      const reuse = async () => pass("read").then(() => finish("cancelled"));
      const step = ctx.step("reuse", reuse);
      const reading = jobOf("cancelled").result();
      const [read] = await Promise.allSettled([reading.finally(() => open("read")), step]);
      return read.status === "fulfilled" ? read.value === (await step) : fail();
    });
    expect([result, runs]).toEqual([true, 2]);
  });

  test("is read again although a running step submits a child after that error has ended the function", async () => {
    await start("beside", { delay: "1h" });
    await jobOf("beside").cancel();
    const result = await resultOf(async (ctx) => {
      const step = ctx.step("reuse", async () => {
        await pass("ended");
        await ctx.skein.run(ownId, 0);
        return finish("beside");
      });
      try {
        return (await jobOf("beside").result()) === (await step);
      } finally {
        setImmediate(open, "ended");
      }
    });
    expect([result, runs]).toEqual([true, 2]);
  });

  test("is read again if the replay has made its calls before that error reached the function", async () => {
    await start("early", { delay: "1h" });
    await jobOf("early").cancel();
    const result = await resultOf(async (ctx, run) => {
      const reading = run === 1 ? undefined : jobOf("early").result();
      const steps = async () => {
        for (let n = 0; n < 20; n++) await ctx.step(`step ${n}`, () => n);
        if (run === 1) fail();
        return ctx.step("reuse", () => pass("read").then(() => finish("early")));
      };
      // The replay gets its first step only after this job has run, when the read has long ended.
      if (run === 2) void ctx.unrecorded(() => finish("delay"));
      const [read, reused] = await Promise.all([reading?.finally(() => open("read")), steps()]);
      return read === reused;
    });
    expect([result, runs]).toEqual([true, 3]);
  });

  test.each([
    ["the newer one in a retry from an earlier step", "start", 1],
    ["the same in a retry from a later step", "use", 0],
  ])("is %s", async (_, from, expected) => {
    const started: unknown[] = [];
    let isBroken = true;
    program = async (ctx) => {
      await ctx.step("start", async () => void started.push(await finish(from)));
      const read = await jobOf(from).result();
      await ctx.step("use", () => {});
      return isBroken ? fail() : read;
    };
    const { id } = await cluster.worker.jobs.enqueue("parent", null);
    const job = cluster.worker.jobs.job("parent", id);
    await expect(job.result()).rejects.toThrow("planned");
    isBroken = false;
    await finish(from);
    await job.retry({ from, later: "repeat" });
    expect(await job.result()).toBe(started[expected]);
  });

  test("cannot be read once the job is deleted, although its attempt has yet to stop", async () => {
    const { jobId } = await cluster.worker.jobs.enqueue("gated", "deleted", { id: "deleted" });
    await expect.poll(() => gates.has("deleted")).toBe(true);
    await cluster.worker.jobs.job("gated", "deleted").delete();
    const url = `${cluster.url}/v1/tasks/gated/jobs/deleted/result?job=${jobId}`;
    const response = await fetch(url, { headers: { authorization: `Bearer ${cluster.token}` } });
    open("deleted");
    expect(await response.json()).toMatchObject({ code: "not_found" });
  });

  test("parks the job if the earlier one is gone", async () => {
    await finish("gone");
    const refusal = Promise.withResolvers<unknown>();
    runs = 0;
    program = async (ctx, run) => {
      await jobOf("gone").result().catch(codeOf);
      const replace = async () => [await jobOf("gone").delete(), await finish("gone")];
      await ctx
        .step("replace", replace)
        .then(() => run > 1 && refusal.resolve("it ran"), refusal.resolve);
      fail();
    };
    const { id } = await cluster.worker.jobs.enqueue("parent", null);
    expect(await refusal.promise).toMatchObject({ code: "replay_diverged" });
    await cluster.worker.jobs.job("parent", id).cancel();
  });
});

describe("a stream whose items differ in a replay", () => {
  const lastProgress = async ({ skein }: TaskContext) =>
    (await Array.fromAsync((await skein.map(ownId, [0])).progress())).at(-1)?.done;

  test("may be read between steps while nothing else is pending", async () => {
    expect(await inBothRuns(lastProgress)).toEqual([1, 1]);
  });

  test("parks the job if it may have decided a race", async () => {
    const refusal = Promise.withResolvers<unknown>();
    program = async (ctx) => {
      await Promise.race([lastProgress(ctx), ctx.sleep("deadline", "1h")]);
      await ctx.step("next", () => refusal.resolve("it ran")).catch(refusal.resolve);
    };
    const { id } = await cluster.worker.jobs.enqueue("parent", null);
    expect(await refusal.promise).toMatchObject({ code: "unrecorded_await" });
    await cluster.worker.jobs.job("parent", id).cancel();
  });
});

describe("a detached submit", () => {
  const later = { detached: true, delay: "1h" } as const;
  const submit = async ({ skein }: TaskContext, input: unknown = 0) =>
    (await skein.submit(ownId, input, later)).id;

  /** Returns what the program has found in an attempt that then fails, and in the next one. */
  async function inBothTries(find: Program): Promise<unknown[]> {
    const found: unknown[] = [];
    await resultOf(async (ctx, run) => {
      found.push(await find(ctx, run));
      if (run === 1) fail();
    });
    return found;
  }

  test.each<[string, Program]>([
    ["one input", (ctx) => submit(ctx)],
    ["an iterator", async ({ skein }) => (await skein.map(ownId, [1, 2].values(), later)).id],
    [
      "a job that is then cancelled",
      async ({ skein }) => (await (await skein.submit(ownId, 0, later)).cancel()).id,
    ],
  ])("of %s is not repeated by a replay", async (_, find) => {
    const [first, replayed] = await inBothRuns(find);
    expect(replayed).toBe(first);
  });

  test("is not repeated by the next try of its step", async () => {
    const ids: string[] = [];
    await resultOf((ctx, run) =>
      ctx.step("notify", async () => {
        ids.push(await submit(ctx));
        if (run === 1) fail();
      }),
    );
    expect(ids).toEqual([ids[0], ids[0]]);
  });

  test("is matched by its input and its rank in a task without steps", async () => {
    const lists = [
      ["a", "b", "b"],
      ["b", "c", "b"],
    ];
    const found = await inBothTries((ctx, run) =>
      Promise.all((lists[run - 1] ?? []).map((input) => submit(ctx, input))),
    );
    const ids = found.flat();
    expect(ids.map((id) => ids.indexOf(id))).toEqual([0, 1, 2, 1, 4, 2]);
  });

  test("is matched by the outputs that it refers to", async () => {
    const [first, second] = await inBothTries(async ({ skein }) => {
      const { outputs } = await skein.map(ownId, [1]);
      const jobs = [
        await skein.submit(ownId, { outputs }, later),
        await skein.map(ownId, outputs, later),
      ];
      return jobs.map(({ id }) => id);
    });
    expect(second).toEqual(first);
  });

  test("from an iterator is refused by a retry, unless it has a key", async () => {
    const map = async ({ skein }: TaskContext, key?: string) =>
      (await skein.map(ownId, [1, 2].values(), { ...later, key })).id;
    await expect(inBothTries((ctx) => map(ctx))).rejects.toThrow(/already submitted this detached/);
    expect(runs).toBe(2);
    const [first, second] = await inBothTries((ctx) => map(ctx, "numbers"));
    expect(second).toBe(first);
  });

  test("whose source has thrown is refused by its step's next try", async () => {
    const notify: Program = (ctx, run) => {
      async function* inputs() {
        yield 1;
        await pass("opened");
        if (run === 1) fail();
      }
      const map = async () =>
        (await ctx.skein.map(ownId, inputs(), { ...later, onJob: () => open("opened") })).id;
      return ctx.step("notify", map, { retry: { attempts: 2, backoff: 0 } });
    };
    await expect(resultOf(notify)).rejects.toThrow(/has not received all of its inputs/);
  });

  test("returns a working handle of the earlier job", async () => {
    const found = await inBothTries(async ({ skein }) => {
      const { id, isNew, job } = await skein.submit(ownId, 0, later);
      return [isNew, (await job.view()).id === id];
    });
    expect(found).toEqual([
      [true, true],
      [false, true],
    ]);
  });

  test("creates a new job if the failed try has cancelled the first", async () => {
    const [first, second] = await inBothTries(async ({ skein }) => {
      const handle = await skein.submit(ownId, 0, later);
      await handle.cancel();
      return handle.id;
    });
    expect(second).not.toBe(first);
  });

  test("after a checkpoint does not get an equal job from before it", async () => {
    const [first, second] = await inBothTries(async (ctx) => {
      await ctx.lastCheckpoint();
      const id = await submit(ctx);
      await ctx.checkpoint(1, null);
      return id;
    });
    expect(second).not.toBe(first);
  });
});

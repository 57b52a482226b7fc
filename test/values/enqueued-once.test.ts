// A job that a task enqueues is created once, however often its step or attempt repeats (I24).

import { randomUUID } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { stepKey } from "../../src/hashes/step-key.ts";
import { createProducer } from "../../src/producer/index.ts";
import type { Enqueued, NamedJob, Producer } from "../../src/producer/index.ts";
import { skeinCurrent } from "../../src/protocol/data/slot-mark.ts";
import { defineTask, type TaskContext } from "../../src/sdk/index.ts";
import { startHosted } from "./hosted.ts";

/** `run` counts from 1, across attempts and manual retries. */
type Program = (ctx: TaskContext, run: number) => Promise<unknown>;

let program: Program;
let runs = 0;
/** Each test enqueues into its own queue, which no worker serves. */
let queue = "";
let jobs: Producer;
let cluster: Awaited<ReturnType<typeof startHosted>>;

const mail = defineTask({ name: "mail", run: () => {} });
const bill = defineTask({
  name: "bill",
  tenant: { from: "customer" },
  run: ({ run }: { customer: string; run: number }) => run,
});
const keyed = defineTask({ name: "keyed", run: (_: null, ctx) => ctx.stepKey("pay") });
const parent = defineTask({
  name: "parent",
  retry: { attempts: 4, backoff: 0, finalErrors: ["RangeError"] },
  run: (_: null, ctx) => program(ctx, ++runs),
});

/** A definition of 0.11.0 lacks the mark. */
const oldParent = { ...parent, name: "old-parent" };
Reflect.deleteProperty(oldParent, skeinCurrent);

beforeAll(async () => {
  cluster = await startHosted([parent, oldParent, mail, bill, keyed]);
  jobs = cluster.worker.jobs as Producer;
});
afterAll(() => cluster[Symbol.asyncDispose]());

function fail(type: new (message: string) => Error = Error): never {
  throw new type("planned");
}

async function start(given: Program, task = "parent") {
  [program, runs, queue] = [given, 0, randomUUID()];
  await jobs.queue(queue).set({ paused: true });
  const { id } = await jobs.enqueue(task, null);
  return jobs.job(task, id);
}

const send = (input: unknown, options = {}) => jobs.enqueue("mail", input, { queue, ...options });
const listOf = (...inputs: unknown[]) => inputs.map((input) => ({ task: "mail", input, queue }));
const sendMany = (...inputs: unknown[]) => jobs.enqueueMany(listOf(...inputs));

/** The inputs of the mails that wait, oldest first. */
async function waiting(): Promise<unknown[]> {
  const { jobs: all } = await jobs.queue(queue).list({ oldestFirst: true });
  return all.filter(({ state }) => state !== "cancelled").map(({ input }) => input);
}

async function mailsOf(given: Program): Promise<unknown[]> {
  await (await start(given)).result();
  return waiting();
}

/** Fails the first run after the program has finished. */
function twice(given: Program, type?: typeof RangeError): Program {
  return (ctx, run) => given(ctx, run).then((value) => (run === 1 ? fail(type) : value));
}

async function refusalOf(job: NamedJob): Promise<string | undefined> {
  const { attempts } = await cluster.skein.client.task((await job.view()).id, 0);
  return attempts.at(-1)?.error?.message;
}

/** Has the effect of the end of their retention. */
async function removeMails(): Promise<void> {
  const { items } = await cluster.skein.client.jobs({ filter: `queue:${queue}` });
  for (const { id } of items) await cluster.skein.job(id).delete();
}

test("the step keys of a task's job do not depend on its jobId, which a restore would change", async () => {
  const isOfJobId = async ({ id, jobId }: { id: string; jobId: string }) =>
    (await jobs.job("keyed", id).result()) === stepKey({ seed: jobId, task: 0 }, "pay");
  const both = async () => [
    await jobs.enqueue("keyed", null),
    ...(await jobs.enqueueMany([{ task: "keyed", input: null, id: randomUUID() }])),
  ];
  let ofTask: Awaited<ReturnType<typeof both>> = [];
  await (await start(async () => void (ofTask = await both()))).result();
  const all = [...ofTask, ...(await both())];
  expect(await Promise.all(all.map(isOfJobId))).toEqual([false, false, true, true]);
});

const places: [string, (given: Program) => Program][] = [
  ["a task without steps", (given) => given],
  ["a step", (given) => (ctx, run) => ctx.step("send", () => given(ctx, run))],
];

describe.each(places)("a repeat of %s", (_place, within) => {
  const mailsOfTwo = (given: Program) => mailsOf(within(twice(given)));

  test.each<[string, (ctx: TaskContext) => Producer]>([
    ["worker.jobs", () => jobs],
    ["its own connection", () => createProducer({ skein: cluster.skein })],
    ["its own address", () => createProducer({ url: cluster.url, token: cluster.token })],
    ["ctx.skein", (ctx) => createProducer({ skein: ctx.skein })],
  ])("creates no second job through a producer on %s", async (_, producerOf) => {
    expect(await mailsOfTwo((ctx) => producerOf(ctx).enqueue("mail", 1, { queue }))).toEqual([1]);
  });

  test("keeps equal enqueues apart", async () => {
    const equal: Program = (_, run) => send("a").then(() => sendMany(...Array(run + 1).fill("a")));
    expect(await mailsOfTwo(equal)).toEqual(["a", "a", "a", "a"]);
  });

  test("matches a shorter list in another order, and creates the jobs that are new", async () => {
    const lists = [
      [{ a: 1, b: 2 }, "b", "c"],
      ["d", "c", { b: 2, a: 1 }],
    ];
    const mails = await mailsOfTwo((_, run) => sendMany(...(lists[run - 1] ?? [])));
    expect(mails).toEqual([{ a: 1, b: 2 }, "b", "c", "d"]);
  });

  test("finds the job of a branch that has outlasted the failed try", async () => {
    let release = () => {};
    let late: Promise<unknown> | undefined;
    const branching: Program = async (_, run) => {
      if (run === 1) late = new Promise<void>((resolve) => (release = resolve)).then(() => send(1));
      if (run === 1) return fail();
      release();
      return Promise.all([late, send(1)]);
    };
    expect(await mailsOf(within(branching))).toEqual([1]);
  });

  test("does not take the job of one tenant for that of another", async () => {
    expect(await mailsOfTwo((_, run) => send(1, { tenant: `t${run}` }))).toEqual([1, 1]);
  });

  test("ignores a time, a priority and labels that vary", async () => {
    const varying: Program = (_, run) =>
      send(1, { at: new Date(Date.now() + run * 1e6), priority: run, labels: { run: `${run}` } });
    expect(await mailsOfTwo(varying)).toEqual([1]);
  });

  test("ignores the order of a Map, the form of a date and the fields of an error", async () => {
    const varying: Program = (_, run) => {
      const [at, keys] = run === 1 ? [new Date(0).toJSON(), "ab"] : [new Date(0), "ba"];
      return send([at, new Map(Array.from(keys, (key) => [key, 1])), new Error(`run ${run}`)]);
    };
    expect(await mailsOfTwo(varying)).toHaveLength(1);
  });

  test("does not replace a later job with its unique name", async () => {
    const job = await start(within(twice(() => send("old", { unique: queue }), RangeError)));
    await expect(job.result()).rejects.toThrow("planned");
    await send("new", { unique: queue });
    await job.retry();
    await job.result();
    expect(await waiting()).toEqual(["new"]);
  });

  test.each([{}, { id: "own" }, { id: "reused", reuseId: true }])(
    "gets the first answer for %o after the job has been removed",
    async ({ id, ...options }) => {
      const answers: unknown[] = [];
      const sending = async () => answers.push(await send(1, { id: id && id + queue, ...options }));
      const job = await start(within(twice(sending, RangeError)));
      await expect(job.result()).rejects.toThrow("planned");
      await removeMails();
      await job.retry();
      await job.result();
      expect([await waiting(), answers[1]]).toEqual([[], answers[0]]);
    },
  );

  test("creates only the jobs that a partly accepted list has left out", async () => {
    const errors: unknown[] = [];
    const job = await start(
      within(async (_, run) => {
        const refused = { task: "mail", input: "c", queue, at: run < 3 ? "soon" : undefined };
        await jobs.enqueueMany([...listOf("a", "b"), refused]).catch((error: unknown) => {
          errors.push(error);
          fail(run === 1 ? RangeError : Error);
        });
      }),
    );
    await expect(job.result()).rejects.toThrow("planned");
    await removeMails();
    await job.retry();
    await job.result();
    expect(await waiting()).toEqual(["c"]);
    const partly = {
      message: expect.stringMatching(/^1 of 3 jobs/),
      details: { failed: [{ index: 2 }] },
    };
    expect(errors).toMatchObject([partly, partly]);
  });

  test.each<[string, () => Promise<unknown>]>([
    [
      "cancels by its id",
      async () => {
        await jobs.job("mail", queue).cancel().catch(Boolean);
        await send(1, { id: queue, reuseId: true });
      },
    ],
    [
      "deletes by its id",
      async () => {
        await jobs.job("mail", queue).delete();
        await send(1, { id: queue });
      },
    ],
    [
      "cancels by a selection",
      async () => {
        await jobs.where({ tenant: queue }).cancel();
        await send(1, { tenant: queue });
      },
    ],
  ])("enqueues again a job that it first %s", async (_, replace) => {
    const thrice: Program = (_ctx, run) => replace().then(() => run < 3 && fail());
    expect(await mailsOf(within(thrice))).toEqual([1]);
  });

  test("does not take an enqueue before its checkpoint for an equal one after it", async () => {
    const loop: Program = async (ctx, run) => {
      for (let page = (await ctx.lastCheckpoint())?.step ?? 0; page < 4;) {
        await send("refresh");
        if (run === 1 && page === 2) fail();
        await ctx.checkpoint(++page, null);
      }
    };
    expect(await mailsOf(within(loop))).toHaveLength(4);
  });
});

describe("a task that catches the error of a list", () => {
  const listWith = (at?: string) => [...listOf("a"), { task: "mail", input: "a", queue, at }];

  test.each<[string, () => Promise<unknown>]>([
    ["all of it", () => jobs.enqueueMany(listWith())],
    ["the jobs that have failed", () => jobs.enqueueMany(listWith().slice(1))],
  ])("can send %s again", async (_, resend) => {
    const resending = () => jobs.enqueueMany(listWith("soon")).catch(resend);
    expect(await mailsOf(twice(resending))).toEqual(["a", "a"]);
  });
});

describe("between the steps of a workflow", () => {
  const before: [string, (ctx: TaskContext) => Promise<unknown>][] = [
    ["before its first step", async () => {}],
    ["after a step", (ctx) => ctx.step("first", () => {})],
  ];

  /** Starts a workflow that waits for an event after `given`, and resolves when it is suspended. */
  async function suspended(given: Program) {
    const job = await start(async (ctx, run) => {
      const value = await given(ctx, run);
      await ctx.waitFor("go", { timeout: "1d" });
      await ctx.step("last", () => {});
      return value;
    });
    await expect.poll(async () => (await job.view()).phase).toBe("suspended");
    return job;
  }

  test.each(before)("an enqueue %s is replayed after its job is removed", async (_, first) => {
    const answers: unknown[] = [];
    const job = await suspended(async (ctx) => {
      await first(ctx);
      answers.push([await send(1), await send(2, { id: queue }), await sendMany(1, 3)]);
    });
    expect(await waiting()).toEqual([1, 2, 1, 3]);
    await removeMails();
    await job.send("go");
    await job.result();
    expect([await waiting(), answers[1]]).toEqual([[], answers[0]]);
  });

  test.each(before)("an enqueue %s parks the job if its input changes", async (_, first) => {
    const job = await suspended((ctx, run) => first(ctx).then(() => send(run)));
    await job.send("go");
    await expect.poll(() => refusalOf(job)).toContain("enqueue:mail:");
    expect(await waiting()).toEqual([1]);
    await job.cancel();
  });

  test("the input of an enqueue with an id may change", async () => {
    const job = await suspended((_, run) => send(run, { id: queue }));
    await job.send("go");
    await job.result();
    expect(await waiting()).toEqual([1]);
  });

  test("a replay does not cancel the job that has replaced a cancelled one", async () => {
    const job = await suspended(async () => {
      await jobs.job("mail", queue).cancel().catch(Boolean);
      return (await send(1, { id: queue, reuseId: true })).jobId;
    });
    await job.send("go");
    const first = await job.result();
    expect((await jobs.queue(queue).list()).jobs).toMatchObject([{ jobId: first, ended: null }]);
  });

  test("a step may follow any call of a producer or of ctx.skein", async () => {
    const calls: Program = async (ctx) => {
      const { id } = await jobs.enqueue("mail", null);
      const own = jobs.job("mail", id);
      await own.result();
      await own.view();
      for await (const _ of own.stream());
      await own.send("late");
      await jobs.queue(queue).counts();
      await jobs.where({ tenant: queue }).recover();
      await jobs.schedules();
      const child = await ctx.skein.submit(mail, null);
      await child.result();
      await child.job.view();
      for await (const _ of (await ctx.skein.map(mail, [null])).outcomes());
      await ctx.skein.job(child.id).wait();
      await ctx.skein.client.status();
    };
    const job = await suspended(calls);
    await job.send("go");
    await job.result();
    expect(runs).toBeGreaterThan(1);
  });

  test("an enqueue does not make up for a foreign await", async () => {
    const job = await start(async (ctx) => {
      await setTimeout(1);
      await send(1);
      await ctx.step("next", () => {});
    });
    await expect.poll(() => refusalOf(job)).toContain('"next"');
    await job.cancel();
  });
});

describe("an enqueue with an id", () => {
  const codeOf = (call: Promise<unknown>) =>
    call.then(
      () => "no error",
      ({ code }) => code,
    );

  test("finds its own job after a removal, although its input changes", async () => {
    const given: Program = async (_, run) => {
      const { id } = await send("other", { id: `${queue}/${run}` });
      await jobs.job("mail", id).cancel();
      await send(run, { id: queue });
    };
    expect(await mailsOf(twice(given))).toEqual([1]);
  });

  test("conflicts with the job of another call in every try", async () => {
    const codes: string[] = [];
    const given: Program = async () => {
      await send(1, { id: queue });
      codes.push(await codeOf(send(2, { id: queue })));
    };
    expect([await mailsOf(twice(given)), codes]).toEqual([[1], ["conflict", "conflict"]]);
  });

  test("does not get another tenant's job when the retry's list is shorter", async () => {
    const codes: string[] = [];
    const given: Program = async (_, run) => {
      if (run === 1) await send(1, { id: queue, tenant: "acme" });
      codes.push(await codeOf(send(1, { id: queue, tenant: "globex" })));
    };
    await mailsOf(twice(given));
    expect(codes).toEqual(["conflict", "conflict"]);
  });

  describe.each<[string, (customer: string, run: number) => Promise<Enqueued>]>([
    ["an option", (tenant, run) => send({ run }, { id: queue, tenant })],
    [
      "in the input",
      (customer, run) => jobs.enqueue("bill", { customer, run }, { id: queue, queue }),
    ],
  ])("whose tenant is %s", (_, sendFor) => {
    const answersOf = async (customers: string[], { isRemoved = false } = {}) => {
      const answers: unknown[] = [];
      const given: Program = async (_ctx, run) => {
        if (isRemoved && run === 2) await removeMails();
        answers.push(await sendFor(customers[run - 1] ?? "", run).catch(({ code }) => code));
        if (run < customers.length) fail();
      };
      await mailsOf(given);
      return answers;
    };

    test("conflicts with the job that an earlier try has created for another tenant", async () => {
      const [first, ...later] = await answersOf(["acme", "globex", "acme"]);
      expect(first).toEqual({
        id: queue,
        jobId: expect.any(String),
        created: true,
        state: "waiting",
      });
      expect(later).toEqual(["conflict", first]);
    });

    test("gets a job of its own once that one is removed, and each tenant's is created once", async () => {
      const answers = await answersOf(["acme", "globex", "acme", "globex"], { isRemoved: true });
      const [first, second] = answers;
      expect(second).not.toEqual(first);
      expect(answers).toEqual([first, expect.objectContaining({ created: true }), first, second]);
    });
  });

  test("conflicts with its own job if the try has cancelled that first", async () => {
    const given: Program = async () => {
      await jobs.job("mail", queue).cancel().catch(Boolean);
      return codeOf(send(1, { id: queue }));
    };
    expect(await (await start(twice(given))).result()).toBe("conflict");
  });
});

test("a task without steps records nothing if it succeeds", async () => {
  const counts: number[] = [];
  await mailsOf(async (ctx) => {
    await sendMany(1, 2);
    counts.push((await ctx.skein.client.attemptSteps({ after: 0 })).records.length);
  });
  expect(counts).toEqual([0]);
});

test("ctx.skein.enqueue of an earlier release creates no second job", async () => {
  const old: Program = async (ctx) => {
    await (ctx.skein as unknown as Producer).enqueue("mail", 1, { queue });
    await ctx.step("next", () => {});
  };
  await (await start(twice(old), "old-parent")).result();
  expect([runs, await waiting()]).toEqual([2, [1]]);
});

test("equal enqueues in two steps create two jobs", async () => {
  const steps: Program = async (ctx, run) => {
    await ctx.step("first", () => send(1));
    await ctx.step("second", () => twice(() => send(1))(ctx, run));
  };
  expect(await mailsOf(steps)).toEqual([1, 1]);
});

test.each([{ fromStart: true }, { from: "send" }])(
  "a retry with %o enqueues again",
  async (options) => {
    const job = await start(twice((ctx) => ctx.step("send", () => send(1)), RangeError));
    await expect(job.result()).rejects.toThrow("planned");
    await job.retry(options);
    await job.result();
    expect(await waiting()).toEqual([1, 1]);
  },
);

test("a listener enqueues for every attempt", async () => {
  const sent: Promise<unknown>[] = [];
  const listener = () => void sent.push(send("progress"));
  cluster.worker.on("progress", listener);
  await mailsOf(twice(async (ctx) => ctx.progress(50)));
  cluster.worker.off("progress", listener);
  await Promise.all(sent);
  expect(await waiting()).toEqual(["progress", "progress"]);
});

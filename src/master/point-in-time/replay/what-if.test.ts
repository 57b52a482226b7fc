import { describe, expect, test } from "vitest";
import { lines, plainSpec } from "../../../core/cluster.fixture.ts";
import { present } from "../../../core/invariants.ts";
import { endReasons } from "../../../protocol/model.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import type { WhatIfQuestion, WhatIfView } from "../../../protocol/point-in-time/what-if-routes.ts";
import { Budget, limitsFor } from "./budget.ts";
import { epoch, Lab, takes, type Behavior } from "./lab.fixture.ts";
import { whatIf } from "./what-if.ts";
import { appWorker, enqueue, manifestOf } from "../../../core/apps/apps.fixture.ts";

type Load = (lab: Lab) => void;

const uneven = takes((task) => 500 + ((task * 7_919) % 2_000));
const retry = { ...plainSpec.retry, attempts: 3 };
const calendar = { after: () => 0, latest: () => 0, text: String };
const owner = { by: "token", anyOwner: true, key: null };

function ran(load: Load, workers: number): Lab {
  const lab = new Lab(workers);
  load(lab);
  return lab.run();
}

const ask = (lab: Lab, question: WhatIfQuestion = {}) => whatIf(lab.history, question);
const changedOf = (view: WhatIfView) =>
  present(view.changed ?? undefined, `a change (${view.refused})`);

function expectNear(value: number, wanted: number, share: number): void {
  expect(Math.abs(value - wanted), `${value} should be near ${wanted}`).toBeLessThanOrEqual(
    wanted * share + 10,
  );
}

const failsOnce: Behavior = function* (task, { job, attempt }) {
  yield (attempt === 1 ? 300 : 1_000) + 7 * task + job;
  return attempt === 1 && task % 2 === 0 ? endReasons.error.code : 0;
};

function schedule(lab: Lab, overlap: "skip" | "allow", tasks: number): void {
  lab.behaviors.set("noop", takes(1_000));
  const spec = { ...plainSpec, by: "token" };
  const timing = { kind: "every", everyMs: 5_000 } as const;
  const settings = {
    timing,
    missed: "last",
    overlap,
    spec,
    input: lines(tasks),
    fingerprint: "",
  } as const;
  lab.ask({ kind: "setSchedule", name: "s", settings, calendar, ...owner });
  for (let n = 1; n <= 6; n++) {
    lab.after(n * 5_000, () => lab.ask({ kind: "fire", name: "s", id: `run${n}`, calendar }));
  }
}

const loads: Record<string, Load> = {
  "long tasks": (lab) => lab.send("a", uneven, { tasks: 60 }),
  "short tasks that are sent ahead": (lab) => lab.send("a", takes(10), { tasks: 600 }),
  "retries with a backoff": (lab) => lab.send("a", failsOnce, { tasks: 60, spec: { retry } }),
  "a job that comes in parts": (lab) => {
    const { number: job } = lab.send("a", uneven, { open: true });
    for (const part of [0, 1, 2])
      lab.after(part * 6_000, () => lab.ask({ kind: "part", job, part, input: lines(16) }));
    lab.after(13_000, () => lab.ask({ kind: "close", job, parts: 3 }));
  },
  "jobs that come after others": (lab) => {
    const first = lab.send("a", uneven, { tasks: 20 });
    const second = lab.send("b", takes(800), {
      tasks: 20,
      spec: { after: [{ job: first.id, mode: "each" }] },
    });
    lab.send("c", takes(3_000), { spec: { after: [{ job: second.id, mode: "all" }] } });
  },
  "a program that waits for each job": (lab) =>
    lab.start(
      (function* () {
        for (let n = 0; n < 6; n++) {
          const first = lab.send("a", uneven, { tasks: 6, client: "c" });
          yield 20;
          yield [first, lab.send("b", takes(700), { tasks: 3, client: "c" })];
          yield 400;
        }
      })(),
    ),
  "parents that sleep while their children run": (lab) =>
    lab.send(
      "parent",
      function* (task, attempt) {
        yield 400 + 37 * task;
        yield [lab.child(attempt, "first", uneven, 8)];
        yield 300;
        yield [
          lab.child(attempt, "second", takes(500), 4),
          lab.child(attempt, "third", takes(700), 4),
        ];
        yield 200;
      },
      { tasks: 3 },
    ),
  "a held task": (lab) => {
    const { number: job } = lab.send("a", failsOnce, { tasks: 20, spec: { onFailure: "ask" } });
    lab.after(12_000, () => lab.ask({ kind: "retryHeld", job, first: 0, count: 20, key: null }));
  },
  "a schedule": (lab) => schedule(lab, "allow", 12),
  "a rate": (lab) => {
    lab.setQueue({ rate: { count: 3, perMs: 1_000 } });
    lab.send("a", takes(1_000), { tasks: 60 });
  },
  "gangs that restart": (lab) => {
    for (let n = 0; n < 6; n++) lab.send("a", failsOnce, { tasks: 2, spec: { gang: true, retry } });
    lab.send("b", takes(2_000), { tasks: 8 });
  },
  "a worker that is lost, and one that joins": (lab) => {
    lab.send("a", takes(1_000), { tasks: 80 });
    lab.after(5_500, () => lab.kill(2));
    lab.after(9_000, () => lab.worker("late"));
  },
  "a drain that is undone": (lab) => {
    const drain = { kind: "drain", worker: 2, deadlineMs: 0, exit: false } as const;
    lab.send("a", takes(1_000), { tasks: 80 });
    lab.after(3_500, () => lab.ask({ ...drain, undo: false }));
    lab.after(12_000, () => lab.ask({ ...drain, undo: true }));
  },
  "a paused queue": (lab) => {
    lab.send("a", takes(1_000), { tasks: 40 });
    lab.after(2_500, () => lab.setQueue({}, true));
    lab.after(20_000, () => lab.setQueue({}, false));
  },
  "a change of leader": (lab) => {
    lab.send("a", takes(1_000), { tasks: 60 });
    lab.after(5_500, () => lab.elect(30_000));
  },
  "a service that takes a worker": (lab) => {
    const change = { code: plainSpec.code, needs: { amounts: { cpu: 1_000 } } };
    lab.ask({ kind: "setService", name: "web", namespace: "default", id: "v1", change, ...owner });
    lab.send("a", takes(1_000), { tasks: 30 });
  },
};

describe.each(Object.entries(loads))("%s", (name, load) => {
  // A replay removes the least busy workers. If one was away, those are others than the second run lacks.
  const isUneven = /lost|drain/.test(name);
  test.each([[2, 4] as const, ...(isUneven ? [] : [[4, 2] as const])])(
    "a run on %i workers predicts a run on %i",
    async (from, to) => {
      const view = await ask(ran(load, from), { workers: to - from });
      const second = ran(load, to);
      const { really } = await ask(second);
      expect(Date.parse(really.ended)).toBeGreaterThanOrEqual(epoch + second.endedTime);
      expectNear(view.replayed.lengthMs, view.really.lengthMs, 0.01);
      expectNear(changedOf(view).lengthMs, really.lengthMs, 0.03);
      expectNear(changedOf(view).waitMedianMs, really.waitMedianMs, 0.05);
      expect(changedOf(view).tasks).toBe(really.tasks);
    },
  );

  test("a span that begins and ends in the middle of the work is repeated, always alike", async () => {
    const lab = ran(load, 2);
    const at = (share: number) => ({
      wall: epoch + Math.round(1_000 + share * (lab.endedTime - 1_000)),
    });
    const question = { since: at(0.13), until: at(0.87), workers: 1 };
    const view = await ask(lab, question);
    expect(view.refused).toBeNull();
    expect(view.replayed.tasks).toBe(view.really.tasks);
    expectNear(view.replayed.lengthMs, view.really.lengthMs, 0.02);
    expect(await ask(lab, question)).toEqual(view);
  });
});

test("the numbers of reality are those of the history", async () => {
  const view = await ask(ran((lab) => lab.send("a", takes(996), { tasks: 5 }), 2));
  // Each task holds its slot for a second, with its two messages.
  expect(view.really).toMatchObject({
    tasks: 5,
    lengthMs: 3_000,
    waitMedianMs: 1_004,
    cpuShare: 0.8333,
  });
  expect(view.really.ended).toBe(new Date(epoch + 4_000).toISOString());
  expect(view.replayed).toEqual(view.really);
  expect(view).toMatchObject({ changed: null, refused: null });
  expect(view.assumed.at(-1)).toBe(
    "The time range is shorter than a day, because the history does not go back further.",
  );
});

test("another weight and another limit are held against a run that has them", async () => {
  const load = (film: { weight?: number; runningMax?: number }) => (lab: Lab) => {
    lab.setQueue(film, null, "film");
    for (const queue of ["film", "night"]) lab.send(queue, uneven, { tasks: 40, spec: { queue } });
    lab.after(4_000, () => lab.setQueue({ queuedMax: 500 }, null, "film"));
  };
  for (const film of [{ weight: 3_000 }, { runningMax: 1 }]) {
    const view = await ask(ran(load({}), 4), { queues: { film } });
    const { really } = await ask(ran(load(film), 4));
    const [before, predicted, wanted] = [view.replayed, changedOf(view), really].map(
      ({ queues }) => queues.find(({ name }) => name === "film")?.waitMedianMs ?? 0,
    );
    expectNear(predicted ?? 0, wanted ?? 0, 0.03);
    expect(Math.abs((before ?? 0) - (wanted ?? 0))).toBeGreaterThan(4_000);
  }
});

test("the busiest worker is copied, and the least busy ones are removed", async () => {
  const lab = new Lab(2);
  lab.worker("big", { cpu: 4_000 });
  lab.send("a", takes(1_000), { tasks: 60 });
  lab.run();
  const more = changedOf(await ask(lab, { workers: 1 }));
  expect(more).toMatchObject({ text: "with 1 more worker like big", lengthMs: 6_024 });
  const fewer = changedOf(await ask(lab, { workers: -2 }));
  expect(fewer).toMatchObject({ text: "with 2 fewer workers (w1, w2)", lengthMs: 15_060 });
});

describe("what a replay cannot follow is said", () => {
  test("tasks that a cancel overtakes do not pass for a gain", async () => {
    const lab = ran((one) => {
      const { number: job } = one.send("a", takes(1_000), { tasks: 100 });
      one.after(10_500, () => one.ask({ kind: "cancelJob", job, reason: "cancelled" }));
    }, 2);
    const view = await ask(lab, { workers: -1 });
    expect([view.really.tasks, view.replayed.tasks, view.changed?.tasks]).toEqual([20, 20, 10]);
    expect(view.assumed[0]).toMatch(
      /^With 1 fewer worker \(w2\), 10 tasks would have been cancelled/,
    );
    expect(view.assumed).toContainEqual(expect.stringMatching(/^80 tasks did not finish/));
  });

  test("a removed worker was there for only part of the work", async () => {
    const lab = new Lab(3);
    lab.kill(3);
    lab.run(100).send("a", takes(1_000), { tasks: 20 });
    lab.after(2_500, () => lab.kill(2));
    const view = await ask(lab.run(), { workers: -1 });
    expect(view.changed?.text).toBe("with 1 fewer worker (w2)");
    expect(view.assumed[0]).toMatch(/present for only part of the work: w2\.$/);
  });

  test("a schedule skips runs that it did not really skip", async () => {
    const view = await ask(
      ran((lab) => schedule(lab, "skip", 8), 2),
      { workers: -1 },
    );
    expect([view.replayed.tasks, view.changed?.tasks]).toEqual([48, 24]);
    expect(view.assumed[0]).toContain("24 tasks would have been cancelled, skipped or timed out");
  });

  test("jobs of different clients come when they came", async () => {
    const lab = new Lab(1);
    lab.start(
      (function* () {
        for (const client of ["a", "b", "c"])
          yield [lab.send("a", takes(1_000), { tasks: 4, client })];
      })(),
    );
    const view = await ask(lab.run(), { workers: 3 });
    expectNear(changedOf(view).lengthMs, 9_040, 0);
    expect(view.assumed).toContainEqual(
      expect.stringMatching(/^2 jobs arrived right after another job/),
    );
  });
});

describe("a change is not shown", () => {
  test("if tasks then fit nowhere", async () => {
    const lab = new Lab(2);
    lab.worker("g", { cpu: 1_000, gpu: 1_000 });
    const needs = { ...plainSpec.needs, amounts: { cpu: 1_000, gpu: 1_000 } };
    lab.send("a", takes(5_000), { tasks: 2 });
    lab.send("render", takes(100), { tasks: 3, spec: { needs } });
    expect(await ask(lab.run(), { workers: -1 })).toMatchObject({
      changed: null,
      refused:
        "With 1 fewer worker (g), 3 tasks would not fit on any worker: render needs 1 cpu, 1 gpu.",
    });
  });

  test("if a gang is then larger than the cluster", async () => {
    const lab = ran((one) => one.send("a", takes(1_000), { tasks: 3, spec: { gang: true } }), 3);
    expect((await ask(lab, { workers: -1 })).refused).toMatch(
      /3 tasks would never have finished\. .*gang/,
    );
  });

  test("if an autoscaled pool did the work, unless only queues change", async () => {
    const lab = new Lab(1);
    lab.worker("gpu-1", { cpu: 1_000 }, { pool: "gpu" });
    lab.send("a", takes(1_000), { tasks: 10 });
    expect((await ask(lab.run(), { workers: 1 })).refused).toContain(
      "Autoscaled machines did 50 % of the work",
    );
    expect((await ask(lab, { queues: { q: { runningMax: 1 } } })).refused).toBeNull();
  });

  test("if messages took longer than the tasks", async () => {
    const concurrency = { key: "k", limit: 9 };
    const lab = ran((one) => one.send("a", takes(1), { tasks: 50, spec: { concurrency } }), 1);
    expect((await ask(lab, { workers: 1 })).refused).toContain(
      "own code ran for only 20 % of the time",
    );
  });

  test("if the replay without it is far from reality", async () => {
    const lab = new Lab(2);
    // The history does not say that the leader passed a worker over.
    lab.resting = new Set([2]);
    lab.send("a", takes(1_000), { tasks: 10 });
    expect(await ask(lab.run(), { workers: 2 })).toMatchObject({
      changed: null,
      refused: "The baseline replay differs from the actual run by 50 % in total duration.",
    });
  });
});

describe("bad input gets one sentence", () => {
  const lab = new Lab(3);
  for (let n = 0; n < 4; n++)
    lab.after(n * 10_000, () => lab.send("a", takes(1_000), { tasks: 6 }));
  lab.run();

  test.each([
    [
      { workers: -9 },
      "invalid",
      "The time range had 3 workers, so none would be left with 9 fewer.",
    ],
    [
      { queues: { flim: { weight: 1 } } },
      "unknown_queue",
      'There was no queue "flim" in that time range.',
    ],
    [
      { since: { wall: epoch + 5_000 }, until: { wall: epoch + 9_000 } },
      "not_found",
      "No task ran to completion",
    ],
  ])("%j", async (question, code, message) => {
    await expect(ask(lab, question)).rejects.toMatchObject({
      code,
      message: expect.stringContaining(message),
    });
  });

  test.each([
    { replayTasksMax: 15 },
    { replayJobsMax: 6 },
    { ...limitsFor(24_000), replayJobsMax: 99 },
  ])("a span beyond %j names one that fits", async (less) => {
    const budget = new Budget(() => 0, { ...pastLimits, ...less });
    const error: unknown = await whatIf(lab.history, {}, budget).catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ code: "too_large" });
    const [, since = "", until = ""] =
      /--since (\S+) --until ([\w:.-]+)/.exec(JSON.stringify(error, ["hint"])) ?? [];
    const span = { since: { wall: Date.parse(since) }, until: { wall: Date.parse(until) } };
    expect((await whatIf(lab.history, span, budget)).really.tasks).toBeGreaterThan(6);
  });

  test("a replay may take replayMs, and then gives up", async () => {
    const { index } = lab.history.present;
    const taking = (ms: number) => {
      let polls = 0;
      // The time passes just after the history has been read.
      return whatIf(lab.history, {}, new Budget(() => (polls++ < index ? 0 : ms)));
    };
    expect((await taking(pastLimits.replayMs)).really.tasks).toBeGreaterThan(0);
    await expect(taking(pastLimits.replayMs + 1)).rejects.toMatchObject({
      code: "too_large",
      hint: expect.stringContaining("--until"),
    });
  });
});

test("named jobs are replayed on the workers of their app, also across a deploy", async () => {
  const lab = new Lab(0);
  for (const name of ["order", "mail"]) lab.behaviors.set(name, takes(1_000));
  appWorker(lab, "w1", manifestOf(["order"]));
  enqueue(lab, "order", {}, { tasks: 10 });
  lab.after(12_000, () => {
    appWorker(lab, "w1", manifestOf(["order", "mail"], "v2"));
    enqueue(lab, "mail", {}, { tasks: 10 });
  });
  const view = await ask(lab.run(), { workers: 1 });
  expectNear(view.replayed.lengthMs, view.really.lengthMs, 0.02);
  expect([view.replayed.tasks, changedOf(view).tasks]).toEqual([20, 20]);
  expect(changedOf(view).lengthMs).toBeLessThan(0.85 * view.really.lengthMs);
});

const aWait = { task: 0, attempt: 1, request: 1, payloads: [] };

test.each<[string, (lab: Lab, job: number) => unknown]>([
  ["changed", (lab, job) => lab.ask({ kind: "changeJob", job: job + 1, atWall: 0, key: null })],
  [
    "marked",
    (lab, job) => {
      const value = Buffer.from("1");
      return lab.ask({ kind: "markTask", job: job + 1, task: 0, state: "succeeded", value });
    },
  ],
  [
    "waiting",
    (lab, job) => {
      const asks = [{ type: "sleep", name: "nap", ms: 500 }] as const;
      return lab.ask({ kind: "recordSteps", job, ...aWait, asks });
    },
  ],
])("the answer says that a replay does not follow a %s job", async (_, act) => {
  const lab = new Lab(0);
  lab.behaviors.set("order", takes(1_000));
  appWorker(lab, "w1", manifestOf(["order"]));
  const { number } = enqueue(lab, "order");
  enqueue(lab, "order", { delayMs: 5_000 });
  lab.after(100, () => expect(act(lab, number)).toMatchObject({ ok: true }));
  const { assumed } = await ask(lab.run());
  expect(assumed).toContainEqual(expect.stringMatching(/^1 job had a wait.*may be inaccurate/));
});

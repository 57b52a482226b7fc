// What only a leader with a real clock shows: when an attempt stays, and when it halts. run-task.test.ts of
// src/testing has the rules of errors and replays.

import { describe, expect, test } from "vitest";
import { SkeinError } from "../../protocol/errors.ts";
import { decodeValue } from "../../values/decode.ts";
import { endReasons } from "../../protocol/model.ts";
import type { StepRecord } from "../../protocol/model/steps.ts";
import { Bursts } from "./bursts.ts";
import type { Halt } from "./step-halts.ts";
import type { StepPort, StepRequest } from "./step-port.ts";
import { StepRun } from "./step-run.ts";

const hour = 3_600_000;

function attempt(
  records: StepRecord[] = [],
  { lingerMs = hour, refusal = undefined as Error | undefined, code = "v1" } = {},
) {
  const leader = { mayLinger: undefined as true | undefined, restarts: 0, onAdd: async () => {} };
  const requests: StepRequest[] = [];
  let wake = () => {};
  let onHalt: (halt: Halt) => void = () => {};
  const halted = new Promise<Halt>((resolve) => (onHalt = resolve));
  const port: StepPort = {
    async exchange(request) {
      requests.push(request);
      if (refusal) throw refusal;
      for (const ask of request.add ?? []) {
        const isEarly = records.some(({ type, name }) => type === "event" && name === ask.name);
        records.push({ value: "0", ...ask, ...(isEarly && { type: "received" }) });
      }
      if (request.add) await leader.onAdd();
      if (request.wait && records.length === request.after)
        await new Promise<void>((resolve) => (wake = resolve));
      return { records: records.slice(request.after), holdsUp: false, mayLinger: leader.mayLinger };
    },
    store: async (json) => json,
    load: async (_, following = []) => JSON.stringify([...following]),
    submit: async () => "child",
    results: async () => [42],
  };
  const codec = { encode: JSON.stringify, decode: (json: string) => decodeValue(json, String) };
  const tries = { finalErrors: [], attemptsMax: 3, isLast: () => false, onProgress() {} };
  const suspendTimeouts = () => () => void leader.restarts++;
  const bursts = new Bursts();
  bursts.open();
  const rest = {
    suspendTimeouts,
    bursts,
    hasHistory: records.length > 0,
    code,
    quietMs: hour,
    overdueMs: 1,
    warn() {},
    onLate() {},
    onFail() {},
  };
  const run = new StepRun({ port, ...codec, ...tries, ...rest, lingerMs: () => lingerMs, onHalt });
  const happen = async (...news: StepRecord[]) => {
    await expect.poll(() => requests.at(-1)?.wait).toBeDefined();
    records.push(...news);
    wake();
  };
  return { run, requests, halted, happen, leader };
}

const invocation = { name: "c", task: {}, input: 1, options: {}, isMany: false };

test("a lone wait suspends at once, says what it has seen, and settles nothing afterwards", async () => {
  const { run, halted, requests } = attempt();
  let settled = 0;
  const note = (promise: Promise<unknown>) => void promise.finally(() => settled++);
  note(run.wait("sleep", "s", "1d"));
  const { code, value } = await halted;
  expect([code, value]).toEqual([endReasons.suspended.code, expect.stringMatching(/^\{"seen":1,/)]);
  note(run.step("late", () => settled++));
  note(run.finish({ value: 1 }));
  await new Promise(setImmediate);
  expect([settled, requests.length]).toEqual([0, 2]);
});

test("a short sleep ends in its attempt, whose timeouts then start again", async () => {
  const { run, happen, leader, requests } = attempt();
  leader.mayLinger = true;
  const slept = run.wait("sleep", "s", 10);
  await Promise.all([slept, happen({ type: "over", name: "s", value: "sleep" })]);
  expect([run.isHalted, leader.restarts, requests.at(-1)?.mayLinger]).toEqual([false, 1, true]);
});

test("a short sleep is suspended as soon as its permit is awaited, and handed over in a drain", async () => {
  const [awaited, drained] = [attempt(), attempt()];
  for (const { run, leader } of [awaited, drained]) {
    leader.mayLinger = true;
    void run.wait("sleep", "s", 4_000);
  }
  for (const { requests } of [awaited, drained])
    await expect.poll(() => requests.at(-1)?.wait).toBeDefined();
  awaited.leader.mayLinger = undefined;
  await awaited.happen();
  drained.run.setDraining(true);
  expect((await awaited.halted).code).toBe(endReasons.suspended.code);
  expect((await drained.halted).code).not.toBe(endReasons.suspended.code);
});

test("parallel steps share one request, and a wait does not suspend while one runs", async () => {
  const { run, requests, happen } = attempt();
  expect(await Promise.all([1, 2, 3].map((n) => run.step(`${n}`, () => n)))).toEqual([1, 2, 3]);
  expect(requests.map(({ add }) => add?.length)).toEqual([undefined, 3]);
  const paid = run.wait("wait", "paid", "1d");
  const slow = run.step("slow", () => paid);
  await happen({ type: "event", name: "paid", value: "7" });
  expect([await slow, run.isHalted]).toEqual([7, false]);
});

test("a replay tells its port which stored values it will need next", async () => {
  const call = { code: "v1", after: 0 };
  const { run } = attempt([
    { type: "value", name: "first", value: "@first", call },
    { type: "value", name: "inline", value: "1", call },
    { type: "value", name: "inner", value: "@inner", call: { ...call, parent: "last" } },
    { type: "value", name: "last", value: "@last", call },
  ]);
  const values = ["first", "inline", "last"].map((name) => run.step(name, () => "again"));
  expect(await Promise.all(values)).toEqual([["@last"], 1, []]);
});

test("after an invoke the attempt stays, and gets the result of a quick child", async () => {
  const { run, happen } = attempt();
  const result = run.invoke(invocation);
  await happen({ type: "over", name: "c", value: "child" });
  expect([await result, run.isHalted]).toEqual([42, false]);
});

test("the attempt is suspended when a child takes longer than it stays", async () => {
  const { run, halted } = attempt([], { lingerMs: 1 });
  void run.invoke(invocation);
  expect((await halted).code).toBe(endReasons.suspended.code);
});

test("after a race the attempt stays, although the loser is open", async () => {
  const { run, requests } = attempt([{ type: "event", name: "paid", value: "7" }]);
  expect(await Promise.race([run.wait("wait", "paid", "1d"), run.wait("sleep", "s", "1d")])).toBe(
    7,
  );
  await expect.poll(() => requests.at(-1)?.wait).toBeDefined();
  expect(await run.finish({ value: "done" })).toBe("done");
});

test("a race keeps the winner that was recorded first, even if it is a child", async () => {
  const { run } = attempt([
    { type: "sleep", name: "s", value: "0" },
    { type: "child", name: "c", value: "child" },
    { type: "over", name: "c", value: "child" },
    { type: "over", name: "s", value: "sleep" },
  ]);
  expect(await Promise.race([run.wait("sleep", "s", 1), run.invoke(invocation)])).toBe(42);
});

test("without all its records the attempt ends with no_input, and runs no step", async () => {
  const { run, halted } = attempt([], {
    refusal: new SkeinError("archive_gone", "It lacks steps."),
  });
  let runs = 0;
  void run.step("charge", () => runs++);
  expect([(await halted).code, runs]).toEqual([endReasons.noInput.code, 0]);
});

test("an attempt that is over runs no step, and fails even if it catches that", async () => {
  const refusal = new SkeinError("attempt_over", "It is over.");
  const { run } = attempt([], { refusal });
  let runs = 0;
  await expect(run.step("charge", () => runs++)).rejects.toBe(refusal);
  await expect(run.finish({ value: 1 })).rejects.toBe(refusal);
  expect(runs).toBe(0);
});

test.each([{ error: new Error("of the function") }, { value: "done" }])(
  "a step that awaits an outer wait does not keep a function that has ended (%#)",
  async (end) => {
    const { run, requests } = attempt();
    const paid = run.wait("wait", "paid", "1d");
    const slow = run.step("slow", () => paid);
    const outcome = await run.finish(end).then(
      (value) => ({ value }),
      (error: unknown) => ({ error }),
    );
    expect(outcome).toEqual(end);
    await expect(slow).rejects.toMatchObject({ code: "attempt_over" });
    expect(requests.flatMap(({ add = [] }) => add).map(({ name }) => name)).toEqual(["paid"]);
  },
);

test("a long whole number in an event arrives as a bigint, as one in an input does", async () => {
  const { run, happen } = attempt();
  const paid = run.wait("wait", "paid", "1d");
  const slow = run.step("slow", async () => String(await paid));
  await happen({ type: "event", name: "paid", value: "12345678901234567891" });
  expect(await slow).toBe("12345678901234567891");
});

class CardError extends Error {}
const declined = (run: StepRun, name: string) =>
  run.step(name, () => Promise.reject(Object.assign(new CardError(), { final: true })));

test.each<[string, (run: StepRun) => Promise<unknown>]>([
  [
    "after another step",
    async (run) => {
      const error = await declined(run, "charge").catch((caught: unknown) => caught);
      await run.step("log", () => {});
      return error;
    },
  ],
  [
    "after that of another error",
    async (run) => {
      await declined(run, "sync").catch((caught: unknown) => caught instanceof Error);
      await run.step("log", () => {});
      return declined(run, "charge").catch((caught: unknown) => caught);
    },
  ],
])(
  "an undeclared class takes no second branch across a deploy if it is tested %s",
  async (_, errorOf) => {
    const records: StepRecord[] = [];
    const effects: string[] = [];
    const flow = async (code: string) => {
      const { run } = attempt(records, { code });
      const branch = (await errorOf(run)) instanceof CardError ? "remind" : "close";
      await run.step(branch, () => effects.push(branch));
    };
    await flow("v1");
    await flow("v2");
    expect(effects).toEqual(["remind"]);
  },
);

describe("a step with once", () => {
  const once = { once: true };
  const unknown = { code: "outcome_unknown", final: true };
  const typesOf = (records: StepRecord[]) => records.map(({ type, name }) => `${type} ${name}`);

  test("is not called again after a crash, even if a deploy has removed the option", async () => {
    const records: StepRecord[] = [];
    const seen: string[][] = [];
    const publish = () => (seen.push(typesOf(records)), new Promise(() => {}));
    void attempt(records).run.step("publish", publish, once);
    await expect.poll(() => seen).toEqual([["started publish"]]);
    for (const code of ["v2", "v3"])
      await expect(attempt(records, { code }).run.step("publish", publish)).rejects.toMatchObject(
        unknown,
      );
    expect([seen.length, typesOf(records)]).toEqual([1, ["started publish", "exhausted publish"]]);
  });

  test("is never called if the response to its start is lost", async () => {
    const records: StepRecord[] = [];
    const { run, leader } = attempt(records);
    let calls = 0;
    const publish = () => calls++;
    leader.onAdd = () => Promise.reject(new Error("lost"));
    await expect(run.step("publish", publish, once)).rejects.toThrow("lost");
    const replay = attempt(records).run.step("publish", publish, once);
    await expect(replay).rejects.toMatchObject(unknown);
    expect(calls).toBe(0);
  });

  test("keeps its error when a held task is retried", async () => {
    const records: StepRecord[] = [];
    let calls = 0;
    const publish = () => Promise.reject(new Error(`refusal ${++calls}`));
    await expect(attempt(records).run.step("publish", publish, once)).rejects.toThrow("refusal 1");
    records.push({ type: "reset", name: "", value: "" });
    await expect(attempt(records).run.step("publish", publish, once)).rejects.toThrow("refusal 1");
  });

  test("is handed over in a drain before its start is recorded", async () => {
    const records: StepRecord[] = [];
    const { run, halted } = attempt(records);
    run.setDraining(true);
    void run.step("publish", () => 1, once);
    expect([(await halted).code, records]).toEqual([endReasons.drained.code, []]);
  });

  test("is called if a drain begins while its start is being recorded", async () => {
    const { run, leader } = attempt();
    leader.onAdd = async () => run.setDraining(true);
    expect(await run.step("publish", () => 1, once)).toBe(1);
  });

  test("is called if another step fails while its start is being recorded", async () => {
    const records: StepRecord[] = [];
    const { run, leader } = attempt(records);
    let fail = () => {};
    const other = run.step(
      "other",
      () => new Promise((_, reject) => (fail = () => reject(new Error("no")))),
    );
    leader.onAdd = () => (fail(), new Promise<void>(setImmediate));
    await Promise.allSettled([other, run.step("publish", () => 1, once)]);
    await expect(run.finish({ value: 0 })).rejects.toThrow("no");
    expect(await attempt(records).run.step("publish", () => 2, once)).toBe(1);
  });

  test("is not called if the attempt is aborted while its start is being recorded", async () => {
    const { run, leader } = attempt();
    let calls = 0;
    leader.onAdd = async () => run.abort(new Error("cancelled"));
    await expect(run.step("publish", () => calls++, once)).rejects.toThrow("cancelled");
    expect(calls).toBe(0);
  });
});

test.each([
  ["1s", "1h"],
  ["1h", "1s"],
])("parallel steps with backoffs of %s and %s wait for the longer", async (one, other) => {
  const { run } = attempt();
  const fail = () => new Promise((_, reject) => setImmediate(reject, new Error("no")));
  await Promise.allSettled([
    run.step(`after-${one}`, fail, { retry: { backoff: one } }),
    run.step(`after-${other}`, fail, { retry: { backoff: [other] } }),
    run.step("plain", fail),
  ]);
  expect(run.verdictOn(undefined)).toMatchObject({ step: "after-1h", tries: 1, taskTries: 1 });
});

test("an overdue step whose try cannot be recorded does not override the task's attempts", async () => {
  const { run, leader } = attempt();
  leader.onAdd = () => Promise.reject(new Error("refused"));
  const step = run.step("hang", () => new Promise(() => {}), { timeout: 1 });
  await expect(step).rejects.toMatchObject({ name: "StepOverdue" });
  expect(run.needsRetry).toBe(false);
});

test("a step that has lost a race and is still running gets a record with the next call", async () => {
  const records: StepRecord[] = [];
  const { run } = attempt(records);
  await Promise.race([run.step("slow", () => new Promise(() => {})), run.step("fast", () => 1)]);
  await run.step("next", () => 2);
  const written = records.map(({ type, name }) => `${type} ${name}`);
  expect(written).toEqual(["value fast", "began slow", "value next"]);
});

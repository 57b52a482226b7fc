// What a task does at its limits on steps, which are lowered here.

import { setImmediate } from "node:timers/promises";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { indexOfParts } from "../../values/list-parts.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { moreRoomNote, type StepRecord } from "../../protocol/model/steps.ts";
import { Bursts } from "./bursts.ts";
import type { StepHost, StepPort } from "./step-port.ts";
import { StepRun } from "./step-run.ts";

const usual = { ...limits };
const lowered = {
  cappedStepsMax: 5,
  stepsMax: 10,
  orderedRequestsMax: 4,
  openWaitsMax: 6,
  stepInlineBytesMax: 1_000,
  cappedStepBytesMax: 1_500,
  stepBytesMax: 2_000,
};
let records: StepRecord[];
let stored: string[];
let effects: string[];

beforeEach(() => {
  Object.assign(limits, lowered);
  [records, stored, effects] = [[], [], []];
});
afterEach(() => void Object.assign(limits, usual));

const keep = (json: string) => ({ hash: String(stored.push(json) - 1), size: json.length });
const referenceTo = (json: string) => `@${JSON.stringify({ stored: keep(json) })}`;

const port: StepPort = {
  async exchange({ add = [], after }) {
    for (const ask of add) {
      records.push({ value: "", ...ask });
      if (ask.type === "child") records.push({ type: "over", name: ask.name, value: "child" });
    }
    return { records: records.slice(after), holdsUp: false };
  },
  store: async (json) => referenceTo(json),
  load: async (line) => stored[Number(JSON.parse(line.slice(1)).stored.hash)] ?? "",
  submit: async ({ name }) => (effects.push(name), name),
  results: async () => [],
};

type Flow = (run: StepRun, bursts: Bursts) => Promise<unknown>;

/** Runs one attempt. Resolves to its result, or to the code with which it parks the job. */
async function attempt(flow: Flow, more: Partial<StepHost> = {}) {
  const bursts = new Bursts();
  bursts.open();
  const codec = { encode: JSON.stringify, decode: JSON.parse, code: "v1" };
  const tries = { finalErrors: [], attemptsMax: 1, isLast: () => true };
  const times = { quietMs: 60_000, lingerMs: () => 60_000 };
  const hooks = { onProgress() {}, warn() {}, onLate() {}, onFail() {}, onHalt() {} };
  const hasHistory = records.length > 0;
  const run = new StepRun({
    port,
    bursts,
    hasHistory,
    ...codec,
    ...tries,
    ...times,
    ...hooks,
    ...more,
  });
  const ending = flow(run, bursts).then(
    (value) => run.finish({ value }),
    (error: unknown) => run.finish({ error }),
  );
  return ending.catch((error: unknown) => {
    const verdict = run.verdictOn(error);
    if (verdict instanceof SkeinError) return `parked: ${verdict.code}`;
    throw error;
  });
}

const namesOf = (length: number) => Array.from({ length }, (_, i) => `pay:${i}`);
const pay = (run: StepRun, name: string, value: unknown = 1, options?: object) =>
  run.step(name, () => (effects.push(name), value), options);
const inTurn = (count: number, value?: unknown, options?: object) => async (run: StepRun) => {
  for (const name of namesOf(count)) await pay(run, name, value, options);
  return "done";
};
const invocation = { task: {}, input: [], options: {}, isMany: true };

test("too many concurrent requests park the job before a step depends on their order, until a release", async () => {
  const flow: Flow = async (run, bursts) => {
    const put = () =>
      bursts.track(
        async () => {},
        "put",
        (request, ranked) => run.inOrder(request, ranked),
      );
    await Promise.all(Array.from({ length: 7 }, put));
    return pay(run, "next");
  };
  expect([await attempt(flow), effects]).toEqual(["parked: too_large", []]);
  records.push(moreRoomNote);
  expect([await attempt(flow), effects]).toEqual([1, ["next"]]);
});

test("the order of requests is not recorded before the log has been read", async () => {
  const exchange: StepPort["exchange"] = async (request) => {
    // Turns pass meanwhile.
    for (let turns = request.add ? 0 : 10; turns > 0; turns--) await setImmediate();
    return port.exchange(request);
  };
  const flow: Flow = async (run, bursts) => {
    const submit = (name: string) =>
      bursts.track(
        async () => run.declare(name, true),
        name,
        (request, ranked) => run.inOrder(request, ranked, name),
      );
    await Promise.all(["child:mail:1", "child:mail:2"].map(submit));
    return pay(run, "next");
  };
  expect(await attempt(flow, { port: { ...port, exchange } })).toBe(1);
});

describe("the number of steps", () => {
  test("may reach the limit", async () => {
    expect(await attempt(inTurn(10))).toBe("done");
  });

  test("parks the job before a further effect, and each release lets it continue", async () => {
    const flow = inTurn(25, 1, { once: true });
    for (const reached of [10, 20]) {
      for (let i = 0; i < 2; i++) expect(await attempt(flow)).toBe("parked: too_large");
      expect(effects).toHaveLength(reached);
      records.push(moreRoomNote);
    }
    expect([await attempt(flow), effects]).toEqual(["done", namesOf(25)]);
  });

  test("includes recorded steps that a deploy has removed, so no parallel step runs in vain", async () => {
    records = ["a", "b", "c"].map((name) => ({ type: "value", name, value: "" }));
    const flow = (run: StepRun) => Promise.all(namesOf(8).map((name) => pay(run, name)));
    expect([await attempt(flow), effects]).toEqual(["parked: too_large", []]);
  });

  test("does not interrupt a step for the steps inside it", async () => {
    const flow = (run: StepRun) => run.step("all", () => inTurn(15)(run));
    expect(await attempt(flow)).toBe("done");
  });

  test("is not limited in an undo, and neither is their size", async () => {
    expect(await attempt(inTurn(40, "x".repeat(100)), { isUndo: true })).toBe("done");
  });

  test("stays within what a master of 0.11.0 records, until the level rises", async () => {
    const capped = { port: { ...port, isCapped: async () => true }, isUndo: true };
    expect([await attempt(inTurn(8), capped), effects]).toEqual(["parked: too_large", namesOf(5)]);
    expect([await attempt(inTurn(8)), effects]).toEqual(["done", namesOf(8)]);
  });
});

test("none of too many parallel invokes creates its child", async () => {
  const flow = (run: StepRun) =>
    Promise.all(namesOf(7).map((name) => run.invoke({ ...invocation, name })));
  expect([await attempt(flow), effects]).toEqual(["parked: invalid_call", []]);
});

describe("values", () => {
  test("are stored separately once the inline room is used up, also in parallel", async () => {
    const value = "x".repeat(400);
    const flow = (run: StepRun) => Promise.all(namesOf(10).map((name) => pay(run, name, value)));
    for (let i = 0; i < 2; i++) expect(await attempt(flow)).toEqual(namesOf(10).fill(value));
    expect([stored.length, effects.length]).toEqual([8, 10]);
  });

  test("park the job beyond the total size, and a release lets it continue", async () => {
    records.push({ type: "event", name: "large", value: "1".repeat(1_900) });
    const flow = inTurn(3, "x".repeat(100));
    expect([await attempt(flow), effects]).toEqual(["parked: too_large", namesOf(1)]);
    records.push(moreRoomNote);
    expect([await attempt(flow), effects]).toEqual(["done", namesOf(3)]);
  });

  test("of an invokeAll are stored in parts if they are too large for one, and replayed from those", async () => {
    const results = namesOf(5).map((name) => [name.padEnd(1_500_000, "x")]);
    let reads = 0;
    const limited: StepPort = {
      ...port,
      store: () => Promise.reject(new SkeinError("too_large", "It is too large.")),
      storeParts: async (jsons) => referenceTo(indexOfParts(jsons.map(keep), [])),
      results: async () => (reads++, results),
    };
    const flow = (run: StepRun) => run.invoke({ ...invocation, name: "embed" });
    for (let i = 0; i < 2; i++) expect(await attempt(flow, { port: limited })).toEqual(results);
    expect([reads, stored.length]).toEqual([1, 4]);
  });
});

// Counts the work of one replay, which every suspension causes. bench/parts/replays measures its time.

import { Session } from "node:inspector/promises";
import { performance } from "node:perf_hooks";
import { setImmediate } from "node:timers";
import { afterEach, expect, test, vi } from "vitest";
import type { StepRecord } from "../../src/protocol/model/steps.ts";
import type { TaskChanges } from "../../src/options/policy.ts";
import { Bursts } from "../../src/worker/steps/bursts.ts";
import type { StepPort } from "../../src/worker/steps/step-port.ts";
import { StepRun } from "../../src/worker/steps/step-run.ts";

type Flow = (run: StepRun, length: number) => Promise<unknown>;

afterEach(() => void vi.restoreAllMocks());

const upTo = (length: number) => Array.from({ length }, (_, n) => n);

const loop: Flow = async (run, length) => {
  for (const n of upTo(length / 2)) {
    await run.step(`step-${n}`, () => n);
    await run.wait("sleep", `sleep-${n}`, 1);
  }
};
const batch: Flow = (run, length) =>
  Promise.all(upTo(length).map((n) => run.step(`${n}`, () => n)));
const branches: Flow = (run, length) =>
  Promise.all(
    upTo(length / 2).map(async (n) => {
      await run.step(`first-${n}`, () => n, {});
      await run.step(`second-${n}`, () => n);
    }),
  );

/** Runs the function to its end, on a leader whose sleeps end immediately. */
async function attempt(records: StepRecord[], flow: Flow, length: number, changes?: TaskChanges) {
  const unused = () => Promise.reject(new Error("the test has no large values or children"));
  const exchange: StepPort["exchange"] = async ({ after, add = [] }) => {
    for (const ask of add) {
      records.push({ value: "0", ...ask });
      if (ask.type === "sleep") records.push({ type: "over", name: ask.name, value: "sleep" });
    }
    return { records: records.slice(after), holdsUp: false };
  };
  const port = { exchange, store: unused, load: unused, submit: unused, results: unused };
  const codec = { encode: JSON.stringify, decode: (json: string): unknown => JSON.parse(json) };
  const tries = { finalErrors: [], attemptsMax: 3, isLast: () => false, onProgress() {} };
  const ends = { warn() {}, onLate() {}, onFail() {}, onHalt() {} };
  const bursts = new Bursts();
  const rest = { code: "v1", lingerMs: () => 0, quietMs: 60_000, hasHistory: records.length > 0 };
  const run = new StepRun({ port, bursts, changes, ...codec, ...tries, ...ends, ...rest });
  await run.readRecords();
  bursts.open();
  await run.finish({ value: await flow(run, length) });
}

/** Returns a function that replays the whole history. */
async function recorded(flow: Flow, length: number, changes?: TaskChanges) {
  const records: StepRecord[] = [];
  await attempt(records, flow, length);
  const count = records.length;
  return async () => {
    await attempt(records, flow, length, changes);
    expect(records).toHaveLength(count);
  };
}

/** Counts the calls of all functions of the step engine, including callbacks. */
async function callsDuring(act: () => Promise<void>): Promise<number> {
  const session = new Session();
  session.connect();
  try {
    await session.post("Profiler.enable");
    await session.post("Profiler.startPreciseCoverage", { callCount: true });
    await act();
    const { result } = await session.post("Profiler.takePreciseCoverage");
    return result
      .filter(({ url }) => url.includes("/worker/steps/"))
      .flatMap(({ functions }) => functions)
      .reduce((sum, { ranges }) => sum + (ranges[0]?.count ?? 0), 0);
  } finally {
    session.disconnect();
  }
}

test.each<[string, Flow, TaskChanges?]>([
  ["a loop of steps and sleeps", loop],
  ["a loop whose code declares a rename", loop, { renamed: { "other-*": "step-*" } }],
  ["parallel steps", batch],
  ["parallel branches", branches],
])("a replay of %s does constant work per call", async (_, flow, changes) => {
  const short = (await callsDuring(await recorded(flow, 80, changes))) / 80;
  const long = (await callsDuring(await recorded(flow, 800, changes))) / 800;
  expect(short).toBeGreaterThan(20);
  expect(long).toBeLessThan(short * 1.15);
});

/** Counts the iterations of the event loop, by a clock that advances this much whenever it is read. */
async function iterationsOfReplay(length: number, stepMs: number): Promise<number> {
  const replay = await recorded(loop, length);
  let [now, iterations, isOver] = [0, 0, false];
  vi.spyOn(performance, "now").mockImplementation(() => (now += stepMs));
  const count = () => void (isOver || (iterations++, setImmediate(count)));
  count();
  await replay().finally(() => (isOver = true));
  return iterations;
}

test("a replay delivers many outcomes per iteration of the event loop", async () => {
  expect(await iterationsOfReplay(800, 0)).toBeLessThan(30);
});

test("a replay that is slow between its calls lets the event loop continue after each", async () => {
  expect(await iterationsOfReplay(100, 10)).toBeGreaterThanOrEqual(100);
});

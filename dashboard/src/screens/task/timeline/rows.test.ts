import { expect, test } from "vitest";
import type { StepView, TryView } from "../../../../../src/protocol/apps/step-views.ts";
import type { Attempt, Flow } from "./row.ts";
import { rowsOf } from "./rows.ts";
import { timeSpent } from "./time-spent.ts";

const iso = (ms: number) => new Date(ms).toISOString();
const declined = { name: "Error", message: "declined" };
const suspended = { state: "given_back", reason: "suspended", runMs: null } as const;
const failed = { state: "failed", reason: "error", charged: true, error: declined } as const;

function attempt(n: number, from: number, to: number, more: Partial<Attempt> = {}): Attempt {
  const times = { started: iso(from), ended: iso(to), runMs: to - from };
  const rest = { reason: null, charged: false, log: null, error: null };
  return { attempt: n, worker: "w1", state: "succeeded", ...times, ...rest, ...more };
}

function tried(n: number, from: number, runMs: number, more: Partial<TryView> = {}): TryView {
  return { attempt: n, started: iso(from), runMs, recorded: iso(from + runMs), ...more };
}

function step(name: string, ...tries: TryView[]): StepView {
  return { name, kind: "step", state: "done", began: null, ended: iso(0), tries };
}

function paid(from: number, to: number): StepView {
  return { name: "paid", kind: "event", state: "done", began: iso(from), ended: iso(to) };
}

function flowOf(
  items: StepView[],
  task: Pick<Flow["task"], "attempts"> & Partial<Flow["task"]>,
): Flow {
  return {
    job: { id: "j", created: iso(0), ended: null, after: [], retryOf: null },
    task: { task: 0, state: "succeeded", ...task },
    steps: { job: "j", task: 0, items, ended: task.attempts.at(-1)?.ended ?? undefined },
    now: 9_000,
  };
}

const linesOf = (flow: Flow) =>
  rowsOf(flow).rows.map(({ name, from, to, isOpen }) => `${name} ${from}-${isOpen ? "now" : to}`);

test("the rows account for the queue, a backoff, a wait and a deploy, and count parallel steps once", () => {
  const items = [
    step("pay", tried(1, 10, 20, { error: declined }), tried(2, 100, 50)),
    step("mail", tried(2, 100, 30)),
    paid(150, 5_000),
  ];
  const attempts = [
    attempt(1, 10, 30, failed),
    attempt(2, 100, 150, { ...suspended, version: "v1" }),
    attempt(3, 5_200, 5_205, { version: "v2" }),
  ];
  const flow = flowOf(items, { attempts });
  expect(linesOf(flow)).toEqual([
    "Ready 0-10",
    "pay 10-30",
    "Retrying 30-100",
    "pay 100-150",
    "mail 100-130",
    "paid 150-5000",
    "Ready 5000-5200",
    "Version changed 5200-5200",
  ]);
  const { rows, life } = rowsOf(flow);
  expect(timeSpent(rows, life).map(({ use, ms }) => `${use} ${ms}`)).toEqual([
    "event 4850",
    "queue 210",
    "backoff 70",
    "step 50",
    "failure 20",
    "run 5",
  ]);
});

test("a hand-over, a lost worker, slow code between steps and a running attempt each have a row", () => {
  const attempts = [
    attempt(1, 0, 2_010, { ...suspended, reason: "drained" }),
    attempt(2, 2_500, 3_000, { state: "lost", reason: "worker_lost", runMs: null }),
    attempt(3, 3_100, 0, { state: "running", ended: null, runMs: null }),
  ];
  const items = [step("a", tried(1, 2_000, 10)), step("b", tried(3, 3_100, 100))];
  expect(linesOf(flowOf(items, { state: "running", attempts }))).toEqual([
    "Outside steps 0-2000",
    "a 2000-2010",
    "Hand-over 2010-2500",
    "Attempt 2 2500-3000",
    "Ready 3000-3100",
    "b 3100-3200",
    "Attempt 3 3200-now",
  ]);
});

test("the time in which a task is held is not called backoff", () => {
  const items = [step("a", tried(1, 0, 10, { error: declined }))];
  const flow = flowOf(items, {
    state: "backoff",
    asks: true,
    attempts: [attempt(1, 0, 10, failed)],
  });
  expect(linesOf(flow)).toEqual(["a 0-10", "Held 10-now"]);
  const released = { ...flow, steps: { ...flow.steps, released: [iso(8_000)] } };
  expect(linesOf(released)).toEqual(["a 0-10", "Held 10-8000", "Ready 8000-now"]);
});

test("the time in which a task is parked has a row with the cause and the version that refused it", () => {
  const error = { name: "SkeinError", message: "The replay did not reach a step." };
  const refused = { state: "given_back", reason: "parked", version: "v2", error } as const;
  const items = [step("a", tried(1, 0, 10))];
  const flow = flowOf(items, { state: "backoff", attempts: [attempt(1, 0, 10, refused)] });
  expect(linesOf(flow)).toEqual(["a 0-10", "Parked 10-now"]);
  expect(rowsOf(flow).rows[1]).toMatchObject({ kind: "parked", error, version: "v2" });
});

test("a step of 0.7.0 is a moment inside its attempt, and an inherited step takes no time", () => {
  const inherited: StepView = { ...step("a", { runMs: 700, recorded: iso(0) }), inherited: true };
  const items = [inherited, step("b", { attempt: 1, recorded: iso(40) })];
  const flow = flowOf(items, { attempts: [attempt(1, 0, 50)] });
  expect(linesOf(flow)).toEqual(["a 0-0", "Attempt 1 0-50", "b 40-40"]);
  const { rows, life } = rowsOf(flow);
  expect(rows.map(({ ms }) => ms)).toEqual([700, 50, undefined]);
  expect(timeSpent(rows, life)).toEqual([{ use: "run", ms: 50 }]);
});

test("a cancellation ends an open wait", () => {
  const open: StepView = { ...paid(10, 0), state: "abandoned", ended: null };
  const flow = flowOf([open], { state: "cancelled", attempts: [attempt(1, 0, 10, suspended)] });
  expect(linesOf({ ...flow, steps: { ...flow.steps, ended: iso(500) } })).toEqual(["paid 10-500"]);
});

test("the time in the queue before a cancelled attempt is not called run time", () => {
  const attempts = [attempt(1, 8_000, 8_000, { state: "cancelled" })];
  const flow = flowOf([step("a", tried(1, 5_000, 10))], { state: "cancelled", attempts });
  expect(linesOf(flow)).toEqual(["Ready 0-5000", "a 5000-5010", "Attempt 1 5010-8000"]);
});

test("a step that is running has a row until its attempt ends", () => {
  const items = [step("pay", tried(1, 0, 10, { error: declined }))];
  const linesWith = (second: Partial<Attempt>) => {
    const attempts = [attempt(1, 0, 10, failed), attempt(2, 50, 90, second)];
    const flow = flowOf(items, { state: "running", attempts });
    const running = [{ name: "pay", attempt: 2, started: iso(60) }];
    return linesOf({ ...flow, steps: { ...flow.steps, running } }).slice(2);
  };
  expect(linesWith({ state: "running", ended: null, runMs: null })).toEqual(["pay 60-now"]);
  expect(linesWith(failed)).toEqual(["Attempt 2 50-90", "Retrying 90-now"]);
});

const awaitsStep = { ...failed, error: { ...declined, stepRetry: { seen: 2 } } };

test.each([
  ["backoff", 1_010, attempt(1, 0, 10, awaitsStep), ["Retrying 10-1010", "Ready 1010-now"]],
  ["backoff", 1_010, attempt(1, 0, 1_020, awaitsStep), ["Retrying 10-1010", "Ready 1020-now"]],
  ["backoff", null, attempt(1, 0, 20, suspended), ["Retrying 10-now"]],
  ["loss", null, attempt(1, 0, 20, suspended), ["pay 10-now"]],
  ["loss", 5_000, attempt(1, 0, 20, suspended), ["pay 10-5000", "Ready 5000-now"]],
] as const)(
  "a step's wait for a %s until %s is not time in the queue",
  (cause, to, only, lines) => {
    const items = [step("pay", tried(1, 0, 10, { error: declined }))];
    const flow = flowOf(items, { state: "backoff", attempts: [only] });
    const delays = [{ name: "pay", cause, began: iso(10), ended: to && iso(to) }];
    expect(linesOf({ ...flow, steps: { ...flow.steps, delays } })).toEqual(["pay 0-10", ...lines]);
  },
);

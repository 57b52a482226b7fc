// Whether a task has a history, on its way from the leader's state to the slot.

import { encode } from "@msgpack/msgpack";
import { expect, test } from "vitest";
import { lines, plainSpec } from "../src/core/cluster.fixture.ts";
import { attemptOf } from "../src/core/columns.ts";
import type { Job } from "../src/core/state.ts";
import { originOfRetry } from "../src/core/steps/origin.ts";
import { StepCluster } from "../src/core/steps/steps.fixture.ts";
import { orderMessages } from "../src/master/workers/orders.ts";
import type { JobSpec } from "../src/protocol/model.ts";
import { World } from "../src/worker/agent/agent.fixture.ts";
import { decodeFrame } from "../src/worker/sessions/frames.ts";
import { attemptsIn } from "../src/worker/slots/child/slot-attempt.ts";
import { giveMessage, jobMessage } from "../src/worker/slots/parent/give-message.ts";

const code = { kind: "function", bundle: "a".repeat(64) } as const;
const origin = originOfRetry({ id: "first", spec: {} }, [0, 1, 2]);
const charged = { type: "value", name: "charge", value: "1" } as const;

/** A job with three running tasks. */
function started(spec: Partial<JobSpec> = {}) {
  const cluster = new StepCluster();
  cluster.worker("w1", { cpu: 4_000 });
  return { cluster, job: cluster.submit({ spec: { code, ...spec }, tasks: 3 }) };
}

function ordersOf(cluster: StepCluster, job: Job, attempt = attemptOf(job.tasks, 0)) {
  const starts = [{ job: job.number, first: 0, count: 3, attempt, fence: 9 }];
  return orderMessages(cluster.state, cluster.workerOf(1), starts, {});
}

/** What the slots of a worker believe about each task. `change` may alter the messages to them. */
function historiesFrom(orders: readonly object[], change: object = {}): boolean[] {
  const world = new World({ amounts: { cpu: 4_000, memory: 1e9 } });
  const { term } = orders[0] as { term: number };
  world.deliver(1, { kind: "lead", term }, { kind: "verdict", term, kill: [], recorded: 0 });
  world.deliver(1, ...decodeFrame(encode([1, 0, orders]))[2]);
  world.turn();
  const attempts = world.slots.flatMap(({ queue }) => {
    const sent = queue.map((given, seq) => ({
      seq,
      given,
      job: given.job,
      done: false,
      logBytes: 0,
    }));
    if (!sent[0]) return [];
    const support = { workerId: "w1", environmentOf: () => undefined };
    const told = jobMessage(sent[0].job, { kind: "function", file: "" }, support);
    return [...attemptsIn({ ...giveMessage(sent[0], sent), ...change }, told)];
  });
  return attempts.toSorted((a, b) => a.task - b.task).map(({ hasHistory }) => hasHistory);
}

test.each([{}, { perSlot: 3 }])("only the task that has records has a history: %j", (spec) => {
  const { cluster, job } = started(spec);
  expect(cluster.record(job, charged, { task: 1 })).toMatchObject({ ok: true });
  expect(historiesFrom(ordersOf(cluster, job, 2))).toEqual([false, true, false]);
});

test("the records that a retry has inherited are a history", () => {
  const cluster = new StepCluster();
  cluster.worker("w1", { cpu: 4_000 });
  const part = { ...lines(3), steps: [{ at: 2, records: [charged], payloads: [] }] };
  const usual = { id: "f".repeat(16), open: false, key: null, strictQueues: false };
  const spec = { ...plainSpec, code, origin };
  cluster.ask({ kind: "submit", ...usual, archived: new Map(), spec, parts: [part] });
  expect(historiesFrom(ordersOf(cluster, cluster.job(1)))).toEqual([false, false, true]);
});

test("an event that nothing has waited for is not part of the history", () => {
  const { cluster, job } = started();
  cluster.send(job, "paid", 1);
  expect(historiesFrom(ordersOf(cluster, job))).toEqual([false, false, false]);
});

test.each([11, 12])("a repeated or retried job without records has none at level %i", (level) => {
  for (const [spec, attempt] of [
    [{}, 2],
    [{ origin }, 1],
  ] as const) {
    const { cluster, job } = started(spec);
    cluster.state.featureLevel = level;
    const orders = ordersOf(cluster, job, attempt);
    expect(historiesFrom(orders)).toEqual([false, false, false]);
    expect(JSON.stringify(orders).includes("hasHistory")).toBe(level === 11);
  }
});

test("under a master of 0.11.0, every attempt that may have records has a history", () => {
  const cases = [
    [{}, 1, false],
    [{}, 2, true],
    [{ origin }, 1, true],
    [{ origin: { seed: "a", isCause: true } }, 1, false],
  ] as const;
  for (const [spec, attempt, may] of cases) {
    const { cluster, job } = started(spec);
    cluster.state.featureLevel = 11;
    const orders = ordersOf(cluster, job, attempt);
    for (const record of orders.flatMap(({ records }) => records))
      Reflect.deleteProperty(record[9] ?? {}, "hasHistory");
    expect(historiesFrom(orders)).toEqual([may, may, may]);
  }
});

test("under a worker of 0.11.0, every later attempt has a history", () => {
  const { cluster, job } = started();
  const orders = ordersOf(cluster, job, 2);
  expect(historiesFrom(orders, { histories: undefined })).toEqual([true, true, true]);
});

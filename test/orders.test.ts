// The orders that a master builds, as a worker reads them.

import { encode } from "@msgpack/msgpack";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Cluster } from "../src/core/cluster.fixture.ts";
import { originOfRetry, taskOrigin } from "../src/core/steps/origin.ts";
import { limits } from "../src/protocol/limits.ts";
import type { MasterRun } from "../src/protocol/messages.ts";
import { decodeFrame, FrameError } from "../src/worker/sessions/frames.ts";
import { orderBytes, orderMessages } from "../src/master/workers/orders.ts";

const code = { kind: "function", bundle: "a".repeat(64) } as const;
const traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
const read = (messages: readonly object[]) => decodeFrame(encode([1, 0, messages]))[2];

/** The orders for four jobs of two names. */
function ordersFor() {
  const cluster = new Cluster();
  cluster.worker("w1", { cpu: 4_000 });
  for (const [order, task] of ["mail", "bill", "mail", "bill"].entries()) {
    const trace = order === 2 && { traceparent };
    cluster.submit({ spec: { task, code, labels: { order: String(order) }, ...trace } });
  }
  const starts = [1, 2, 3, 4].map((job) => ({ job, first: 0, count: 1, attempt: 1, fence: 9 }));
  return orderMessages(cluster.state, cluster.workerOf(1), starts, {});
}

test("a message describes each kind once", () => {
  const orders = ordersFor();
  expect(orders).toMatchObject([{ kind: "run", kinds: { length: 2 }, records: { length: 4 } }]);
  expect(read(orders)[0]).toMatchObject({
    jobs: [
      { number: 1, task: "mail", labels: { order: "0" } },
      { number: 2, task: "bill", labels: { order: "1" } },
      { number: 3, task: "mail", labels: { order: "2" }, traceparent },
      { number: 4, task: "bill", labels: { order: "3" } },
    ],
  });
});

test("a worker gets the original number of a retried task, wherever the retry places it", async () => {
  const number = fc.nat(3);
  await fc.assert(
    fc.property(number, number, fc.boolean(), (task, place, isUndone) => {
      const undone = new Set(isUndone ? [task] : []);
      const source = { id: "first", spec: {} };
      const origin = originOfRetry(source, [task], [], undone, Uint32Array.of(place));
      const cluster = new Cluster();
      cluster.worker("w1", { cpu: 4_000 });
      const job = cluster.submit({ spec: { code, origin }, tasks: 4 });
      const starts = [{ job: job.number, first: place, count: 1, attempt: 1, fence: 9 }];
      const offset = taskOrigin(job, place).task - place;
      expect(read(orderMessages(cluster.state, cluster.workerOf(1), starts, {}))).toMatchObject([
        { ranges: [{ origin: { seed: "first", offset } }] },
      ]);
    }),
  );
});

test("long commands are cut and weighed by their size", () => {
  const cluster = new Cluster();
  cluster.worker("w1", { cpu: 4_000 });
  const starts = Array.from({ length: 300 }, (_, n) => {
    const argv = ["echo", "語".repeat(3_000), String(n)];
    const spec = { code: { kind: "command", argv, env: {}, stdin: "none" } } as const;
    return { job: cluster.submit({ spec }).number, first: 0, count: 1, attempt: 1, fence: 9 };
  });
  const messages = orderMessages(cluster.state, cluster.workerOf(1), starts, {});
  expect(messages).toHaveLength(3);
  for (const message of messages) {
    const { length } = encode(message);
    expect(length).toBeLessThan(1.1 * limits.batchBytesMax);
    expect(length).toBeLessThan(1.1 * orderBytes(message));
  }
});

test("an order has the flags that a worker of 0.11.0 reads", () => {
  const flags = { passes: true, stepsVersion: 2, splitsValues: true, hasStepOptions: true };
  expect(JSON.parse(ordersFor()[0]?.kinds[0] ?? "")).toMatchObject(flags);
});

test.each<[string, (run: MasterRun) => object]>([
  ["a missing kind", () => ({ kinds: [] })],
  ["a kind that is not JSON", () => ({ kinds: ["{", "{"] })],
  ["a kind without its fields", () => ({ kinds: ["{}", "{}"] })],
  ["an id that is a path", ({ records }) => ({ records: records.map((one) => one.with(2, "..")) })],
  [
    "labels that are no map",
    ({ records }) => ({ records: records.map((one) => one.with(3, "1")) }),
  ],
  ["a short record", ({ records }) => ({ records: records.map((one) => one.slice(0, 8)) })],
])("a worker refuses a frame with %s", (_what, damage) => {
  const runs = ordersFor();
  expect(() => read(runs.map((run) => ({ ...run, ...damage(run) })))).toThrow(FrameError);
});

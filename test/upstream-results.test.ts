import { encode } from "@msgpack/msgpack";
import { describe, expect, test } from "vitest";
import { Cluster } from "../src/core/cluster.fixture.ts";
import { orderMessages } from "../src/master/workers/orders.ts";
import { limits } from "../src/protocol/limits.ts";
import type { MasterStart } from "../src/protocol/messages.ts";
import { encodeOutcomes, storedBit } from "../src/protocol/outcome-block.ts";
import { decodeFrame } from "../src/worker/sessions/frames.ts";

interface Case {
  /** The results of the job before, in blocks of one, as `[task, JSON, code]`. */
  results?: [number, string, number?][];
  refs?: (job: string) => object[];
}

/** Returns the input of a job that comes after one of two tasks, as its worker reads it from the order. */
function inputOf({ results, refs = (job) => [{ job }, { job, task: 1 }] }: Case) {
  const cluster = new Cluster();
  const worker = cluster.worker("w", { cpu: 2_000 });
  const before = cluster.submit({ tasks: 2 });
  const after = [{ job: before.id, mode: "all" as const }];
  const job = cluster.submit({ open: true, spec: { after } });
  const value = { all: { $skein: 0 }, one: { $skein: 1 } };
  const bytes = Buffer.from(`@${JSON.stringify({ value, refs: refs(before.id) })}\n`);
  const input = { bytes, count: 1, sum: 0, payloads: [] };
  cluster.ask({ kind: "part", job: job.number, part: 0, input });
  cluster.report(worker, before, [{ task: 0 }, { task: 1 }]);
  const blocks = (
    results ?? [
      [1, '"b"'],
      [0, '{"a":1}'],
    ]
  ).map(([task, json, code = 0]) => {
    const item = { task, attempt: 1, code, micros: 1, logBytes: 0, value: Buffer.from(json) };
    return { block: encodeOutcomes([item]) };
  });
  const starts = [{ job: job.number, first: 0, count: 1, attempt: 1, fence: 1 }];
  const recent = (number: number) => (number === before.number ? blocks : []);
  const orders = orderMessages(cluster.state, cluster.workerOf(worker), starts, { recent });
  const [start] = decodeFrame(encode([1, 0, orders]))[2] as MasterStart[];
  return Buffer.from(start?.ranges[0]?.inputs ?? []).toString();
}

describe("an input that refers to the results of a small job", () => {
  test("reaches its worker with those results in task order", () => {
    expect(inputOf({})).toBe('{"all":[{"a":1},"b"],"one":"b"}\n');
  });

  const file = JSON.stringify({ $skein: "File", hash: "a".repeat(64), size: 1, name: "f" });
  test.for<[string, Case]>([
    ["a result has left the leader's memory", { results: [[1, "1"]] }],
    [
      "a result is stored",
      {
        results: [
          [0, "1"],
          [1, "1", storedBit],
        ],
      },
    ],
    [
      "a result has a file",
      {
        results: [
          [0, "1"],
          [1, file],
        ],
      },
    ],
    [
      "the results are long",
      {
        results: [
          [0, "1"],
          [1, "1".repeat(limits.inlineBytesMax)],
        ],
      },
    ],
    ["it also names another job", { refs: (job) => [{ job }, { job: "f".repeat(16) }] }],
    ["it names a task that does not exist", { refs: (job) => [{ job }, { job, task: 2 }] }],
    ["it lacks a reference", { refs: (job) => [{ job }] }],
  ])("stays a reference if %s", ([, given]) => {
    expect(inputOf(given)).toMatch(/^@\{"value"/);
  });
});

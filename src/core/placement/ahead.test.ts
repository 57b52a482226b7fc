import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { taskState } from "../../protocol/model.ts";
import { Cluster } from "../cluster.fixture.ts";
import type { Job } from "../state.ts";

/** Gives the job a long history of runs that took `micros` each. */
function measured(job: Job, micros: number): Job {
  job.runCount = 100_000;
  job.runMicros = job.runCount * micros;
  return job;
}

test.each([
  { slots: 1, micros: 1, ahead: limits.aheadPerWorker },
  { slots: 4, micros: 1, ahead: limits.aheadPerWorker },
  { slots: 9, micros: 60, ahead: 9 * (limits.aheadPerSlotMax - 1) },
  { slots: 2, micros: 1_000, ahead: 200 },
])("$slots slots get $ahead tasks of $micros µs ahead", ({ slots, micros, ahead }) => {
  const cluster = new Cluster();
  measured(cluster.submit({ tasks: 30_000 }), micros);
  const worker = cluster.worker("w", { cpu: slots * 1_000 });
  const { aheadCount, activeCount } = cluster.workerOf(worker);
  expect([activeCount, aheadCount]).toEqual([slots, ahead]);
});

test.each([1, 60])("large inputs of tasks of %i µs are sent ahead up to a size", (micros) => {
  const cluster = new Cluster();
  const job = measured(cluster.submit({ tasks: 3_000 }), micros);
  for (const part of job.parts) part.bytes = new Uint8Array(part.count * 10_000);
  const worker = cluster.worker("w", { cpu: 8_000 });
  const bytes = cluster.workerOf(worker).aheadCount * 10_000;
  expect(bytes).toBeLessThanOrEqual(limits.aheadBytesMax);
  expect(bytes).toBeGreaterThan(limits.aheadBytesMax / 2);
});

test("tiny tasks leave another queue its share of a free worker", () => {
  const cluster = new Cluster();
  measured(cluster.submit({ tasks: 100, spec: { queue: "a" } }), 1);
  const other = cluster.submit({ tasks: 100, spec: { queue: "b" } });
  cluster.worker("w", { cpu: 4_000 });
  expect(other.tasks.counts[taskState.assigned]).toBe(2);
});

test("tiny tasks are recalled at once for more urgent work", () => {
  const cluster = new Cluster();
  const job = measured(cluster.submit({ tasks: 100 }), 1);
  const worker = cluster.worker("w");
  cluster.submit({ spec: { priority: 5 } });
  expect(cluster.recalls).toEqual([{ worker, job: job.number, count: 99 }]);
});

test("a backlog of tiny tasks is kept while the job's other orders can explain its delay", () => {
  const order = limits.aheadPerWorker + 1;
  const cluster = new Cluster();
  measured(cluster.submit({ tasks: 4 * order }), 1);
  const busy = ["a", "b", "c", "d"].map((id) => cluster.worker(id));
  for (const id of ["e", "f", "g", "h"]) cluster.worker(id);
  cluster.wait(Math.floor((3 * order) / 100) - 1);
  expect(cluster.recalls).toEqual([]);
  cluster.wait(1);
  expect(cluster.recalls.map(({ worker }) => worker)).toEqual(busy);
});

test.each([
  { reused: 5, micros: 0, ahead: 5 },
  { reused: 900, micros: 0, ahead: 100 },
  { reused: 900, micros: 4_000, ahead: 25 },
  { reused: 900, micros: 60_000_000, ahead: 0 },
])(
  "after $reused cache hits and $micros µs of work, $ahead tasks go ahead",
  ({ reused, micros, ahead }) => {
    const cluster = new Cluster();
    const job = cluster.submit({ tasks: 1_000 });
    Object.assign(job, { cached: [reused, 0], runMicros: micros, runCount: micros > 0 ? 1 : 0 });
    expect(cluster.workerOf(cluster.worker("w")).aheadCount).toBe(ahead);
  },
);

test("tasks that were sent ahead after cache hits make way for another queue once they turn out long", () => {
  const cluster = new Cluster();
  const job = cluster.submit({ tasks: 1_000 });
  job.cached = [900, 0];
  const worker = cluster.worker("w");
  measured(job, 60_000_000);
  cluster.submit({ spec: { queue: "other" } });
  expect(cluster.recalls).toEqual([{ worker, job: job.number, count: 100 }]);
});

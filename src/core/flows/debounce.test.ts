import { beforeEach, expect, test } from "vitest";
import type { JobSpec } from "../../protocol/model.ts";
import { Cluster } from "../cluster.fixture.ts";
import { digestOf } from "../digest.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";

let cluster: Cluster;
beforeEach(() => {
  cluster = new Cluster();
});

const debounce = { unique: "user-7", delayMs: 5_000, delayMaxMs: 12_000 };
const enqueue = (more: Partial<JobSpec> = {}) => cluster.submit({ spec: { ...debounce, ...more } });

/** Enqueues one job per second, and returns them. */
function steady(seconds: number): Job[] {
  return Array.from({ length: seconds }, () => {
    const job = enqueue();
    cluster.wait(1_000);
    return job;
  });
}

const surviving = (jobs: readonly Job[]) =>
  jobs.flatMap((job, at) => (job.ended === "cancelled" ? [] : `${at}:${cluster.letters(job)}`));

test("steady enqueues postpone a run only until the longest wait is over, and then count again", () => {
  const worker = cluster.worker("w");
  const jobs = steady(12);
  expect(jobs.map(({ delayMs }) => delayMs / 1_000)).toEqual([5, 5, 5, 5, 5, 5, 5, 5, 4, 3, 2, 1]);
  expect(surviving(jobs)).toEqual(["11:a"]);
  for (const job of jobs.slice(-1)) cluster.report(worker, job, [{ task: 0 }]);
  expect(surviving(steady(12))).toEqual(["11:a"]);
});

test("behind a running job only the newest one waits, and it starts as soon as that ends", () => {
  const worker = cluster.worker("w");
  const running = enqueue({ delayMs: 0 });
  const jobs = steady(40);
  expect(surviving(jobs)).toEqual(["39:w"]);
  cluster.report(worker, running, [{ task: 0 }]);
  expect(surviving(jobs)).toEqual(["39:a"]);
});

test("an overdue job keeps its position while no worker is free, and only one job waits behind it", () => {
  const jobs = steady(40);
  expect(surviving(jobs)).toEqual(["11:r", "39:w"]);
  cluster.worker("w", { cpu: 2_000 });
  expect(surviving(jobs)).toEqual(["11:a", "39:w"]);
});

test("a master that loads a snapshot continues the count", () => {
  steady(10);
  const { state, time, ids } = cluster;
  cluster = Object.assign(new Cluster(decodeState(encodeState(state))), { time, ids });
  expect(digestOf(cluster.state)).toBe(digestOf(state));
  expect(enqueue().delayMs).toBe(2_000);
});

test("an enqueue without a longest wait gets its entire delay, and does not restart the count", () => {
  steady(10);
  expect(enqueue({ delayMaxMs: undefined }).delayMs).toBe(5_000);
  cluster.wait(1_000);
  expect(enqueue().delayMs).toBe(1_000);
});

test("a debounce without a longest wait stores nothing new", () => {
  enqueue({ delayMaxMs: undefined });
  expect(enqueue({ delayMaxMs: undefined }).spec).not.toHaveProperty("debouncedMs");
});

test.for([{ unique: undefined }, { overlap: "replace" }, { overlap: "skip" }] as const)(
  "a longest wait is refused with %o, even beside an earlier job",
  (more) => {
    enqueue();
    const answer = cluster.trySubmit({ spec: { ...debounce, ...more } });
    expect(answer).toMatchObject({ code: "invalid", message: expect.stringContaining("delayMax") });
  },
);

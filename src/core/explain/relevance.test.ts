import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { Cluster } from "../cluster.fixture.ts";
import { needs } from "../flows/flows.fixture.ts";
import type { Job } from "../state.ts";
import { explain } from "./explain.ts";
import { outlook } from "./outlook.ts";

const gpu = { cpu: 1_000, gpu: 1_000 };
const unhealthy = new Map([[1, "its disk is full"]]);

type Mishap = (cluster: Cluster, worker: number) => void;
const mishaps: [string, Mishap][] = [
  ["lost", (cluster, worker) => cluster.lose(worker)],
  [
    "not accepting new tasks",
    (cluster, worker) =>
      cluster.ask({ kind: "drain", worker, deadlineMs: 0, exit: false, undo: false }),
  ],
  ["not registered", (cluster, worker) => void (cluster.workerOf(worker).term = 0)],
];

describe.each(mishaps)("a worker that is away (%s)", (word, mishap) => {
  test.each([1, 2])("is not blamed for a job that it could never run: worker %i", (worker) => {
    const cluster = new Cluster();
    for (const id of ["w1", "w2"]) cluster.worker(id);
    const job = cluster.submit({ spec: needs(gpu) });
    mishap(cluster, worker);
    expect(cluster.why(job)).toBe(
      "No worker in the cluster can run it. w1, w2: no gpu (1 needed).",
    );
  });

  test("is named if it alone could run the job", () => {
    const cluster = new Cluster();
    for (const id of ["w1", "w2"]) cluster.worker(id);
    mishap(cluster, cluster.worker("big", gpu));
    expect(cluster.why(cluster.submit({ spec: needs(gpu) }))).toContain(`now. big: ${word}`);
  });
});

test("the busy worker that could run a task matters more than many that never could", () => {
  const cluster = new Cluster();
  for (const id of ["w1", "w2"]) cluster.worker(id);
  cluster.worker("big", gpu);
  expect(cluster.why(cluster.submit({ tasks: 2, spec: needs(gpu) }), 1)).toContain("big: 0 of 1");
});

test("a full queue is not blamed for a job that no worker could run", () => {
  const cluster = new Cluster();
  cluster.worker("w1");
  cluster.setQueue({ runningMax: 1 });
  cluster.submit();
  expect(cluster.why(cluster.submit({ spec: needs(gpu) }))).toContain("w1: no gpu");
});

test("a worker that can start nothing is not called busy", () => {
  const cluster = new Cluster();
  cluster.worker("w1");
  const job = cluster.submit({ tasks: 2 });
  expect(explain(cluster.state, job, 1, cluster.time, { unhealthy }).verdict).toContain(
    "disk is full",
  );
});

describe("a task is not said to start at once", () => {
  const concurrency = { key: "k", limit: 1 };
  const holds: [string, (cluster: Cluster) => Job][] = [
    ["in a full queue", (cluster) => (cluster.setQueue({ runningMax: 1 }), cluster.submit())],
    ["behind a full key", (cluster) => cluster.submit({ spec: { concurrency } })],
    [
      "on a reserved worker",
      (cluster) => {
        cluster.submit({ spec: { ...needs({ cpu: 4_000 }), queue: "large" } });
        cluster.wait(limits.reserveAfterMs);
        return cluster.submit();
      },
    ],
  ];

  test.each(holds)("%s", (_name, hold) => {
    const cluster = new Cluster();
    cluster.worker("w1", { cpu: 4_000 });
    cluster.submit({ spec: { concurrency } });
    const job = hold(cluster);
    expect(cluster.letters(job)).toBe("r");
    expect(outlook(cluster.state, job, 0, cluster.time).forecast?.ms).toBeNull();
  });

  test("on a worker that can start nothing", () => {
    const cluster = new Cluster();
    cluster.resting = new Set([cluster.worker("w1")]);
    const seen = outlook(cluster.state, cluster.submit(), 0, cluster.time, { unhealthy });
    expect(seen).toMatchObject({ forecast: null, change: [{ kind: "worker" }] });
  });
});

test.each([
  ["a", "worker"],
  ["b", "label"],
])("with a full disk in zone a, the advice for a job in zone %s is a new %s", (zone, kind) => {
  const cluster = new Cluster();
  const full = cluster.worker("w1", { cpu: 1_000 }, { labels: { zone: "a" } });
  cluster.resting = new Set([full]);
  cluster.worker("w2");
  const wanted = { amounts: { cpu: 1_000 }, required: { zone }, preferred: {} };
  const job = cluster.submit({ spec: { needs: wanted } });
  expect(outlook(cluster.state, job, 0, cluster.time, { unhealthy }).change).toMatchObject([
    { kind },
  ]);
});

test("a run time is known although a flood of newer jobs has come since", () => {
  const cluster = new Cluster();
  const worker = cluster.worker("w1");
  cluster.report(worker, cluster.submit(), [{ task: 0 }]);
  const [last] = Array.from({ length: 1_100 }, () => cluster.submit()).slice(-1) as [Job];
  expect(outlook(cluster.state, last, 0, cluster.time).forecast?.ms).toBeGreaterThan(1_000_000);
});

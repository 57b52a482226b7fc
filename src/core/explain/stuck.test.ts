import { expect, it } from "vitest";
import { Cluster } from "../cluster.fixture.ts";
import { isStuck, stuckTasks } from "./stuck.ts";

const none: ReadonlyMap<number, string> = new Map();
const gpu = { needs: { amounts: { gpu: 1_000 }, required: {}, preferred: {} } };

it("puts tasks of equal needs together, whatever their queues and priorities", () => {
  const cluster = new Cluster();
  cluster.worker("w");
  const first = cluster.submit({ tasks: 2, spec: gpu });
  cluster.submit({ tasks: 3, spec: { ...gpu, queue: "other" } });
  cluster.submit({ tasks: 4, spec: { ...gpu, priority: 5 } });
  cluster.submit({ tasks: 9 });
  expect(stuckTasks(cluster.state, none)).toEqual([{ job: first, jobs: 3, tasks: 9 }]);
});

it("counts workers that are unhealthy or were told to rest as none, and silent ones as there", () => {
  const cluster = new Cluster();
  const worker = cluster.worker("w");
  const job = cluster.submit({ tasks: 2 });
  expect(isStuck(cluster.state, job, none)).toBe(false);
  expect(isStuck(cluster.state, job, new Map([[worker, "its disk is full"]]))).toBe(true);
  const life = cluster.workerOf(worker).info.incarnation;
  cluster.ask({ kind: "workerNews", worker, incarnation: life, news: "silent" });
  expect(isStuck(cluster.state, job, none)).toBe(false);
  cluster.ask({ kind: "drain", worker, deadlineMs: 0, exit: false, undo: false });
  expect(isStuck(cluster.state, job, none)).toBe(true);
});

it("leaves paused queues to those who paused them", () => {
  const cluster = new Cluster();
  cluster.worker("w");
  cluster.setQueue({}, true);
  const job = cluster.submit({ spec: gpu });
  expect(stuckTasks(cluster.state, none)).toEqual([]);
  expect(isStuck(cluster.state, job, none)).toBe(true);
});

it("looks at few workers, however many queues wait", () => {
  const cluster = new Cluster();
  for (let i = 0; i < 50; i++) cluster.worker(`w${i}`);
  for (let i = 0; i < 500; i++) cluster.submit({ spec: { ...gpu, queue: `q${i}` } });
  let checks = 0;
  for (const worker of cluster.state.workers.values()) {
    const { total } = worker;
    Object.defineProperty(worker, "total", { get: () => (checks++, total) });
  }
  expect(stuckTasks(cluster.state, none)).toMatchObject([{ jobs: 500, tasks: 500 }]);
  expect(checks).toBeLessThanOrEqual(100);
});

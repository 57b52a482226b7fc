import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { aheadDepth } from "../placement/ahead.ts";
import { FlowCluster } from "./flows.fixture.ts";

function running(tasks: number) {
  const cluster = new FlowCluster();
  const own = cluster.join("w1");
  const job = cluster.submit({ tasks, spec: { task: "render" } });
  const waits = (task: number, { attempt = 1, worker = own } = {}) =>
    cluster.ask({ kind: "resultsWait", worker, attempts: [{ job: job.number, task, attempt }] });
  return { cluster, own, job, waits };
}

test("only so many results wait on a worker, other jobs run, and the job is sent ahead again afterward", () => {
  const { cluster, own, job, waits } = running(limits.asleepMax + 1);
  const small = cluster.submit();
  const tasks = Array.from({ length: limits.asleepMax }, (_, task) => ({ task, micros: 100 }));
  for (const { task } of tasks) waits(task);
  expect([cluster.letters(job).slice(-2), cluster.letters(small)]).toEqual(["ar", "a"]);
  cluster.end(small);
  expect(cluster.why(job, limits.asleepMax)).toContain("whose results are waiting for the store");
  cluster.report(own, job, tasks.slice(1));
  expect(aheadDepth(cluster.state, job)).toBe(0);
  cluster.report(own, job, tasks.slice(0, 1));
  expect(aheadDepth(cluster.state, job)).toBeGreaterThan(0);
  expect([cluster.used(own), job.kind.sleeps]).toEqual([1_000, false]);
});

test("a notice that is wrong, repeated or late lends nothing", () => {
  const { cluster, own, job, waits } = running(1);
  waits(0, { attempt: 2 });
  waits(0, { worker: own + 1 });
  waits(7);
  expect(cluster.used(own)).toBe(1_000);
  waits(0);
  waits(0);
  expect(cluster.used(own)).toBe(0);
  cluster.end(job);
  waits(0);
  expect([cluster.used(own), job.ended, job.flow?.families.size]).toEqual([0, "succeeded", 0]);
});

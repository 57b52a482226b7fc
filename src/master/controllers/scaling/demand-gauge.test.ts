import { expect, test } from "vitest";
import { scalingTimes } from "../../../autoscaler/times.ts";
import { appWorker, enqueue, manifestOf } from "../../../core/apps/apps.fixture.ts";
import { attempts } from "../../../core/flows/flows.fixture.ts";
import { hostedInfo } from "../../../core/hosted/hosted.fixture.ts";
import { ServiceCluster } from "../../../core/services/services.fixture.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import { poolRoutes } from "../../../protocol/services/pool-routes.ts";
import { poolsOf } from "./pools.fixture.ts";

function gauge(isStopped = () => false) {
  const cluster = new ServiceCluster();
  const pools = poolsOf(cluster, scalingTimes(), isStopped);
  const read = (query = "") => {
    const given = Object.fromEntries(new URLSearchParams(`pool=web&${query}`));
    return pools.demand(poolRoutes.demand.query.parse(given), cluster.state, cluster.time);
  };
  return { cluster, read };
}

test("a pool without workers asks for one, or for as many of the named size as the work needs", () => {
  const { cluster, read } = gauge();
  expect(read()).toEqual({ pool: "web", workers: 0, up: 0, like: null });
  cluster.submit({ tasks: 120 });
  const queries = ["", "cpus=2", "cpus=4000m&memory=8Gi", "cpus=2&max=3", "cpus=500m"];
  expect(queries.map((query) => read(query).workers)).toEqual([1, 10, 5, 3, 0]);
});

test("a worker of any name shows the size of its pool's workers", () => {
  const { cluster, read } = gauge();
  cluster.host("skein-worker-7d9f-x2x", 4, { pool: "web" });
  cluster.submit({ tasks: 120 });
  expect(read("cpus=1")).toMatchObject({ workers: 10, up: 1, like: "skein-worker-7d9f-x2x" });
  expect(read("pool=other")).toMatchObject({ up: 0, like: null });
});

test("a retry that waits for another worker does not hide the backlog", () => {
  const { cluster, read } = gauge();
  const worker = cluster.host("a", 1, { pool: "web" });
  const job = cluster.submit({ spec: attempts(2) });
  cluster.host("b", 1, { pool: "web" });
  cluster.submit({ tasks: 120, spec: { task: "other" } });
  const before = read().workers;
  cluster.report(worker, job, [{ task: 0, code: endReasons.error.code, micros: 10_000_000 }]);
  expect([cluster.letters(job), read().workers]).toEqual(["r", before]);
});

test("work counts only if the pool's workers could start it", () => {
  let isStopped = false;
  const { cluster, read } = gauge(() => isStopped);
  const needs = { amounts: { gpu: 1_000 }, required: { zone: "a" }, preferred: {} };
  cluster.submit({ tasks: 12, spec: { needs } });
  const fitting = "amounts=gpu=1&labels=disk=ssd,zone=a";
  expect(["", "amounts=gpu=1", fitting].map((query) => read(query).workers)).toEqual([0, 0, 2]);
  isStopped = true;
  expect(read(fitting).workers).toBe(0);
});

test("tasks that ran between two reads keep one worker, and the partition guard keeps all", () => {
  const { cluster, read } = gauge();
  for (const id of ["a", "b"]) cluster.host(id, 4, { pool: "web" });
  expect(read().workers).toBe(0);
  for (const worker of cluster.state.workers.values()) worker.reports++;
  expect([read().workers, read().workers]).toEqual([1, 1]);
  cluster.wait(limits.poolHorizonMs);
  expect(read().workers).toBe(0);
  cluster.state.brakeUntil = cluster.time + 1;
  expect(read().workers).toBe(2);
});

test.for([
  ["cpus=0", "such as 2 or 500m"],
  ["memory=much", "such as 4GiB"],
  ["amounts=gpu", "such as gpu=1"],
  ["labels==a", "such as zone=a"],
  ["pol=web", "pol"],
])("the query %s is refused", ([query, words]) => {
  expect(() => gauge().read(query)).toThrow(words);
});

test("hosted workers belong to no pool, and tasks that only they handle ask for no machine", () => {
  const { cluster, read } = gauge();
  const web = manifestOf(["send", "render"], "web");
  appWorker(cluster, "shop-1", web, { ...hostedInfo({ queues: { default: 1 } }), pool: "web" });
  enqueue(cluster, "send", {}, { tasks: 120 });
  expect(read("cpus=2")).toMatchObject({ workers: 0, up: 0, like: null });
  appWorker(cluster, "w1", manifestOf(["render"], "heavy"), { pool: "web" });
  expect(read()).toMatchObject({ workers: 0, up: 1 });
  enqueue(cluster, "render", {}, { tasks: 120 });
  expect(read().workers).toBeGreaterThan(1);
});

import { expect, test } from "vitest";
import { dataCluster } from "../data/data-cluster.fixture.ts";
import { ServiceCluster } from "../services/services.fixture.ts";
import type { State } from "../state.ts";
import { activeOn, aheadInQueue, aheadOf } from "./running.ts";

const loads = (state: State) => [...state.workers.values()].map((one) => activeOn(state, one));

test("a task that was sent ahead runs neither for its job, nor for its queue or its worker", () => {
  const cluster = dataCluster(1, 2);
  const { state } = cluster;
  const job = cluster.read(Array.from({ length: 4 }, () => [1]));
  const counts = () => [
    aheadOf(state, job),
    aheadInQueue(state, job.spec.queue),
    loads(state)[0]?.tasks,
  ];
  expect([cluster.letters(job), ...counts()]).toEqual(["aaaa", 2, 2, 2]);
  cluster.end(job, 0);
  expect(counts()).toEqual([1, 1, 2]);
});

test("a replica is not a running task", () => {
  const cluster = new ServiceCluster();
  cluster.host("a");
  cluster.serve(2);
  cluster.submit();
  expect(loads(cluster.state)).toEqual([{ tasks: 1, replicas: 2, asleep: 0 }]);
});

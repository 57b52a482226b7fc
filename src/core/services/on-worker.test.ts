import { expect, test } from "vitest";
import { present } from "../invariants.ts";
import { servicesOn } from "./on-worker.ts";
import { ServiceCluster } from "./services.fixture.ts";

test.each([
  ["no other worker", 1, undefined, { elsewhere: 0, canMove: false }],
  ["another worker with room", 1, 1, { elsewhere: 0, canMove: true }],
  ["another worker that is too small", 1, 0.5, { elsewhere: 0, canMove: false }],
  ["another worker that its other replica fills", 2, 1, { elsewhere: 1, canMove: false }],
])("the effect of a drain on a service is predicted with %s", (_, replicas, room, predicted) => {
  const cluster = new ServiceCluster();
  const worker = present(cluster.state.workers.get(cluster.host("a", 1)), "worker");
  cluster.serve(replicas);
  if (room !== undefined) cluster.host("b", room);
  cluster.settle();
  expect(servicesOn(cluster.state, worker)).toEqual([{ name: "web", replicas: 1, ...predicted }]);

  cluster.drain(worker.number);
  cluster.settle();
  const ready = cluster.replicas().filter(({ state }) => state === "ready");
  expect(ready).toHaveLength(predicted.elsewhere + Number(predicted.canMove));
});

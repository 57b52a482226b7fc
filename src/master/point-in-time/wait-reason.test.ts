import { expect, test } from "vitest";
import { StepCluster } from "../../core/steps/steps.fixture.ts";
import { endReasons } from "../../protocol/model.ts";
import { waitReason } from "./wait-reason.ts";

test("a task that is parked or suspended does not wait for a worker", () => {
  const cluster = new StepCluster();
  cluster.join("w1", { cpu: 2_000 });
  const [parked, suspended] = [cluster.submit(), cluster.submit()];
  cluster.end(parked, endReasons.parked.code);
  cluster.record(suspended, { type: "wait", name: "paid", ms: 60_000 });
  cluster.suspend(suspended);
  const rules = [parked, suspended].map(
    (job) => waitReason(cluster.state, job, 0, cluster.time).rule,
  );
  expect(rules).toEqual(["parked", "suspended"]);
});

import { expect, test } from "vitest";
import { Cluster } from "../cluster.fixture.ts";
import { stallAfterMs } from "./queue.ts";

test("stallAfter outlasts changes of other settings", () => {
  const cluster = new Cluster();
  expect(stallAfterMs(cluster.state, "q")).toBe(600_000);
  cluster.setQueue({ stallAfterMs: 120_000 });
  cluster.setQueue({ weight: 2_000 }, true);
  expect(stallAfterMs(cluster.state, "q")).toBe(120_000);
  cluster.setQueue({ stallAfterMs: null });
  expect(stallAfterMs(cluster.state, "q")).toBe(600_000);
});

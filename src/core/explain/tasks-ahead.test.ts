import { expect, test } from "vitest";
import { Cluster } from "../cluster.fixture.ts";
import { packPages } from "../packing/pack.ts";
import { outlook } from "./outlook.ts";

const keyed = (key: string) => ({ spec: { concurrency: { key, limit: 1 } } });

test("a wait queue that is too long to read is counted exactly, without the jobs behind another full key", () => {
  const cluster = new Cluster();
  const worker = cluster.worker("w1");
  cluster.report(worker, cluster.submit(), [{ task: 0 }]);
  cluster.submit(keyed("full"));
  for (let i = 0; i < 1_001; i++) {
    cluster.submit();
    for (const key of ["full", "free", "own"]) cluster.submit(keyed(key));
  }
  cluster.submit({ tasks: 7 });
  const { number } = cluster.submit(keyed("own"));
  cluster.submit();
  const { state, time } = cluster;
  packPages(state, Infinity, () => true);
  const { packedCount } = state.jobs;
  expect(packedCount).toBeGreaterThan(4_000);
  state.jobs.read(() => {
    const { ahead, forecast } = outlook(state, cluster.job(number), 0, time);
    expect(ahead).toMatchObject({ jobs: 3_004, tasks: 3_010 });
    expect(ahead?.before.length).toBeLessThan(2_000);
    // Each task takes a second, and half of the running one is left.
    expect(forecast?.ms).toBe(3_010_500);
  });
  expect(state.jobs.packedCount).toBe(packedCount);
  cluster.resting = new Set([worker + 1]);
  cluster.worker("w2");
  expect(cluster.why(cluster.job(number))).toMatch(/^3004 older jobs/);
});

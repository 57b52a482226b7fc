import { expect, test } from "vitest";
import { fakeCluster, fakeJob } from "../fakes.fixture.ts";

test("a list says which failed job has been retried", async () => {
  const items = [fakeJob({ state: "failed", retriedBy: "9c1e0b7700000000" })];
  await using cluster = await fakeCluster({
    "GET /v1/jobs": () => ({ items, total: 1, nextCursor: null }),
  });
  expect((await cluster.run("job list")).stdout).toContain("retried as 9c1e0b77");
});

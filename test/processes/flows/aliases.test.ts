import { expect, test } from "vitest";
import { installRelease } from "../../released/releases.ts";
import { ProcessCluster } from "../process-cluster.ts";
import { parent } from "./alias-tasks.ts";

test("a program with the newer names works on a master and a worker of 0.6.0", async () => {
  using release = installRelease("0.6.0");
  await using cluster = await ProcessCluster.start({ workers: 1, cli: () => release.cli });
  await using skein = await cluster.connect();

  // That release refuses every name that it does not know.
  const { last, jobs } = await skein.run(parent, null, { timeouts: { idle: "1m" } });
  expect(last).toEqual({ step: 3, value: "three" });
  const views = await Promise.all(jobs.map((job) => skein.job(job).view()));
  expect(views.map(({ childOf }) => childOf ?? null)).toEqual([null, null]);
});

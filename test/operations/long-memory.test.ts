import { expect, test } from "vitest";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { leak } from "./load-tasks.ts";

test("400 tasks that each leave 24 MB in a module's variable all succeed with Node's default heap", async () => {
  await using cluster = await ProcessCluster.start({ workers: 1 });
  await using skein = await cluster.connect();
  const inputs = Array.from({ length: 400 }, (_, n) => n);
  expect(await (await skein.map(leak, inputs)).results()).toEqual(inputs);
});

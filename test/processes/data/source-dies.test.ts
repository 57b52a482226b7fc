/** Real workers lose the only source of a file in the middle of its transfer. */
import { expect, test } from "vitest";
import { at, Said } from "../../faults/tools.ts";
import { digest, make } from "../../fleet/data/spread-tasks.ts";
import { on } from "../../fleet/data/spread.ts";
import { ProcessCluster } from "../process-cluster.ts";

const patient = { timeout: 120_000, interval: 200 };

test("tasks wait and say for what when the only source dies, and finish when it is back", async () => {
  await using cluster = await ProcessCluster.start({ workers: 0, machines: true });
  await using skein = await cluster.connect();
  // At this rate the transfer cannot end before the source is killed.
  cluster.startWorker("w0", ["--label", "n=0", "--data-rate", "200KB"]);
  for (const n of [1, 2]) cluster.startWorker(`w${n}`, ["--label", `n=${n}`]);
  await expect.poll(async () => (await skein.client.blobs()).workers.length, patient).toBe(3);
  const file = await skein.run(make, 32 * 2 ** 20, on(0));
  const jobs = await Promise.all([1, 2].map((n) => skein.map(digest, [file], on(n))));
  const why = async () => {
    const said = new Said(["why", `${jobs[0]?.id}/0`], at(cluster));
    await said.ended(patient.timeout);
    return said.stdout.replaceAll(/\s+/g, " ");
  };
  await expect.poll(why, patient).toMatch(/It is fetching file: .* of 32 MiB, from w/);

  await cluster.killWorker("w0");
  await expect.poll(why, patient).toMatch(/It is waiting for file\. The only copy is on w0/);

  cluster.startWorker("w0");
  for (const job of jobs) expect(await job.results()).toEqual([file.hash]);
});

// What-if from end to end: a real history, the point-in-time process, the client and the command line.

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { cli, ProcessCluster } from "./process-cluster.ts";

test("what-if replays what real workers did, and asking changes nothing", async () => {
  await using cluster = await ProcessCluster.start({ workers: 2 });
  await using skein = await cluster.connect();
  const { client } = skein;
  const run = (...args: string[]) =>
    promisify(execFile)(process.execPath, [cli, ...args, "--data", cluster.dir]);
  await expect(client.whatIf()).rejects.toMatchObject({ code: "not_found" });
  await promisify(execFile)(process.execPath, [
    cli,
    ...["map", "--data", cluster.dir, "--input", "1..6", "--", "sh", "-c", "sleep 0.2"],
  ]);

  const view = await client.whatIf({ queues: { default: { runningMax: 1 } } });
  const [job] = (await client.jobs()).items;
  expect(view.really).toMatchObject({ tasks: 6, queues: [{ name: "default", tasks: 6 }] });
  expect(Math.abs(Date.parse(view.really.ended) - Date.parse(job?.ended ?? ""))).toBeLessThan(100);
  expect(view.changed?.lengthMs).toBeGreaterThan(view.replayed.lengthMs);
  expect(await client.queue("default")).toMatchObject({ runningMax: 0 });

  const { stdout } = await run("what-if", "--queue", "default:running-max=1");
  expect(stdout).toMatch(/^last task finished .* later$/m);
  await expect(run("what-if", "--workers", "-2")).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringContaining("The time range had 2 workers"),
  });
});

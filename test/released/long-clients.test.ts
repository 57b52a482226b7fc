// Programs are upgraded after their cluster, or rolled back before it.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { at, Said } from "../faults/tools.ts";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { installRelease, previousRelease } from "./releases.ts";

const tasks = `import { defineTask } from "skein";
export const square = defineTask({ name: "square", run: (n) => n * n });`;

const program = `import { connect } from "skein";
import { createClient } from "skein/client";
import { square } from "./tasks.js";
const skein = await connect();
const job = await skein.map(square, [1, 2, 3]);
const results = await job.results();
const client = createClient({ masters: [process.env.SKEIN_URL], token: process.env.SKEIN_TOKEN });
console.log(JSON.stringify([results, await skein.run(square, 4), (await client.job(job.id)).state]));
await skein.close();`;

test(`the SDK, the client and the command line of ${previousRelease} work with today's cluster`, async () => {
  using old = installRelease(previousRelease);
  const file = (name: string) => join(old.project, name);
  writeFileSync(file("tasks.js"), tasks);
  writeFileSync(file("main.js"), program);
  await using cluster = await ProcessCluster.start({ workers: 1 });
  const run = async (script: string, args: readonly string[], exitCode = 0) => {
    const said = new Said(args, at(cluster), "ignore", [], [script]);
    expect([await said.ended(), said.stderr]).toEqual([exitCode, said.stderr]);
    return said.stdout;
  };
  const skein = (...args: readonly string[]) => run(old.cli, args);

  expect(JSON.parse(await run(file("main.js"), []))).toEqual([[1, 4, 9], 16, "succeeded"]);
  expect(await skein("map", file("tasks.js"), "--input", "1..3")).toBe("1\n4\n9\n");
  expect(await run(old.cli, ["run", "--", "sh", "-c", "echo no; exit 3"], 3)).toBe("no\n");
  const job = (await skein("run", "--detach", "--", "echo", "hello")).trim();
  expect(JSON.parse(await skein("results", job))).toMatchObject({ stdout: "hello\n" });
  expect(await skein("logs", job)).toBe("hello\n");
  expect(await skein("job", "get", job)).toContain("succeeded");
  expect(await skein("why", `${job}/0`)).toContain("succeeded");
  expect(await skein("job", "list")).toContain(job.slice(0, 8));
  expect(await skein("events")).toContain(job.slice(0, 8));
  expect(await skein("worker", "list")).toContain("w1");
  await expect.poll(() => skein("status")).toMatch(/^Healthy/);
});

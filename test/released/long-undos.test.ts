// Version 0.7.0 knows no undos. It must refuse a task that has one, because it would otherwise skip the undo.

import { spawnSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { cli, ProcessCluster } from "../processes/process-cluster.ts";
import { linkSkein } from "../tools/frameworks.ts";
import { installRelease } from "./releases.ts";

const installed = installRelease("0.7.0");
afterAll(() => installed[Symbol.dispose]());

const app = `
import { defineTask } from "skein";
export const trip = defineTask({ name: "trip", run() {}, undo() {} });`;

test("a worker of 0.7.0 gets no bundle with an undo, and does not load an app that has one", async () => {
  let program = cli;
  await using cluster = await ProcessCluster.start({ workers: 0, cli: () => program });
  await using skein = await cluster.connect();
  await linkSkein(cluster.dir);
  const file = join(cluster.dir, "jobs.mjs");
  await writeFile(file, app);

  program = installed.cli;
  cluster.startWorker("old");
  const job = await skein.submit((await import(file)).trip, null);
  const reasons = async () => (await skein.client.why(job.id, 0)).reasons.map(({ text }) => text);
  await expect.poll(reasons).toContain("too old for this job's steps");

  const flags = ["worker", "--app", file, "--app-dir", cluster.dir];
  const env = { ...process.env, SKEIN_DATA: join(cluster.dir, "other"), SKEIN_TOKEN: "unused" };
  const { stderr } = spawnSync(process.execPath, [installed.cli, ...flags], {
    env: { ...env, SKEIN_URL: cluster.urls[0] },
    encoding: "utf8",
    timeout: 60_000,
  });
  expect(stderr).toContain("There is no option undo");
});

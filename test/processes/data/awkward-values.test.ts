// Every pair of an awkward value and a call, in a hosted worker and in an app's process, and every reader of a
// result that could not be stored.

import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { build } from "esbuild";
import { expect, onTestFinished, test } from "vitest";
import { createProducer } from "../../../src/producer/index.ts";
import { defineTask } from "../../../src/sdk/index.ts";
import { startTestCluster } from "../../../src/testing/index.ts";
import { root } from "../../suites/projects.ts";
import { give, probe, take, wrap } from "../../values/app.ts";
import { startHosted } from "../../values/hosted.ts";
import { bareProbes, checkOnCluster, probes } from "../../values/probes.ts";

test("a hosted worker ends the job of every pair as promised", async () => {
  await using cluster = await startHosted([probe, give, take], { wrap });
  await checkOnCluster(cluster.skein, await probes(Infinity));
});

test("an app's process ends each job as promised", async () => {
  const dir = await mkdtemp(join(tmpdir(), "skein-values-"));
  onTestFinished(() => rm(dir, { recursive: true }));
  const app = join(dir, "app.mjs");
  const entryPoints = [join(root, "test/values/app.ts")];
  await build({ entryPoints, outfile: app, bundle: true, format: "esm", platform: "node" });
  await using cluster = await startTestCluster({ app, cpus: 4 });
  const bare = bareProbes("return", "returnStep", "throw", "throwAfterStep", "stepError", "log");
  await checkOnCluster(cluster.skein, [...(await probes(3, ["wrapThrow"])), ...bare]);
});

test("a script's calls send their inputs and options as they were, even before its bundle is built", async () => {
  await using cluster = await startTestCluster();
  const { skein } = cluster;
  const input = { value: Number.NaN, recipe: { leaf: "nan", around: [] } as const };
  const [batch, options] = [[input], { labels: { page: "1" } }];
  const sent = Promise.all([
    skein.run(take, input),
    skein.map(take, batch, options),
    skein.keep("a", input),
  ]);
  [input.value, batch.length, options.labels.page] = [0, 0, "2"];
  const [result, job] = await sent;
  expect([result, ...(await job.results())]).toEqual(["tagged", "tagged"]);
  expect((await job.view()).labels).toEqual({ page: "1" });
  expect(await skein.kept("a")).toMatchObject({ value: Number.NaN });
});

test("every reader of a result that could not be stored is told why", async () => {
  const recipe = { leaf: "cycle", around: [] } as const;
  const chain = defineTask({
    name: "chain",
    run: async (_: null, { skein }) =>
      skein.run(take, { value: (await skein.submit(give, recipe)).output, recipe }),
  });
  await using cluster = await startHosted([give, take, chain]);
  const { skein, worker, url, token } = cluster;
  const why = /could not be stored: .*circular reference/;
  const warnings: string[] = [];
  worker.on("log", ({ message }) => warnings.push(message));
  const { id, jobId } = await createProducer({ skein }).enqueue("give", recipe);
  await expect(worker.jobs.job("give", id).result()).rejects.toThrow(why);
  expect(warnings).toEqual([expect.stringContaining("its result cannot be stored")]);
  await expect(skein.job(jobId).results()).rejects.toThrow(why);
  await expect(skein.job(jobId).results({ whole: true })).rejects.toThrow(why);
  await expect(skein.job(jobId).resultsInOrder().next()).rejects.toThrow(why);
  expect((await createProducer({ skein }).queue("default").list()).jobs).toMatchObject([
    { state: "succeeded", omitted: ["result"] },
  ]);
  await expect(
    createProducer({ skein })
      .job("chain", (await createProducer({ skein }).enqueue("chain")).id)
      .result(),
  ).rejects.toThrow(why);

  const headers = { authorization: `Bearer ${token}`, accept: "application/x-ndjson" };
  for (const path of ["outcomes", "tasks/0"]) {
    const body = await (await fetch(`${url}/v1/jobs/${jobId}/${path}`, { headers })).json();
    expect(body).toMatchObject({
      state: "succeeded",
      unusable: expect.stringContaining("circular"),
    });
  }

  const env = { ...process.env, SKEIN_URL: url, SKEIN_TOKEN: token };
  const cli = (...words: string[]) =>
    promisify(execFile)(process.execPath, [join(root, "dist/cli/main.js"), ...words], { env });
  await expect(cli("results", jobId)).rejects.toThrow(why);
  await expect(cli("data", "get", `${jobId}/0`)).rejects.toThrow(why);
  expect((await cli("task", "get", jobId)).stdout).toMatch(why);
});

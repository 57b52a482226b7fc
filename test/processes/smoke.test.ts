// The real cluster of `npm test`. It has default settings, and its effects go to a file that Skein does not write.

import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createProducer } from "skein/producer";
import { linkSkein } from "../tools/frameworks.ts";
import { ProcessCluster } from "./process-cluster.ts";

const app = `
import { appendFileSync, existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask } from "skein";

export const order = defineTask({
  name: "order",
  run: async (_, ctx) => {
    const effect = (step) => {
      appendFileSync("ledger", JSON.stringify({ step, worker: ctx.worker, key: ctx.stepKey(step) }) + "\\n");
      return ctx.worker;
    };
    const chargedBy = await ctx.step("charge", () => effect("charge"));
    await ctx.step("pack", async () => {
      effect("pack");
      while (!existsSync("packed")) await sleep(20);
    });
    return { chargedBy, shippedBy: await ctx.step("ship", () => effect("ship")) };
  },
});`;

test("a job resumes at its interrupted step when its worker is killed, and keeps running when the leader is", async () => {
  await using cluster = await ProcessCluster.start({ masters: 2, workers: 0 });
  const file = (name: string) => join(cluster.dir, name);
  const appFlags = ["--app", file("jobs.mjs"), "--app-dir", cluster.dir];
  const ledger = async () => {
    const lines = (await readFile(file("ledger"), "utf8")).split("\n");
    return lines.slice(0, -1).map((line) => JSON.parse(line));
  };
  await linkSkein(cluster.dir);
  await writeFile(file("jobs.mjs"), app);
  await writeFile(file("ledger"), "");
  cluster.startWorker("w1", appFlags);
  await cluster.workersActive(1);
  await using skein = await cluster.connect();
  await createProducer({ skein }).enqueue("order", null, { id: "first" });
  await expect.poll(ledger).toHaveLength(2);

  await cluster.killWorker("w1");
  cluster.startWorker("w2", appFlags);
  await expect.poll(ledger).toHaveLength(3);

  await (await cluster.leader()).kill();
  await writeFile(file("packed"), "");
  expect(await createProducer({ skein }).job("order", "first").result()).toEqual({
    chargedBy: "w1",
    shippedBy: "w2",
  });

  const effects = await ledger();
  expect(effects).toMatchObject([
    { step: "charge", worker: "w1" },
    { step: "pack", worker: "w1", key: expect.any(String) },
    { step: "pack", worker: "w2", key: effects[1].key },
    { step: "ship", worker: "w2" },
  ]);
  expect(cluster.errors).toEqual([]);
  // Node's warnings look like "(node:123) [DEP0123] DeprecationWarning: …".
  expect(cluster.stderr).not.toMatch(/\(node:\d+\)/);
});

// The cluster that 0.7.0 left behind. It ran jobs.js with ERA=old, once on SQLite and once on PostgreSQL.

import { copyFile } from "node:fs/promises";
import { join } from "node:path";
import type { Skein, StoredFile } from "skein";
import { createProducer } from "skein/producer";
import { expect } from "vitest";
import type { ProcessCluster } from "../processes/process-cluster.ts";
import { linkSkein } from "../tools/frameworks.ts";
import { fileOf } from "./releases.ts";

/** Starts today's worker with that app. Its results say "new" where those of 0.7.0 say "old". */
export async function startShopWorker(cluster: ProcessCluster): Promise<void> {
  const folder = join(cluster.dir, "shop");
  const app = join(folder, "jobs.mjs");
  await linkSkein(folder);
  await copyFile(fileOf("0.7.0", "jobs.js"), app);
  cluster.startWorker("new", ["--app", app, "--app-dir", folder]);
  await cluster.workersActive(1);
}

/** Checks all that both engines hold, and finishes the work that was left. It needs a worker with the app. */
export async function expectShopToContinue(cluster: ProcessCluster): Promise<void> {
  await using skein = await cluster.connect();
  const jobs = createProducer({ skein });
  await expectStoredData(skein);

  const order = jobs.job("order", "7");
  expect((await order.view()).suspended?.waits).toMatchObject([{ name: "paid", kind: "event" }]);
  expect(await order.send("paid", { sum: 42 })).toBe("accepted");
  expect(await order.result()).toBe("old|old|60000|old hello buyer 7|42|new");
  expect(await order.view()).toMatchObject({ children: 1 });
  const [reserve] = (await skein.client.steps((await order.view()).id)).items;
  expect(reserve?.tries).toMatchObject([{ attempt: 1 }]);
  expect(reserve?.tries?.[0]).not.toHaveProperty("runMs");

  const charge = jobs.job("charge", "c1");
  await expect(charge.result()).rejects.toThrow("declined");
  await charge.retry();
  expect(await charge.result()).toBe("old new");

  // `greet` cannot read this input. The hook's task returns the id of the job that has failed.
  await jobs.enqueue("greet", null, { id: "broken", retry: { attempts: 1 } });
  const noted = async () => {
    const { items } = await skein.client.jobs({ filter: "task:noted state:succeeded" });
    return (await Promise.all(items.map(({ id }) => skein.job(id).results()))).flat();
  };
  await expect.poll(noted).toEqual(["broken", "c1"]);
}

async function expectStoredData(skein: Skein): Promise<void> {
  const { client } = skein;
  const jobs = createProducer({ skein });
  const greeting = await jobs.job("greet", "g1").view();
  const other = jobs.enqueue("greet", { name: "again" }, { id: "g1" });
  await expect(other).rejects.toThrow("belongs to a job with another input");
  const { input } = await client.task(greeting.id, 0);
  const repeat = await jobs.enqueue("greet", input, { id: "g1" });
  expect(repeat).toMatchObject({ jobId: greeting.id, created: false, state: "succeeded" });
  expect(await jobs.job("greet", "g1").result()).toBe("old hello Zoë");
  expect((await client.jobLogs(greeting.id)).items).toMatchObject([{ text: "greeting Zoë" }]);

  const dayMs = 86_400_000;
  const { state, created, due = "" } = await jobs.job("greet", "later").view();
  expect(state).toBe("waiting");
  expect((Date.parse(due) - Date.parse(created)) / dayMs).toBeCloseTo(1_800, 3);

  const numbers = Array.from({ length: 50_000 }, (_, n) => `${n + 1}\n`).join("");
  expect(await (await skein.kept<StoredFile>("numbers"))?.text()).toBe(numbers);
  expect(await client.hook("failures")).toMatchObject({ on: ["job.failed"], task: "noted" });
  expect(await client.schedule("yearly")).toMatchObject({ timezone: "Europe/Berlin" });
  expect((await client.tokens()).items).toMatchObject([{ name: "web", role: "producer" }]);
  expect(await client.queue("mail")).toMatchObject({ keepMs: dayMs });
}

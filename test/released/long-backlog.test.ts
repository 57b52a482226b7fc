// A backlog of due, delayed and retrying jobs goes through a rolling upgrade, a rollback and a second upgrade.

import { globSync, statSync } from "node:fs";
import { createProducer } from "skein/producer";
import { createWorker, defineTask } from "skein/worker";
import { expect, test } from "vitest";
import { lowestLevelCap } from "../../src/core/masters/feature-level.ts";
import type { MasterProcess } from "../processes/master-process.ts";
import { cli, ProcessCluster } from "../processes/process-cluster.ts";
import { installRelease, previousRelease } from "./releases.ts";

const patient = { timeout: 60_000 };
const inputBytes = 4_000;
const idsOf = (kind: string, length: number) => Array.from({ length }, (_, n) => `${kind}-${n}`);
const [retrying, delayed, due] = [
  idsOf("retrying", 200),
  idsOf("delayed", 200),
  idsOf("due", 4_000),
];
const inputOf = (id: string) => id.padEnd(inputBytes);

test.skipIf(process.platform !== "linux")(
  "a backlog survives a rollback at the capped level, moves to disk at the next, and runs once (needs Linux)",
  async () => {
    using old = installRelease(previousRelease);
    const previous = { cli: old.cli, cap: String(lowestLevelCap) };
    const [capped, raised] = [
      { ...previous, cli },
      { cli, cap: "" },
    ];
    let stage = previous;
    const env = () => ({
      SKEIN_FEATURE_LEVEL: stage.cap,
      SKEIN_SNAPSHOT_BATCHES: "50",
      SKEIN_MASTER_MEMORY: "400MiB",
    });
    await using cluster = await ProcessCluster.start({
      workers: 0,
      masters: 2,
      cli: () => stage.cli,
      env,
    });
    await using skein = await cluster.connect();
    const status = async () => (await cluster.leader()).status();
    const jobs = createProducer({ skein });
    const queue = jobs.queue("default");
    const roll = async (next: typeof stage) => {
      stage = next;
      for (const master of cluster.masters) {
        await expect
          .poll(async () => (await status())?.masters.standingBy, patient)
          .toHaveLength(1);
        await master.stop();
        master.spawn();
        await master.answers();
      }
      await cluster.leader();
      const counts = { ready: due.length, delayed: delayed.length, retrying: retrying.length };
      expect(await queue.counts()).toMatchObject(counts);
    };
    /** The next masters then depend on snapshots that these have written. */
    const trim = async () => {
      const { index } = (await skein.client.status()).journal;
      const trimmed = async () => {
        for (let weight = 1; weight <= 20; weight++)
          await skein.client.setQueue("other", { weight });
        return (await status())?.journal.trimmed;
      };
      await expect.poll(trimmed, patient).toBeGreaterThan(index);
    };

    const ledger: string[] = [];
    const mail = defineTask({
      name: "mail",
      retry: { attempts: 2, backoff: "1d" },
      run(input: string, ctx) {
        if (input.startsWith("retrying") && ctx.attempt === 1)
          throw new Error("the provider is down");
        ledger.push(input.length === inputBytes ? input.trim() : "damaged");
      },
    });
    const access = { url: cluster.urls.join(), token: cluster.token };
    await using worker = createWorker({ app: "shop", ...access }).on("problem", () => {});
    await worker.handle(mail).start();
    const enqueue = (ids: readonly string[], options = {}) =>
      jobs.enqueueMany(ids.map((id) => ({ task: "mail", input: inputOf(id), id, ...options })));
    await enqueue(retrying);
    await expect.poll(() => queue.counts(), patient).toMatchObject({ retrying: retrying.length });
    await queue.set({ paused: true });
    await enqueue(delayed, { delay: "1d" });
    await enqueue(due);
    await trim();

    await roll(capped);
    await trim();
    const dueBytes = due.length * inputBytes;
    for (const master of cluster.masters) expect(scratchBytes(master)).toBeLessThan(dueBytes / 4);
    await roll(previous);
    expect(await status()).toMatchObject({ master: { version: previousRelease } });

    // The first master is already running when the level rises.
    await roll(raised);
    await expect.poll(status, patient).toMatchObject({ featureLevel: lowestLevelCap + 1 });
    for (const master of cluster.masters)
      await expect.poll(() => scratchBytes(master), patient).toBeGreaterThan(0.7 * dueBytes);

    await queue.set({ paused: false });
    for (const id of [...retrying, ...delayed])
      await jobs.job("mail", id).change({ at: new Date() });
    await expect.poll(status, patient).toMatchObject({ jobs: { unfinished: 0 } });
    expect(ledger.toSorted()).toEqual([...retrying, ...delayed, ...due].toSorted());
    expect(cluster.errors).toEqual([]);
  },
);

/** Scratch files are open, but have no name. */
function scratchBytes({ child }: MasterProcess): number {
  const files = globSync(`/proc/${child.pid}/fd/*`).map((file) =>
    statSync(file, { throwIfNoEntry: false }),
  );
  return files.reduce((sum, file) => sum + (file?.nlink === 0 ? file.size : 0), 0);
}

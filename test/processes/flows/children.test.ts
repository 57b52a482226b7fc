// Parents and children on real processes with one cpu in all, while workers and leaders are killed.

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Skein } from "skein";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ProcessCluster } from "../process-cluster.ts";
import * as tasks from "./child-tasks.ts";

let cluster: ProcessCluster;
let skein: Skein;

beforeAll(async () => {
  cluster = await ProcessCluster.start({ workers: 1, masters: 2 });
  skein = await cluster.connect();
});
afterAll(async () => {
  await skein.close();
  await cluster[Symbol.asyncDispose]();
});

const jobs = async (filter: string) =>
  (await skein.client.jobs({ filter }, { strong: true })).items;

/** Runs the flow `steps`, and lets `fault` happen while its last child runs. Returns the starts of children. */
async function startsAround(name: string, fault: () => Promise<void>) {
  const [ledger = "", gate = ""] = ["ledger", "gate"].map((file) =>
    join(cluster.dir, `${name}-${file}`),
  );
  const starts = () => (existsSync(ledger) ? readFileSync(ledger, "utf8").trim().split("\n") : []);
  const parent = await skein.submit(tasks.steps, { ledger, gate });
  await expect.poll(starts).toContain("last");
  await fault();
  writeFileSync(gate, "");
  expect(await parent.result()).toEqual(["a", "b", "c", "last"]);
  expect(await jobs(`parent:${parent.id}`)).toHaveLength(3);
  return { starts: starts().toSorted(), attempts: (await parent.job.view()).attempts };
}

describe("a parent", () => {
  test("waits for children three levels deep", async () => {
    expect(await skein.run(tasks.nests, 3)).toBe(8);
  });

  test("whose worker is killed finds its children, and those that succeeded do not run again", async () => {
    const seen = await startsAround("worker", async () => {
      await cluster.killWorker("w1");
      cluster.startWorker("w1");
    });
    expect(seen.starts.filter((name) => name !== "last")).toEqual(["a", "b", "c"]);
    expect(seen.attempts).toBe(2);
  });

  test("goes on in the same attempt when the leader is killed", async () => {
    const seen = await startsAround("leader", async () => (await cluster.leader()).kill());
    expect(seen).toEqual({ starts: ["a", "b", "c", "last"], attempts: 1 });
  });

  test.each(["throws", "waits"] as const)(
    "that %s and does not succeed takes its children along, but no job that outlives it",
    async (how) => {
      const parent = await skein.submit(tasks.leaves, how);
      if (how === "waits") {
        await expect.poll(async () => (await skein.client.task(parent.id, 0)).asleep).toBe(true);
        await parent.cancel();
      }
      expect((await parent.outcome()).state).toBe(how === "waits" ? "cancelled" : "failed");
      const [child] = await jobs(`parent:${parent.id}`);
      await expect(skein.job(child?.id ?? "").results()).rejects.toThrow("parent_ended");
      expect(await jobs(`label.from=${parent.id}`)).toMatchObject([{ ended: null }]);
    },
  );

  test("whose attempt is aborted leaves its child to the next attempt, even with ctx.signal", async () => {
    expect(await skein.run(tasks.timesOut, null)).toBe(false);
  });

  test("starts over without a charge if the inputs of a child in parts have changed", async () => {
    expect(await skein.run(tasks.changes, null)).toEqual({ last: "true", attempt: 3 });
  });

  test("may wait neither for another's job nor for a child that needs its key", async () => {
    const unrelated = await skein.submit(tasks.nests, 0, { delay: "1h" });
    expect(await skein.run(tasks.waitsWrongly, unrelated.id)).toBe("cannot_wait");
    expect(await skein.run(tasks.waitsWrongly, null)).toBe("cannot_wait");
  });
});

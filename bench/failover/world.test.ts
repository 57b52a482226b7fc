// Short rounds of the failover benchmark on real processes. They check its audit, and no timings.

import { expect, test } from "vitest";
import { audit } from "./audit.ts";
import { killLeader } from "./rounds.ts";
import { killWorker } from "./worker-rounds.ts";
import { World } from "./world.ts";

/** The audit waits for the last long task. */
const longMs = { min: 1_500, max: 2_500 };

test("no task is lost, doubled or restarted when leaders are killed under load", async () => {
  await using world = await World.start("sqlite", 1, longMs);
  for (let i = 0; i < 2; i++) await killLeader(world);
  await world.load.stop();
  const found = await audit(world, new Set());
  expect(found).toMatchObject({ lost: 0, doubled: 0, restarted: 0, wrong: [] });
  expect(found.tasks).toBeGreaterThan(0);
});

test("the audit fails if a task really starts twice", async () => {
  await using world = await World.start("sqlite", 1, longMs);
  // The worker's last task may end just before the kill.
  while ((await killWorker(world)).againMs.length === 0);
  await world.load.stop();
  const { restarted, wrong } = await audit(world, new Set());
  expect(restarted).toBeGreaterThan(0);
  expect(wrong).toContainEqual(expect.stringMatching(/ started 2 times$/));
});

// Replays the histories of simulated clusters, which have every feature and every fault in no tidy order. A replay
// must come to an end there, and must either be near reality or say that it is not (X24).

import { readFileSync } from "node:fs";
import { beforeAll, describe, expect, it } from "vitest";
import { Budget } from "../../src/master/point-in-time/replay/budget.ts";
import { historyOf, type Batch } from "../../src/master/point-in-time/replay/history.fixture.ts";
import { whatIf } from "../../src/master/point-in-time/replay/what-if.ts";
import { decodeEntries } from "../../src/master/deciding/state-machine/codec.ts";
import type { WhatIfView } from "../../src/protocol/point-in-time/what-if-routes.ts";
import { unpackBatches } from "../golden/golden.ts";
import { batchesOf } from "../released/releases.ts";
import { firstDataSeed } from "./data/knobs.ts";
import { applyLimits } from "./knobs.ts";
import { firstServiceSeed } from "./services/knobs.ts";
import { firstWorkSeed } from "./work/knobs.ts";
import { World } from "./world.ts";

it.each([
  2,
  firstDataSeed,
  firstServiceSeed,
  firstServiceSeed + 1,
  firstWorkSeed,
  firstWorkSeed + 1,
])("the history of seed %i is replayed, from its beginning and from its middle", async (seed) => {
  for (const view of await replaysOfSeed(seed)) expectNearReality(view);
});

it.each(["0.1.0", "0.6.0", "0.7.0"] as const)(
  "the history of %s is replayed, although no leader decides at its level anymore",
  async (release) => {
    const stored = await batchesOf(release);
    const [view] = await replaysOf(
      stored.map((batch) => ({ ...batch, entries: decodeEntries(batch.bytes, batch.format) })),
    );
    expect(view.really.tasks).toBeGreaterThan(0);
    expectNearReality(view);
  },
);

// The job's failing task was sent ahead, and was reported in one batch with seven that succeeded. The journal does not
// say when each of them ran. In the replay, an idle worker takes over the failing task, which then cancels some of them.
// The simulator wrote this journal. It is stored, because any change of timing gives a seed another history.
describe("a history with a job that fails fast", () => {
  let fromBeginning: WhatIfView;
  let fromMiddle: WhatIfView;
  beforeAll(async () => {
    const restore = applyLimits(new World(firstServiceSeed).knobs.limits);
    const stored = unpackBatches(readFileSync(new URL("./fail-fast.journal", import.meta.url)));
    [fromBeginning, fromMiddle] = await replaysOf(
      stored.map((batch) => ({ ...batch, entries: decodeEntries(batch.bytes, batch.format) })),
    );
    return restore;
  });

  it("is replayed from its beginning", () => expectNearReality(fromBeginning));

  it.fails("is replayed from its middle", () => expectNearReality(fromMiddle));

  it("gives no prediction from its middle, and says why", () => {
    expect(fromMiddle).toMatchObject({
      really: { tasks: 39 },
      replayed: { tasks: 35 },
      changed: null,
      refused: expect.stringContaining("in the number of tasks that ran"),
    });
  });
});

async function replaysOfSeed(seed: number): Promise<[WhatIfView, WhatIfView]> {
  const world = new World(seed);
  const batches: Batch[] = [];
  const committed = world.committed.bind(world);
  world.committed = (batch, by) => {
    committed(batch, by);
    // A journal that was put back from an older copy has lost its later batches.
    batches.splice(batch.index - 1);
    batches.push({ ...batch, entries: decodeEntries(batch.bytes, batch.format) });
  };
  const restore = applyLimits(world.knobs.limits);
  try {
    world.run();
    return await replaysOf(batches);
  } finally {
    restore();
  }
}

/** Replays a history from its beginning and from its middle. */
async function replaysOf(batches: Batch[]): Promise<[WhatIfView, WhatIfView]> {
  const ends = batches.filter(({ entries }) => entries.some(({ kind }) => kind === "outcomes"));
  const until = { index: batches.length };
  // With a real clock, the replay could exceed its time limit on a busy machine.
  const from = (index: number) =>
    whatIf(historyOf(batches), { since: { index }, until, workers: 2 }, new Budget(() => 0));
  return [await from(1), await from((ends[ends.length >> 1]?.index ?? 2) - 1)];
}

function expectNearReality({ really, replayed, changed, refused }: WhatIfView): void {
  expect(replayed.tasks).toBeGreaterThanOrEqual(0.9 * really.tasks);
  expect(changed === null).toBe(refused !== null);
  const offMs = Math.abs(replayed.lengthMs - really.lengthMs);
  if (changed) expect(offMs).toBeLessThanOrEqual(Math.max(100, 0.1 * really.lengthMs));
}

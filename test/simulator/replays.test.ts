// Replays the histories of simulated clusters, which have every feature and every fault in no tidy order. A replay
// must come to an end there, and must either be near reality or say that it is not (X24).

import { expect, it } from "vitest";
import { Budget } from "../../src/master/past/replay/budget.ts";
import { historyOf, type Batch } from "../../src/master/past/replay/history.fixture.ts";
import { whatIf } from "../../src/master/past/replay/what-if.ts";
import { decodeEntries } from "../../src/master/deciding/state-machine/codec.ts";
import { firstDataSeed } from "./data/knobs.ts";
import { applyLimits } from "./knobs.ts";
import { firstServiceSeed } from "./services/knobs.ts";
import { firstWorkSeed } from "./work/knobs.ts";
import { World } from "./world.ts";

it.each([2, firstDataSeed, firstServiceSeed + 1, firstWorkSeed, firstWorkSeed + 1])(
  "the history of seed %i is replayed, from its beginning and from its middle",
  async (seed) => {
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
      const ends = batches.filter(({ entries }) => entries.some(({ kind }) => kind === "outcomes"));
      for (const index of [1, (ends[ends.length >> 1]?.index ?? 2) - 1]) {
        const question = { since: { index }, until: { index: batches.length }, workers: 2 };
        // With a real clock, the replay could exceed its time limit on a busy machine.
        const view = await whatIf(historyOf(batches), question, new Budget(() => 0));
        const { really, replayed, changed, refused } = view;
        expect(replayed.tasks).toBeGreaterThanOrEqual(0.9 * really.tasks);
        expect(changed === null).toBe(refused !== null);
        const offMs = Math.abs(replayed.lengthMs - really.lengthMs);
        if (changed) expect(offMs).toBeLessThanOrEqual(Math.max(100, 0.1 * really.lengthMs));
      }
    } finally {
      restore();
    }
  },
);

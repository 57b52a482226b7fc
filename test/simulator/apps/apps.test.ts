// A few seeds with an app.

import { describe, expect, it } from "vitest";
import { countSituations, seedRange, unmet } from "../situations.ts";
import {
  firstAppSeed,
  firstLimitSeed,
  firstErasureSeed,
  firstOrderedKeySeed,
  firstParkingSeed,
  firstReuseSeed,
  firstRoomSeed,
  firstTopicSeed,
  firstUndoSeed,
} from "./knobs.ts";

/** This seed alone meets them all. */
const first = firstAppSeed + 4;
const ofReuse = ["takenIds", "endedResends"];
const ofParking = ["refusals", "trials", "releases"];

describe("the simulator with an app", () => {
  it("finds nothing wrong in as many seeds as it takes to meet the situations that it counts", async () => {
    let packed = 0;
    const totals = await countSituations(seedRange(first, 40), (result) => {
      packed += result.packed;
      const counts = Object.entries(result.apps).filter(
        ([name]) => ![...ofReuse, ...ofParking].includes(name),
      );
      return Object.fromEntries(counts);
    });
    expect(unmet(totals)).toEqual([]);
    expect(packed).toBeGreaterThan(0);
  });

  it.each([
    ["undos", firstUndoSeed, ["undos", "undosAfterUndos", "retriedUndos", "retriedOriginals"]],
    ["reused ids", firstReuseSeed, ofReuse],
    ["ordered keys", firstOrderedKeySeed, ["keysAfterUndos", "idsAfterUndos"]],
    [
      "topics",
      firstTopicSeed,
      ["messages", "repeatedMessages", "unsubscribes", "failedDeliveries"],
    ],
    ["limits", firstLimitSeed, ["limitedCalls", "limitWaits", "limitPauses", "fullLimits"]],
    ["erasures", firstErasureSeed, ["erasures", "erasedJobs", "undosInErasures", "waivers"]],
    ["parked jobs", firstParkingSeed, ofParking],
    ["waits for room", firstRoomSeed, ["fullQueues", "fullMemories", "roomSleeps", "followUps"]],
  ])(
    "finds nothing wrong in as many seeds with %s as it takes to meet their situations",
    async (_, from, situations) => {
      const totals = await countSituations(seedRange(from, 40), ({ apps }) =>
        Object.fromEntries(situations.map((name) => [name, apps[name] ?? 0])),
      );
      expect(unmet(totals)).toEqual([]);
    },
  );
});

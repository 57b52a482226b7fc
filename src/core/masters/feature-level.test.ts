import { expect, test } from "vitest";
import type { FeatureLevels } from "../../protocol/model/cluster.ts";
import { createState } from "../state.ts";
import { checkLevel, featureLevels, levelCapOf, levelRaise, levelsWith } from "./feature-level.ts";

function raised(known: Readonly<Record<string, number>>, featureLevel = 1): number[] {
  const state = { ...createState("test"), featureLevel };
  for (const [id, top] of Object.entries(known)) {
    state.masters.set(id, { id, incarnation: "1", addresses: [], levels: [1, top], process: null });
  }
  return levelRaise(state, { id: "m1", levels: featureLevels }).map(({ level }) => level);
}

test("a lone master raises the level once, also if its earlier life ran an old version", () => {
  expect([raised({}), raised({ m1: 1 }), raised({ m1: 12 }, 12)]).toEqual([[12], [12], []]);
  expect(raised({ m1: 11 }, 11)).toEqual([12]);
});

test("an election raises the level only as far as the other masters can read", () => {
  expect([raised({ m2: 11, m3: 12 }, 11), raised({ m2: 12, m3: 12 }, 11)]).toEqual([[], [12]]);
});

test("an election raises an older journal to the lowest level, whoever is on record", () => {
  expect([raised({ m1: 1, m2: 1 }), raised({ m2: 10, m3: 12 }, 10)]).toEqual([[11], [11]]);
});

function stateWith(levels: FeatureLevels) {
  const state = { ...createState("test"), featureLevel: 11 };
  state.masters.set("m2", { id: "m2", incarnation: "1", addresses: [], levels, process: null });
  return state;
}

test("one master's cap limits the level, and a refusal names the cap instead of a version", () => {
  const state = stateWith(levelsWith(11));
  expect(levelRaise(state, { id: "m1", levels: featureLevels })).toEqual([]);
  expect(checkLevel(state, 12, "new things")).toMatchObject({
    code: "not_yet",
    message: "The feature level is held at 11 by m2, but level 12 is required for new things.",
    hint: expect.stringContaining("without SKEIN_FEATURE_LEVEL"),
  });
});

test.for([
  { levels: [1, 8], release: "0.8.0" },
  { levels: [1, 10, 11], release: "0.11.0" },
] as const)("a stopped master with levels $levels is named, and promises no rollback", (one) => {
  const state = stateWith(one.levels);
  expect(levelCapOf(state)).toBeUndefined();
  expect(checkLevel(state, 12, "new things")).toMatchObject({
    message: `Master m2 runs ${one.release}, which cannot read new things.`,
    hint: expect.stringContaining("stops waiting for a stopped master"),
  });
});

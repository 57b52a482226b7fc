import { expect, test } from "vitest";
import { createState } from "../state.ts";
import { checkLevel, featureLevels, levelRaise, levelsWith } from "./feature-level.ts";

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

test("an election raises the level only if no other master is old", () => {
  expect([raised({ m1: 1, m2: 2, m3: 1 }), raised({ m1: 1, m2: 2, m3: 3 })]).toEqual([[], [2]]);
});

test("one master's cap limits the level, and a refusal names the cap instead of a version", () => {
  const state = { ...createState("test"), featureLevel: 7 };
  const levels = levelsWith(8);
  state.masters.set("m2", { id: "m2", incarnation: "1", addresses: [], levels, process: null });
  expect(levelRaise(state, { id: "m1", levels: featureLevels })).toMatchObject([{ level: 8 }]);
  expect(checkLevel(state, 9, "ordered keys")).toMatchObject({
    code: "not_yet",
    message: "The feature level is held at 8 by m2, but level 9 is required for ordered keys.",
    hint: expect.stringContaining("without SKEIN_FEATURE_LEVEL"),
  });
});

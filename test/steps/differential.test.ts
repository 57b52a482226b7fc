// Seeded programs have the same effects, branches and result on Skein as in one run of a process that never dies. One that
// departs from the guide may be parked first, and then finishes after its remedy.

import { describe, expect, test } from "vitest";
import { counterexamples } from "./counterexamples.ts";
import { checkSeed, firstBackoffSeed } from "./differential.ts";
import { expectBlockToPass, seedsPerBlock } from "./seeds.ts";

test("the programs of the first 250 seeds run as the reference does", async () => {
  await expectBlockToPass(0);
});

test("the first 250 programs with backoffs of their own run as the reference does", async () => {
  await expectBlockToPass(firstBackoffSeed / seedsPerBlock);
});

test("a job is rightly parked if only an inserted call follows one that a rollback has removed", async () => {
  expect((await checkSeed(9_401_082)).differences).toEqual([]);
});

test("a rollback of a renamed wait that is still open does not park the job", async () => {
  expect((await checkSeed(9_800_186)).differences).toEqual([]);
});

describe.each(counterexamples)("the program of seed $seed", ({ seed, hasBackoffs }) => {
  const pinned = { hasBackoffs };

  test.each(["guide", "old"] as const)("is not parked in the style %s", async (style) => {
    const { differences, subject } = await checkSeed(seed, { style, pinned });
    expect(differences).toEqual([]);
    expect([...subject.classes]).toEqual([]);
  });

  test("is parked for its foreign awaits before any extra effect", async () => {
    const { differences, subject } = await checkSeed(seed, { style: "foreign", pinned });
    expect([...subject.classes]).toContainEqual(expect.stringContaining("parked"));
    expect(differences).toEqual([]);
  });
});

// More seeds of the differential test, and the proof that it finds the faults of an earlier release.

import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test, vi } from "vitest";
import { installRelease } from "../released/releases.ts";
import { checkSeed, scenarioOf } from "./differential.ts";
import { expectBlockToPass } from "./seeds.ts";

test.each([1, 2, 3, 4, 5, 6, 7])(
  "the programs of block %i run as the reference does",
  async (block) => {
    await expectBlockToPass(block);
  },
);

test("a job whose unfinished wait a rollback has brought back continues as its hint says", async () => {
  const { differences, subject } = await checkSeed(232_713_082_915);
  expect(differences).toEqual([]);
  expect(subject.classes).toContain("remedy hint");
});

test("the steps of 0.7.0 have wrong effects even without a fault", async () => {
  using release = installRelease("0.7.0");
  const file = join(release.folder, "dist/worker/slots/steps/step-run.js");
  const { StepRun } = await import(pathToFileURL(file).href);
  using _ = vi.spyOn(console, "error").mockReturnValue();
  const needlessEffect = / late ran 1 times, and not 0$/;
  const variant = { style: "old", pinned: { hasBackoffs: false } } as const;
  const wrong: string[] = [];
  for (let seed = 1; seed <= 800 && !wrong.some((one) => needlessEffect.test(one)); seed++) {
    if (scenarioOf(seed) !== "calm") continue;
    const { differences, subject } = await checkSeed(seed, {
      ...variant,
      makeRun: (host) => new StepRun(host),
    });
    // A program that fails may only use what that version lacks.
    if (subject.end && "result" in subject.end) wrong.push(...differences);
  }
  expect(wrong).toContainEqual(expect.stringMatching(needlessEffect));
});

// Seeded programs have the same effects, branches and result on Skein as in one run of a process that never dies.

import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test, vi } from "vitest";
import { installRelease } from "../released/releases.ts";
import { variants } from "../tools/run-mode.ts";
import { checkSeed, scenarioOf } from "./differential.ts";

const perTest = 250;

test.each(variants({ always: [0, 1, 2, 3], release: [4, 5, 6, 7] }))(
  "the programs of block %i run as the reference does",
  async (block) => {
    const totals = { attempts: 0, retries: 0, wakes: 0, unrecorded: 0 };
    for (let seed = block * perTest + 1; seed <= (block + 1) * perTest; seed++) {
      const { differences, subject } = await checkSeed(seed);
      expect(differences, `npm run sim:steps -- --seeds ${seed} --trace`).toEqual([]);
      totals.attempts += subject.attempts;
      totals.retries += subject.retries;
      totals.wakes += subject.leader.wakes;
      totals.unrecorded += subject.unrecorded.length;
    }
    expect(Math.min(...Object.values(totals))).toBeGreaterThan(0);
  },
);

test.each([104_982, 109_494, 111_086, 147_238, 257_894, 366_310])(
  "a race with a read keeps its winner across the deploys of seed %i",
  async (seed) => {
    expect((await checkSeed(seed)).differences).toEqual([]);
  },
);

test("the steps of 0.7.0 have wrong effects even without a fault", async () => {
  using release = installRelease("0.7.0");
  const file = join(release.folder, "dist/worker/slots/steps/step-run.js");
  const { StepRun } = await import(pathToFileURL(file).href);
  using _ = vi.spyOn(console, "error").mockReturnValue();
  const needlessEffect = / late ran 1 times, and not 0$/;
  const wrong: string[] = [];
  for (let seed = 1; seed <= 800 && !wrong.some((one) => needlessEffect.test(one)); seed++) {
    if (scenarioOf(seed) !== "calm") continue;
    const { differences, subject } = await checkSeed(seed, (host) => new StepRun(host));
    // A program that fails may only use what that version lacks.
    if (subject.end && "result" in subject.end) wrong.push(...differences);
  }
  expect(wrong).toContainEqual(expect.stringMatching(needlessEffect));
});

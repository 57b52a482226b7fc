// The mutation gate: the simulator must notice bugs that were put in by hand.

import { describe, expect, it } from "vitest";
import { isRelease } from "../tools/run-mode.ts";
import { appMutants } from "./apps/mutants.ts";
import { dataMutants, placeMutants } from "./data/mutants.ts";
import { hostedMutants } from "./hosted/mutants.ts";
import { masterMutants } from "./master-mutants.ts";
import { mutants } from "./mutants.ts";
import { huntMutant } from "./mutate.ts";
import { objectMutants } from "./objects/mutants.ts";
import { serviceMutants } from "./services/mutants.ts";
import { sharingMutants } from "./sharing/mutants.ts";
import { workMutants } from "./work/mutants.ts";

const seedsMax = 250;
const limitMs = 120_000;
/** A sample shows that each workload can fail, and test/mutant-texts.test.ts keeps all mutants up to date. */
const stride = isRelease ? 1 : 5;

describe.each(
  Object.entries({
    tasks: mutants,
    masters: masterMutants,
    data: dataMutants,
    "the places of copies": placeMutants,
    "the store": objectMutants,
    services: serviceMutants,
    "flows, rates, gangs and schedules": workMutants,
    "shared slots": sharingMutants,
    apps: appMutants,
    "hosted workers": hostedMutants,
  }),
)("the simulator notices a bug in %s", (_, bugs) => {
  for (const mutant of bugs.filter((_bug, n) => n % stride === 0)) {
    it(mutant.name, async () => {
      expect(await huntMutant(mutant, seedsMax, limitMs)).toHaveProperty("caught.message");
    });
  }
});

describe("the simulator notices", () => {
  it("nothing when nothing was changed", async () => {
    // A few seeds are enough to show that the hunt itself raises no false alarm.
    const { caught, seeds } = await huntMutant({ name: "none", patches: [] }, 3, 60_000);
    expect([caught, seeds]).toEqual([undefined, 3]);
  });

  it("and a mutant whose text is gone is a failure", async () => {
    const patches = [{ file: "src/core/tasks.ts", find: "no such text", replace: "" }];
    await expect(huntMutant({ name: "stale", patches }, 1, 10_000)).rejects.toThrow("up to date");
  });
});

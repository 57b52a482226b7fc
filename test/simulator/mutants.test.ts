// The mutation gate: the simulator must notice bugs that were put in by hand.

import { describe, expect, it } from "vitest";
import { mutantTests } from "./mutant-tests.ts";
import { mutants } from "./mutants.ts";
import { huntMutant } from "./mutate.ts";

describe("the simulator notices", () => {
  mutantTests(mutants);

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

import { expect, it } from "vitest";
import { present } from "../../src/core/invariants.ts";
import { allMutants } from "./mutant-list.ts";
import { checkMutant, findSeed } from "./mutant-seeds.ts";
import { huntMutant } from "./mutate.ts";

const unchanged = { name: "none", patches: [], seed: 1 };

it("the simulator notices nothing when nothing was changed", async () => {
  const { caught, seeds } = await huntMutant(unchanged, [1, 2, 3], {});
  expect([caught, seeds]).toEqual([undefined, 3]);
});

it("a mutant whose text is gone is a failure", async () => {
  const patches = [{ file: "src/core/tasks.ts", find: "no such text", replace: "" }];
  await expect(huntMutant({ ...unchanged, patches }, [1], {})).rejects.toThrow("up to date");
});

it("a stale seed fails with the command that records a new one, and the search finds one", async () => {
  const name = "a drain holds no step";
  const mutant = present(
    allMutants.find((one) => one.name === name),
    name,
  );
  // This seed has no faults, and so no drain.
  const stale = { ...mutant, seed: 8 };
  await expect(checkMutant(stale)).rejects.toThrow(`npm run mutants -- --record "${name}"`);
  await expect(checkMutant({ ...stale, seed: await findSeed(stale) })).resolves.toBeTruthy();
});

// Checks a mutant's recorded seed, and finds a new one. A change to the product can shift a seed's events so that it
// no longer reaches the bug. A search can take minutes, so tests never search.

import { runSeeds } from "../combinations/run.ts";
import type { ListedMutant } from "./mutant-list.ts";
import type { Mutant } from "./mutants.ts";
import { huntMutant } from "./mutate.ts";
import { seedRange } from "./situations.ts";
import { firstSeeds } from "./workloads.ts";

/** Returns the violation that the recorded seed finds. @throws Error if it finds none */
export async function checkMutant(mutant: ListedMutant): Promise<string> {
  const { name, seed } = mutant;
  const caught = await firstFailure(mutant, [seed]);
  if (caught) return caught.message;
  const escaped = name.replaceAll(/["$`\\]/g, "\\$&");
  throw new Error(
    `Seed ${seed} no longer catches this mutant. Record a new seed with: npm run mutants -- --record "${escaped}"`,
  );
}

/** Returns the recorded seed if it still catches the mutant, or else the first seed of its workload that does. */
export async function findSeed(mutant: ListedMutant): Promise<number> {
  const { workload } = mutant;
  const seeds =
    workload === "steps" || workload === "combinations"
      ? seedRange(1, 10_000)
      : seedRange(firstSeeds[workload], 1_000);
  let candidates = [mutant.seed, ...seeds];
  for (;;) {
    const caught = await firstFailure(mutant, candidates);
    if (!caught) throw new Error(`None of ${seeds.length} seeds catches this mutant.`);
    const fault = await firstFailure({ ...mutant, patches: [] }, [caught.seed]);
    if (!fault) return caught.seed;
    // The search continues, or a known fault would block it until that is fixed.
    console.warn(
      `PRODUCT FAULT: seed ${fault.seed} also fails without the mutant: ${fault.message}`,
    );
    candidates = candidates.slice(candidates.indexOf(caught.seed) + 1);
  }
}

async function firstFailure(mutant: ListedMutant, seeds: readonly number[]) {
  if (mutant.workload === "combinations") {
    const { seed = 0, faults: [fault] = [] } = (await runSeeds(seeds, { mutant })).at(-1) ?? {};
    return fault && { seed, message: `${fault.kind}: ${fault.text}` };
  }
  const harness = mutant.workload === "steps" ? "steps" : "simulator";
  return (await huntMutant(mutant, seeds, { harness })).caught;
}

/** Replaces a mutant's seed in the source that defines it. The seed is the first number after the name to end a line. */
export function withSeed(source: string, mutant: Mutant, seed: number): string {
  const start = source.indexOf(JSON.stringify(mutant.name));
  const literal = /(?<= )[\d_]+(?=\)?,$)/m;
  const rest = source.slice(start);
  if (Number(literal.exec(rest)?.[0].replaceAll("_", "")) !== mutant.seed)
    throw new Error(`The seed of "${mutant.name}" must be a number literal after its name.`);
  const grouped = seed.toLocaleString("en-US").replaceAll(",", "_");
  return source.slice(0, start) + rest.replace(literal, grouped);
}

// The list of all mutants, those of the simulator, of steps and of the combinations.

import { combinationMutants } from "../combinations/mutants.ts";
import { stepMutants } from "../steps/mutants.ts";
import { appMutants } from "./apps/mutants.ts";
import { dataMutants, placeMutants } from "./data/mutants.ts";
import { hostedMutants } from "./hosted/mutants.ts";
import { masterMutants } from "./master-mutants.ts";
import { mutants, type Mutant } from "./mutants.ts";
import { objectMutants } from "./objects/mutants.ts";
import { serviceMutants } from "./services/mutants.ts";
import { sharingMutants } from "./sharing/mutants.ts";
import { stallMutants } from "./stalls/mutants.ts";
import { workMutants } from "./work/mutants.ts";
import { workloadOf, type Workload } from "./workloads.ts";

export interface ListedMutant extends Mutant {
  /** The file that defines the mutant and holds its seed. */
  readonly definedIn: string;
  readonly workload: Workload | "steps" | "combinations";
}

const ownHarnesses = new Map([
  [stepMutants, "steps"],
  [combinationMutants, "combinations"],
] as const);

export const allMutants: readonly ListedMutant[] = Object.entries({
  "test/simulator/mutants.ts": mutants,
  "test/simulator/master-mutants.ts": masterMutants,
  "test/simulator/data/mutants.ts": [...dataMutants, ...placeMutants],
  "test/simulator/services/mutants.ts": serviceMutants,
  "test/simulator/work/mutants.ts": workMutants,
  "test/simulator/stalls/mutants.ts": stallMutants,
  "test/simulator/sharing/mutants.ts": sharingMutants,
  "test/simulator/apps/mutants.ts": appMutants,
  "test/simulator/objects/mutants.ts": objectMutants,
  "test/simulator/hosted/mutants.ts": hostedMutants,
  "test/steps/mutants.ts": stepMutants,
  "test/combinations/mutants.ts": combinationMutants,
}).flatMap(([definedIn, list]) =>
  list.map((mutant) => ({
    ...mutant,
    definedIn,
    workload: ownHarnesses.get(list) ?? workloadOf(mutant.seed),
  })),
);

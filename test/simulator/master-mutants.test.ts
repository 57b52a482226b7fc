// The second half of the mutation gate: bugs in the coordination between masters.

import { describe } from "vitest";
import { masterMutants } from "./master-mutants.ts";
import { mutantTests } from "./mutant-tests.ts";

describe("the simulator notices that", () => {
  mutantTests(masterMutants);
});

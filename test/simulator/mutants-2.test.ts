import { testMutants } from "./mutant-parts.ts";

testMutants(2);

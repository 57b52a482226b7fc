// The mixes of versions that steps.test.ts leaves out.

import { test } from "vitest";
import { version as today } from "../../src/lib/version.ts";
import { expectFlowToFinish, type Mix } from "./mixed-steps.ts";

const mixes: Mix[] = [
  ...(["0.7.0", "0.8.0"] as const).flatMap((old) => [
    { old, master: today, first: today, second: old },
    { old, master: old, first: old, second: today },
  ]),
  ...(["0.7.0", "0.8.0", "0.9.0"] as const).flatMap((old) => [
    { old, master: today, first: old, second: old },
    { old, master: today, first: old, second: today },
    { old, master: old, first: today, second: today },
  ]),
];

test.for(mixes)(
  "under a master of $master, a flow that a worker of $first suspends is finished by one of $second",
  (mix) => expectFlowToFinish(mix),
);

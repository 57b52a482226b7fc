// Steps during an upgrade from the previous release. long-steps.test.ts has the other mixes of versions.

import { test } from "vitest";
import { version as today } from "../../src/lib/version.ts";
import { expectFlowToFinish } from "./mixed-steps.ts";
import { previousRelease as old } from "./releases.ts";

test(`a flow that today's worker suspends is finished by one of ${old}`, () =>
  expectFlowToFinish({ old, master: today, first: today, second: old }));

// The previous release offers what all earlier ones did, so the gate compares only that one with today's.
// long-interface.test.ts compares the others directly.

import { test } from "vitest";
import { expectInterfaceToHold } from "./compare-interface.ts";
import { expectTypesToHold } from "./compare-types.ts";
import { previousRelease } from "./releases.ts";

test(`every command, flag, exit code, route and field of ${previousRelease} is there`, () =>
  expectInterfaceToHold(previousRelease));

test(`a type of ${previousRelease} can be read and written as it was`, () =>
  expectTypesToHold(previousRelease));

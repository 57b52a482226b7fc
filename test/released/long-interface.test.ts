// The releases that interface.test.ts leaves out.

import { test } from "vitest";
import { expectInterfaceToHold } from "./compare-interface.ts";
import { expectTypesToHold } from "./compare-types.ts";
import { earlierReleases } from "./releases.ts";

test.for(earlierReleases)(
  "every command, flag, exit code, route and field of %s is there",
  (release) => expectInterfaceToHold(release),
);

test.for(earlierReleases)("a type of %s can be read and written as it was", (release) =>
  expectTypesToHold(release),
);

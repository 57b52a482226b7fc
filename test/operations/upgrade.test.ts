// The gate's upgrade. The sweep upgrades every release, in both orders.

import { test } from "vitest";
import { releases } from "../released/releases.ts";
import { expectLosslessUpgrade } from "./rolling-upgrade.ts";

test.for(releases.slice(-1))("an upgrade from %s under load loses nothing", async (release) => {
  await expectLosslessUpgrade(release, ["m2", "m1", "w1"]);
});

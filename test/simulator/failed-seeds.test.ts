// The seeds that once failed, and for which the gate has no room. The generators have changed since, so most now play another history.

import { it } from "vitest";
import { expectSeedsToPass } from "./seeds.ts";

it.each([
  436, 5_013, 2_000_017, 2_000_035, 2_000_095, 2_000_172, 2_000_228, 3_093_010, 3_977_091,
  4_593_010, 6_000_195, 6_000_351, 6_711_475, 7_093_017,
])("the simulator finds nothing wrong in seed %i", async (seed) => {
  await expectSeedsToPass([seed]);
});

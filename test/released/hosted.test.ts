// The upgrade of an application from the previous release. long-hosted.test.ts has the earlier ones.

import { testHostedUpgrades } from "./hosted-upgrades.ts";
import { previousRelease } from "./releases.ts";

testHostedUpgrades(previousRelease);

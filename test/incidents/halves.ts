/** The two halves of the faults. Rules are repaired with the first; the second only measures them. */
import { diskFaults } from "./development/disks.ts";
import { masterFaults } from "./development/masters.ts";
import { postgresFaults } from "./development/postgres.ts";
import { workFaults } from "./development/work.ts";
import type { Fault } from "./fault.ts";
import { healthyRounds } from "./healthy.ts";
import { heldDiskFaults } from "./held-out/disks.ts";
import { heldMasterFaults } from "./held-out/masters.ts";
import { heldWorkFaults } from "./held-out/work.ts";

export const development: readonly Fault[] = [
  ...masterFaults,
  ...postgresFaults,
  ...workFaults,
  ...diskFaults,
  ...healthyRounds,
];

export const heldOut: readonly Fault[] = [
  ...heldMasterFaults,
  ...heldWorkFaults,
  ...heldDiskFaults,
  ...healthyRounds,
];

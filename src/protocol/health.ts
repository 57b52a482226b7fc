// Says when a cluster's numbers are a problem. A master's finders and `skein doctor` both use these functions, so
// they have the same thresholds. They need only numbers that every released master reports.
//
// A master keeps working however far its clock or its archive is off, so it journals both as warnings. `skein doctor`
// fails at the level `bad`.

import { limits } from "./limits.ts";
import { pastLimits } from "./limits/past.ts";

export type HealthLevel = "ok" | "warn" | "bad";

const clockBadMs = 30_000;
const archiveBadBatches = 1_000_000;

/** Judges the difference between the wall clocks of two masters. */
export function clockLevel(differenceMs: number): HealthLevel {
  const ms = Math.abs(differenceMs);
  if (ms >= clockBadMs) return "bad";
  return ms > limits.clockSkewMs ? "warn" : "ok";
}

/** Judges the number of batches that an archive is behind its journal. */
export function archiveLevel(behind: number): HealthLevel {
  if (behind >= archiveBadBatches) return "bad";
  return behind > pastLimits.archiveBehindBatches ? "warn" : "ok";
}

/** Judges a cluster in which no worker is active, by the number of tasks that wait. */
export function noWorkerLevel(waiting: number): Exclude<HealthLevel, "ok"> {
  return waiting > 0 ? "bad" : "warn";
}

// The thresholds at which a cluster's metrics indicate a problem. The master's health checks and `skein doctor` share
// these functions, so they always agree. The functions need only values that every released master reports.
//
// A master keeps working regardless of clock skew or archive lag, so it journals both only as warnings. `skein
// doctor` fails at the level `bad`.

import { limits } from "./limits.ts";
import { pastLimits } from "./limits/past.ts";

export type HealthLevel = "ok" | "warn" | "bad";

const clockBadMs = 30_000;
const archiveBadBatches = 1_000_000;

/** Rates the skew between the wall clocks of two masters. */
export function clockLevel(differenceMs: number): HealthLevel {
  const ms = Math.abs(differenceMs);
  if (ms >= clockBadMs) return "bad";
  return ms > limits.clockSkewMs ? "warn" : "ok";
}

/** Rates an archive's lag behind its journal, in batches. */
export function archiveLevel(behind: number): HealthLevel {
  if (behind >= archiveBadBatches) return "bad";
  return behind > pastLimits.archiveBehindBatches ? "warn" : "ok";
}

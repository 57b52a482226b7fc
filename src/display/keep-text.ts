// Says how long a queue keeps its jobs.

import { storageLimits } from "../protocol/limits/storage.ts";
import type { QueueSettings } from "../protocol/model/cluster.ts";
import { duration } from "../text/format.ts";

/** For example "for 1d, and failed ones for 14d". */
export function keepText(settings: Pick<QueueSettings, "keepMs" | "keepFailedMs">): string {
  const { keepMs = storageLimits.archiveMs, keepFailedMs = keepMs } = settings;
  const failed = keepFailedMs === keepMs ? "" : `, and failed ones for ${duration(keepFailedMs)}`;
  return `for ${duration(keepMs)}${failed}`;
}

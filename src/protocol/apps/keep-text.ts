// Says how long a queue keeps its jobs.

import { limits } from "../limits.ts";
import type { QueueSettings } from "../model/cluster.ts";
import { duration } from "../text.ts";

/** For example "for 1d, and failed ones for 14d". */
export function keepText(settings: Pick<QueueSettings, "keepMs" | "keepFailedMs">): string {
  const { keepMs = limits.archiveMs, keepFailedMs = keepMs } = settings;
  const failed = keepFailedMs === keepMs ? "" : `, and failed ones for ${duration(keepFailedMs)}`;
  return `for ${duration(keepMs)}${failed}`;
}

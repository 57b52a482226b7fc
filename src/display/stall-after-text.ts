// Describes a queue's `stallAfter` setting.

import { pastLimits } from "../protocol/limits/past.ts";
import { duration } from "../text/format.ts";

export function stallAfterText(stallAfterMs: number | null | undefined): string {
  return `treats a stall as critical after ${duration(stallAfterMs ?? pastLimits.stallAfterMs)}`;
}

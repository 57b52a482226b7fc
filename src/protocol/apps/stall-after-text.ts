// Describes a queue's `stallAfter` setting.

import { pastLimits } from "../limits/past.ts";
import { duration } from "../text.ts";

export function stallAfterText(stallAfterMs: number | null | undefined): string {
  return `treats a stall as critical after ${duration(stallAfterMs ?? pastLimits.stallAfterMs)}`;
}

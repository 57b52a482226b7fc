// The error for a caller that awaits the result of a parked job.

import { SkeinError } from "./errors.ts";
import type { ParkedNotice } from "./wait-records.ts";

export function parkedError({ job, message, hint }: ParkedNotice): SkeinError {
  return new SkeinError("parked", message, { job, hint });
}

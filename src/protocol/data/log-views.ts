// The response schemas for the output of a whole job.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";

/** A line that an attempt printed. */
export const logLineSchema = lazyObject(() => ({
  /** Unique within the job and the same on every master. Followers use it to drop duplicates. */
  id: z.string(),
  task: z.int(),
  attempt: z.int(),
  /** The time on the worker's clock. */
  at: z.string(),
  stream: z.enum(["stdout", "stderr"]),
  /** The line without its newline. Invalid UTF-8 is replaced with U+FFFD. */
  text: z.string(),
}));

export const jobLogsSchema = lazyObject(() => ({
  items: z.array(logLineSchema),
  /** More lines may follow even if `items` is short or empty, because each request scans a limited amount. */
  nextCursor: z.string().nullable(),
  /** The end of the scan. When `nextCursor` is null, pass this to get new lines, however late they arrive. */
  cursor: z.string(),
  /** The delay until new output is available, if the worker and masters are healthy. */
  lateMs: z.int(),
  partial: z.string().optional(),
}));

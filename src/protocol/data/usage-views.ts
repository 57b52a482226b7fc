// What the status says about the memory that the state uses, and the disk space that the history uses.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";

export const memorySchema = z.object({
  bytes: z.int(),
  bytesMax: z.int(),
  /** What sets the limit: the `memory` or the `heap` of `master`, or the fixed `ceiling`. */
  bound: z.string(),
  master: z.string(),
});

export const historySchema = lazyObject(() => ({
  since: z.string(),
  batch: z.int(),
  bytes: z.number(),
  bytesMax: z.number(),
  /** True if `bytesMax` makes the history cover less time than `historyMs`. */
  cutBySize: z.boolean().optional(),
}));

// The option `batch` of a task, as manifests and views have it.

import { z } from "zod";
import { limits } from "../limits.ts";

export const batchSchema = z.object({
  /** The most inputs in one batch. */
  size: z.int().min(1).max(limits.batchSizeMax),
  /** How long an input waits for others. */
  waitMs: z.int().min(0).max(limits.batchWaitMaxMs),
  /** The field on which the inputs of a batch agree. */
  keyFrom: z.string().min(1).max(100).optional(),
  /** A batch may hold the inputs of several tenants. */
  mixTenants: z.literal(true).optional(),
});

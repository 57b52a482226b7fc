// How the API shows the permits of hosted workers (see permits.ts).

import { z } from "zod";

/** A task that wakes, or a lowered limit, can make `used` exceed `limit`. */
export const permitsSchema = z.object({
  of: z.enum(["queue", "task"]),
  name: z.string(),
  used: z.int(),
  limit: z.int(),
});

export const permitCountsSchema = z.object({ used: z.int(), total: z.int() });

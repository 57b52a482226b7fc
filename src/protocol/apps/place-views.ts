// How the API shows the places of hosted workers (see places.ts).

import { z } from "zod";

/** A task that wakes, or a lowered limit, can make `used` exceed `limit`. */
export const placesSchema = z.object({
  of: z.enum(["queue", "task"]),
  name: z.string(),
  used: z.int(),
  limit: z.int(),
});

export const placeCountsSchema = z.object({ used: z.int(), total: z.int() });

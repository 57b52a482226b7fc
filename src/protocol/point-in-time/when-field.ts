// The schemas of a point in time in a request and in a response.

import { z } from "zod";
import { lazyObject } from "../lazy-object.ts";
import { parseWhen } from "./as-of.ts";

export const when = z
  .string()
  .max(64)
  .refine(
    (text) => parseWhen(text) !== undefined,
    "must be a time such as 2026-11-17T14:03:00Z, or an event id",
  );

export const pointInTimeQuery = z.object({ at: when.optional() });

/** See `AsOf`. */
export const asOfSchema = lazyObject(() => ({
  time: z.string(),
  batch: z.int(),
  recorded: z.string(),
  silentUntil: z.string().optional(),
  contradiction: z.string().optional(),
}));

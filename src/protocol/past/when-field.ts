// The schema of a moment in a request.

import { z } from "zod";
import { parseWhen } from "./as-of.ts";

export const when = z
  .string()
  .max(64)
  .refine(
    (text) => parseWhen(text) !== undefined,
    "a time such as 2026-11-17T14:03:00Z, or the id of an event",
  );

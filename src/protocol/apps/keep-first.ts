// The check and the hint of the option `keepFirst`, for clients and masters alike.

import { invalid } from "../errors.ts";

export const keepFirstHint =
  "If this call repeats the first, pass keepFirst: true (or --keep-first).";

/** A client makes up a missing id, so it must check this itself. @throws SkeinError `invalid` */
export function checkKeepFirst(keepFirst: unknown, id: string | undefined): void {
  if (keepFirst === true && id === undefined)
    throw invalid("keepFirst requires an id.", "Without one, every call creates a job.");
}

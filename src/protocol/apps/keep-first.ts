// The check and the hint of the option `keepFirst`, for clients and masters alike.

import { invalid, SkeinError } from "../errors.ts";

export const keepFirstHint =
  "If this call repeats the first, pass keepFirst: true (or --keep-first).";

/** A client generates a missing id, so the master cannot do this check for it. @throws SkeinError `invalid` */
export function checkKeepFirst(keepFirst: unknown, id: string | undefined): void {
  if (keepFirst === true && id === undefined)
    throw invalid("keepFirst requires an id.", "Without one, every call creates a job.");
}

/** `which` says how the job's event differs. */
export function eventConflict(name: string, which: string): SkeinError {
  const message = `The job already has an event ${JSON.stringify(name)} ${which}.`;
  return new SkeinError("conflict", message, {
    hint: `A job receives each name once, so give every event its own name, such as paid:2. ${keepFirstHint}`,
  });
}

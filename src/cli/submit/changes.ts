// Refuses a resume that would mix results from before and after a change (K17).

import { shellWord } from "../../text/shell/command-line.ts";
import { listed } from "../../text/format.ts";
import { usageError } from "../text/errors.ts";

export interface Changes {
  readonly files?: readonly string[];
  /** Only their names, because a value may be secret. */
  readonly variables?: readonly string[];
}

export const changesHint =
  "To run all inputs again, omit --resume. To keep those results and run only the rest, add --allow-changes.";

const shownMax = 10;

/** Does nothing if there are no changes. */
export function refuseChanges({ files = [], variables = [] }: Changes): void {
  const names = [...files.map((name) => shellWord(name)), ...variables.map((name) => `$${name}`)];
  if (names.length === 0) return;
  const subject = listed(names, shownMax);
  throw usageError(
    `Cannot resume, because ${subject} ${names.length === 1 ? "has" : "have"} changed since the earlier results.`,
    changesHint,
  );
}

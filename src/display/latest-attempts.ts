// Shortens the list of attempts in an explanation, for the CLI and the dashboard. An undo may have thousands.

import { plural } from "../text/format.ts";

const shownMax = 50;

export function latestAttempts<Attempt>(all: readonly Attempt[]) {
  const omitted = all.length - shownMax;
  const note = omitted > 0 ? `${plural(omitted, "earlier attempt")} omitted.` : undefined;
  return { shown: all.slice(-shownMax), note };
}

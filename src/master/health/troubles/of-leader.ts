// Lets a standby report the troubles that only the leader can find, from their records in the journal. A load
// balancer may send a health check to any master, and the result must not depend on which.

import type { State } from "../../../core/state.ts";
import { troubleKey } from "../../../core/troubles/trouble.ts";
import { subjectOf, type TroubleName } from "../../../protocol/past/troubles.ts";
import type { Problem } from "./problem.ts";

/**
 * The state itself shows these, with the numbers of the moment. Their recorded texts would say the same again,
 * with the numbers of their beginning, and for a minute after their end.
 */
export const shownByState: ReadonlySet<string> = new Set<TroubleName>([
  "NoWorker",
  "WorkersSilent",
  "WorkerSilent",
  "QueuePaused",
  "NothingFits",
  "ServiceShort",
  "ScheduleStopped",
  "JobsParked",
  "UndoFailing",
  "UndoFailed",
  "BatchesLost",
]);

/**
 * `found` is what the standby `own` has found itself. It also knows best how it is doing. `stopped` has the keys of
 * the troubles that the leader no longer finds.
 */
export function ofLeader(
  { troubles }: State,
  own: string,
  found: readonly Problem[],
  stopped: readonly string[],
): Problem[] {
  const foundKeys = found.flatMap((problem) => problem.troubles ?? []).map(troubleKey);
  const omitted = new Set([...foundKeys, ...stopped]);
  const others = [...troubles.values()].filter((trouble) => {
    const isOwn = trouble.about === own && subjectOf(trouble.name) === "master";
    return !isOwn && !shownByState.has(trouble.name) && !omitted.has(troubleKey(trouble));
  });
  // One problem may stand for several troubles.
  const byText = new Map(others.map((trouble) => [trouble.text, trouble]));
  return [...byText.values()].map(({ level, text, hint }) => ({ level, text, hint, link: null }));
}

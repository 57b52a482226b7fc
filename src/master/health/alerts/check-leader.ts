// Lets a standby report the alerts that only the leader can find, from their records in the journal. A load
// balancer may send a health check to any master, and the result must not depend on which.

import type { State } from "../../../core/state.ts";
import { alertKey } from "../../../core/alerts/alert.ts";
import { subjectOf, type AlertName } from "../../../protocol/alerts.ts";
import type { Alert } from "./alert.ts";

/**
 * The state itself shows these, with the numbers of the moment. Their recorded texts would say the same again,
 * with the numbers of their beginning, and for a minute after their end.
 */
export const shownByState: ReadonlySet<string> = new Set<AlertName>([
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
 * the alerts that the leader no longer finds.
 */
export function ofLeader(
  { alerts }: State,
  own: string,
  found: readonly Alert[],
  stopped: readonly string[],
): Alert[] {
  const foundKeys = found.flatMap((problem) => problem.alerts ?? []).map(alertKey);
  const omitted = new Set([...foundKeys, ...stopped]);
  const others = [...alerts.values()].filter((alert) => {
    const isOwn = alert.about === own && subjectOf(alert.name) === "master";
    return !isOwn && !shownByState.has(alert.name) && !omitted.has(alertKey(alert));
  });
  // One problem may stand for several alerts.
  const byText = new Map(others.map((alert) => [alert.text, alert]));
  return [...byText.values()].map(({ level, text, hint }) => ({ level, text, hint, link: null }));
}

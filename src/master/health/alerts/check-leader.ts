// Lets a standby report the alerts that only the leader can find, from their records in the journal. A load
// balancer may send a health check to any master, and the result must not depend on which.

import type { State } from "../../../core/state.ts";
import { alertKey } from "../../../core/alerts/alert.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { definitionOf, subjectOf } from "../../../protocol/alerts.ts";
import { recordsOf } from "./raise.ts";

/**
 * `found` has the alerts that the standby `own` has found itself. For alerts about that standby, these take precedence
 * over the journal. `stopped` has the keys of the alerts that the leader no longer finds.
 */
export function recordedByLeader(
  { alerts }: State,
  own: string,
  found: readonly Alert[],
  stopped: readonly string[],
): Alert[] {
  const foundKeys = recordsOf(found).map(alertKey);
  const omitted = new Set([...foundKeys, ...stopped]);
  const others = [...alerts.values()].filter((alert) => {
    const isOwn = alert.about === own && subjectOf(alert.name) === "master";
    return !isOwn && !definitionOf(alert.name)?.isOfState && !omitted.has(alertKey(alert));
  });
  // Several records may have the same text.
  const byText = new Map(others.map((alert) => [alert.text, alert]));
  return [...byText.values()].map(({ level, text, hint }) => ({ level, text, hint, link: null }));
}

// The status at a moment. Its verdict has the problems that the state shows, and the alerts that were open.

import type { State } from "../../../core/state.ts";
import type { StateView } from "../../../protocol/past/moment-views.ts";
import { stateAlerts } from "../../health/alerts/health-checks.ts";
import { shownByState } from "../../health/alerts/check-leader.ts";
import { healthy, recordedStatus } from "../cluster/status.ts";

export function statusThen(state: State, time: number): StateView<"status"> {
  const alerts = [...state.alerts.values()].filter(({ name }) => !shownByState.has(name));
  const texts = new Set([...alerts, ...stateAlerts(state, time)].map(({ text }) => text));
  const verdict = texts.size > 0 ? [...texts].join(" ") : healthy(state, time);
  return { verdict, ...recordedStatus(state) };
}

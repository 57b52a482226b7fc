// The status at a point in time. Its verdict has the alerts that the state shows, and the recorded ones that were open.

import type { State } from "../../../core/state.ts";
import { definitionOf } from "../../../protocol/alerts.ts";
import type { StateView } from "../../../protocol/point-in-time/historical-views.ts";
import { stateAlerts } from "../../health/alerts/health-checks.ts";
import { healthy, recordedStatus } from "../cluster/status.ts";

export function statusThen(state: State, time: number): StateView<"status"> {
  const alerts = [...state.alerts.values()].filter(({ name }) => !definitionOf(name)?.isOfState);
  const texts = new Set([...alerts, ...stateAlerts(state, time)].map(({ text }) => text));
  const verdict = texts.size > 0 ? [...texts].join(" ") : healthy(state, time);
  return { verdict, ...recordedStatus(state) };
}

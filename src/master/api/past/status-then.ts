// The status at a moment. Its verdict has the problems that the state shows, and the troubles that were open.

import type { State } from "../../../core/state.ts";
import type { StateView } from "../../../protocol/past/moment-views.ts";
import { recordedProblems } from "../../health/troubles/cluster-problems.ts";
import { shownByState } from "../../health/troubles/of-leader.ts";
import { healthy, recordedStatus } from "../cluster/status.ts";

export function statusThen(state: State, time: number): StateView<"status"> {
  const troubles = [...state.troubles.values()].filter(({ name }) => !shownByState.has(name));
  const texts = new Set([...troubles, ...recordedProblems(state, time)].map(({ text }) => text));
  const verdict = texts.size > 0 ? [...texts].join(" ") : healthy(state, time);
  return { verdict, ...recordedStatus(state) };
}

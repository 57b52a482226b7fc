// The status at a moment. Its verdict has the problems that the state shows, and the troubles that were open.

import type { State } from "../../../core/state.ts";
import type { StateView } from "../../../protocol/past/moment-views.ts";
import type { TroubleName } from "../../../protocol/past/troubles.ts";
import { recordedProblems } from "../../health/troubles/cluster-problems.ts";
import { healthy, recordedStatus } from "../cluster/status.ts";

/**
 * The state itself shows these, with the numbers of the moment. Their recorded texts would say the same again,
 * with the numbers of their beginning, and for a minute after their end.
 */
const shownByState: ReadonlySet<string> = new Set<TroubleName>([
  "NoWorker",
  "WorkersSilent",
  "WorkerSilent",
  "QueuePaused",
  "NothingFits",
  "ServiceShort",
  "ScheduleStopped",
]);

export function statusThen(state: State, time: number): StateView<"status"> {
  const troubles = [...state.troubles.values()].filter(({ name }) => !shownByState.has(name));
  const texts = new Set([...troubles, ...recordedProblems(state, time)].map(({ text }) => text));
  const verdict = texts.size > 0 ? [...texts].join(" ") : healthy(state, time);
  return { verdict, ...recordedStatus(state) };
}

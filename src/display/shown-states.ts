// The name of each state in all user-facing text (docs/concepts.md). The API's `state` keeps its released values, some
// of which cover several of these names. A view without a `phase` gets the closest name that can be determined.

import { endReasons, jobPhases } from "../protocol/model.ts";
import type { JobPhase, PhaseCounts } from "../protocol/model.ts";
import { count } from "../text/format.ts";

/** A job, a task, an attempt, or the explanation of a task. */
interface InState {
  readonly state: string;
  readonly phase?: JobPhase | undefined;
  readonly asks?: unknown;
  readonly asleep?: unknown;
  readonly suspended?: unknown;
}

export function shownState(view: InState): string {
  if (view.phase) return view.phase;
  if (view.asks) return "held";
  // A job with other tasks that run keeps its own state.
  if (view.suspended && view.state !== "running") return "suspended";
  return view.asleep === true ? "sleeping" : stateWord(view.state);
}

/** The API reports an attempt that has parked its task as given back, which would hide the parking from the user. */
export function shownAttemptState(attempt: InState & { readonly reason: string | null }): string {
  return attempt.reason === endReasons.parked.name ? "parked" : shownState(attempt);
}

interface StepInState {
  readonly state: string;
  readonly childState?: string | undefined;
  readonly started?: string | undefined;
}

/** The wait for a child is done even if the child has failed. A task with an open wait may also be running. */
export function shownStepState(
  { state, childState, started }: StepInState,
  task: Pick<InState, "suspended">,
): string {
  if (started !== undefined && (state === "waiting" || state === "abandoned")) return "started";
  return childState ?? (state === "waiting" && task.suspended ? "suspended" : stateWord(state));
}

/** For a value of the API about which nothing else is known. */
export function stateWord(state: string): string {
  return state === "backoff" ? "retrying" : state.replace("_", " ");
}

/** The assigned tasks that are not running. */
export interface Assigned {
  readonly asleep?: number | undefined;
  readonly ahead?: number | undefined;
}

export type ShownCounts = readonly (readonly [state: string, count: number])[];

/** Counts the assigned tasks of a job or a queue that neither sleep nor wait for a free slot. */
export function runningAmong(assigned: number, { asleep = 0, ahead = 0 }: Assigned): number {
  return Math.max(0, assigned - asleep - ahead);
}

/** The phases of work that cannot start yet. It is not a backlog, because more workers would not start it. */
export const notReadyPhases = [
  "delayed",
  "retrying",
  "suspended",
  "held",
  "parked",
  "blocked",
] as const;

/** The nonzero counts of these phases. */
export function countsIn(
  counts: PhaseCounts,
  phases: readonly JobPhase[] = jobPhases,
): ShownCounts {
  return phases.map((phase) => [phase, counts[phase]] as const).filter(([, n]) => n > 0);
}

/** The unfinished tasks of a queue or a cluster. Their phase `running` covers every assigned task. */
export function shownTasks(
  view: Assigned & { readonly phases: { readonly tasks: PhaseCounts } },
): ShownCounts {
  const { asleep: sleeping = 0, ahead: assigned = 0 } = view;
  return countsIn(view.phases.tasks).flatMap(([phase, n]): ShownCounts => {
    if (phase !== "running") return [[phase, n]];
    const parts = { running: runningAmong(n, view), assigned, sleeping };
    return Object.entries(parts).filter(([, part]) => part > 0);
  });
}

/** "3 ready, 90 suspended". */
export function countsText(counts: ShownCounts, paint = (state: string) => state): string {
  return counts.map(([state, n]) => `${count(n)} ${paint(state)}`).join(", ");
}

// Turns the effects of a batch into measures of named tasks. The archive and the metrics both count these, so they
// agree on what a failure, a wait and a run are.

import type { Effect } from "../../../../core/effect.ts";
import type { Job, State } from "../../../../core/state.ts";
import { stepBackoffsOf } from "../../../../core/steps/backoffs.ts";
import { stepsOf } from "../../../../core/steps/steps.ts";
import { endReason, endReasons } from "../../../../protocol/model.ts";
import { countEnds, storedBit } from "../../../../protocol/outcome-block.ts";

/** What happens to a job, and then to an attempt. */
// oxfmt-ignore
export const measureKinds = [
  "enqueued", "succeeded", "failed", "cancelled",
  "started", "attemptSucceeded", "attemptSuspended", "attemptFailed", "attemptDeferred",
] as const;

export interface Measure {
  readonly kind: (typeof measureKinds)[number];
  readonly task: string;
  readonly job: number;
  readonly count: number;
  /** The wait before a start, or the run time of an attempt. */
  readonly micros: number;
  /** For the end of an attempt: the version that ran it. Empty if a deploy has left that version behind. */
  readonly version: string;
  /** For a failure: the job's id. */
  readonly id: string;
  /** For a manual retry: the id of its original. */
  readonly retryOf?: string | undefined;
  /**
   * How far the job has got, as a number of step records. A suspension counts all of them. A failed attempt counts
   * them up to the end of its last wait, because later ones may only handle the failure.
   */
  readonly position: number;
}

export function measuresOf(state: State, effects: readonly Effect[]): Measure[] {
  const measures: Measure[] = [];
  // Only the names that an app defines are measured, so a cluster without apps pays nothing.
  if (state.definitions.size === 0) return measures;
  for (const effect of effects) {
    if (!isMeasured(effect)) continue;
    const job = state.jobs.get(effect.job);
    if (job?.spec.code.kind !== "app" || !state.definitions.has(job.spec.task)) continue;
    measure(state, job, effect, measures);
  }
  return measures;
}

type Measured = Extract<
  Effect,
  { readonly kind: "jobCreated" | "jobEnded" | "start" | "outcomes" | "attempt" }
>;

function isMeasured(effect: Effect): effect is Measured {
  switch (effect.kind) {
    case "jobCreated":
    case "jobEnded":
    case "start":
    case "outcomes":
    case "attempt":
      return true;
    default:
      return false;
  }
}

function measure(state: State, job: Job, effect: Measured, measures: Measure[]): void {
  const add = (kind: Measure["kind"], count = 1, micros = 0, version = "") => {
    const id = kind === "failed" || kind === "attemptFailed" ? job.id : "";
    const position = positionOf(job, effect, kind);
    const { task } = job.spec;
    const retryOf = job.spec.retryOf ?? undefined;
    measures.push({ kind, task, job: job.number, count, micros, version, id, retryOf, position });
  };
  if (effect.kind === "jobCreated") add("enqueued");
  else if (effect.kind === "jobEnded") {
    if (job.ended !== "") add(job.ended);
  } else if (effect.kind === "start") {
    if (effect.waitedMs !== null) add("started", effect.count, effect.waitedMs * 1_000);
  } else if (effect.kind === "attempt") {
    const version = versionOn(state, job, effect.worker);
    const isSuspended = effect.reason === endReasons.suspended.code;
    // The job is still retrying, so this suspension must not clear its failure.
    if (isSuspended && stepBackoffsOf(job, effect.task).length > 0) return;
    // A lost worker, a drain or a request to retry later is not the task's fault, and is not charged.
    if (isSuspended || effect.charged)
      add(isSuspended ? "attemptSuspended" : "attemptFailed", 1, effect.micros, version);
    else if (effect.reason === endReasons.retryLater.code) add("attemptDeferred");
  } else if (effect.worker !== 0) {
    const version = versionOn(state, job, effect.worker);
    countEnds(effect.block, (code, micros, times) => {
      const { state: end, charged } = endReason(code & ~storedBit);
      if (end === "succeeded") add("attemptSucceeded", times, micros, version);
      else if (charged) add("attemptFailed", times, micros, version);
    });
  }
}

function positionOf(job: Job, effect: Measured, kind: Measure["kind"]): number {
  if (kind === "attemptSuspended") return stepsOf(job, 0)?.count ?? 0;
  if (kind !== "attemptFailed") return 0;
  return (effect.kind === "outcomes" ? effect.lastWaitEnd : stepsOf(job, 0)?.lastEnd) ?? 0;
}

function versionOn({ workers, definitions }: State, job: Job, worker: number): string {
  const version = workers.get(worker)?.info.app?.version;
  return version !== undefined && definitions.get(job.spec.task)?.version.name === version
    ? version
    : "";
}

// Keeps `state.losses` up to date while entries are applied, along with the derived state that depends on it.

import { limits } from "../../protocol/limits.ts";
import { armTimers } from "../arm-timers.ts";
import type { Effect } from "../effect.ts";
import { joinWaitQueue, leaveWaitQueue } from "../batching/wait-queues.ts";
import { present } from "../invariants.ts";
import { scanWaitQueue } from "../wait-queue.ts";
import { closeJob, openJob } from "../open-jobs.ts";
import type { ScannedJob, State } from "../state.ts";
import type { RecordedAlert } from "../alerts/alert.ts";
import { holdsBack } from "./exposure.ts";
import type { CommitLoss, LossNarrowed } from "./commit-loss.ts";

/** Records the commit loss that this alert describes. All existing jobs are exposed to it. */
export function addLoss(
  state: State,
  { about, facts, since }: RecordedAlert,
  more?: Pick<CommitLoss, "unreported">,
): void {
  const { losses, nextJob } = state;
  const fromWall = Number(facts?.["fromWall"] ?? 0);
  const untilWall = Math.max(fromWall, Number(facts?.["untilWall"] ?? since));
  const loss = { batch: Number(about), nextJob, fromWall, untilWall, isAcknowledged: false };
  // The new commit loss also covers the jobs of an earlier restore whose alert was never raised.
  const kept = losses.known.filter(
    ({ unreported, isAcknowledged }, at, { length }) =>
      !unreported && !(isAcknowledged && length - at >= limits.electionsMax),
  );
  for (const other of losses.known)
    if (!kept.includes(other)) loss.fromWall = Math.min(loss.fromWall, other.fromWall);
  setLosses(state, [...kept, { ...loss, ...more }]);
}

/** Called when the alert of a known loss begins or ends. */
export function updateLoss(
  state: State,
  { batch, isAcknowledged }: Pick<CommitLoss, "batch" | "isAcknowledged">,
  effects: Effect[],
): void {
  const when = isAcknowledged && { acknowledgedWall: state.wall };
  replace(state, batch, (loss) => {
    const { unreported: _, ...reported } = loss;
    return { ...reported, isAcknowledged, ...when };
  });
  if (isAcknowledged) resume(state, effects);
}

export function applyLossNarrowed(state: State, entry: LossNarrowed, effects: Effect[]): void {
  const { batch, queue: name } = entry;
  if (name === null) return replace(state, batch, (loss) => ({ ...loss, hasNoRetries: true }));
  const own = { name, wall: state.wall };
  replace(state, batch, (loss) => ({ ...loss, queues: [...(loss.queues ?? []), own] }));
  resume(state, effects);
}

function replace(state: State, batch: number, changed: (loss: CommitLoss) => CommitLoss): void {
  setLosses(
    state,
    state.losses.known.map((loss) => (loss.batch === batch ? changed(loss) : loss)),
  );
}

/** Visits all ready jobs once, so that placement never sees one that is held back. */
function setLosses(state: State, known: readonly CommitLoss[]): void {
  const { losses } = state;
  const isChanged = (job: ScannedJob) =>
    known.some((loss) => holdsBack(loss, job)) !==
    losses.known.some((loss) => holdsBack(loss, job));
  const changed = [...state.classes.values()].map((own) => {
    const numbers: number[] = [];
    for (const job of scanWaitQueue(own)) if (isChanged(job)) numbers.push(job.number);
    return { own, numbers };
  });
  const visit = (change: typeof openJob, changeBatched: typeof openJob) => {
    for (const { own, numbers } of changed) {
      for (const number of numbers) {
        const job = present(state.jobs.peek(number), "a job");
        (job.kind.spec.batch ? changeBatched : change)(state, own, job);
      }
    }
  };
  visit(closeJob, leaveWaitQueue);
  losses.known = known;
  visit(openJob, joinWaitQueue);
  losses.needsReview = true;
}

/** The leader has dropped the timers of the jobs that were held back, and has stopped planning their schedules. */
function resume(state: State, effects: Effect[]): void {
  armTimers(state);
  for (const name of state.schedules.keys()) effects.push({ kind: "schedule", name });
}

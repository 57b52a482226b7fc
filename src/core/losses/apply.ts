// Keeps `state.losses` up to date while entries are applied.

import { undoneName } from "../../protocol/apps/undos.ts";
import { limits } from "../../protocol/limits.ts";
import { isRelease } from "../../protocol/model/steps.ts";
import type { Job, State } from "../state.ts";
import { noteStart, noteUse } from "../steps/once.ts";
import { allSteps, type StepsAdded } from "../steps/steps.ts";
import type { Trouble } from "../troubles/trouble.ts";
import { noteUndoReady } from "../undos/due.ts";
import { withheldKey, type Loss } from "./loss.ts";

/** Exposes all jobs so far to the loss that this trouble describes. */
export function addLoss(
  { losses, nextJob, onceTasks }: State,
  { about, facts, since }: Trouble,
  more?: Pick<Loss, "unreported">,
): void {
  const fromWall = Number(facts?.["fromWall"] ?? 0);
  const untilWall = Number(facts?.["untilWall"] ?? since);
  const loss = { batch: Number(about), nextJob, fromWall, untilWall, isAcknowledged: false };
  // The new loss covers the jobs of an earlier restore that nobody was told about.
  const kept = losses.known.filter(
    ({ unreported, isAcknowledged }, at, { length }) =>
      !unreported && !(isAcknowledged && length - at >= limits.electionsMax),
  );
  for (const other of losses.known)
    if (!kept.includes(other)) loss.fromWall = Math.min(loss.fromWall, other.fromWall);
  losses.known = [...kept, { ...loss, hadOnceTasks: onceTasks.size > 0, ...more }];
  losses.needsReview = true;
}

/** Called when the trouble of a loss begins or ends. */
export function updateLoss(state: State, batch: number, isAcknowledged: boolean): void {
  const { losses } = state;
  const when = isAcknowledged && { acknowledgedWall: state.wall };
  losses.known = losses.known.map((loss) => {
    const { unreported: _, ...reported } = loss;
    return loss.batch === batch ? { ...reported, isAcknowledged, ...when } : loss;
  });
  if (!isAcknowledged) return;
  losses.needsReview = true;
  for (const job of state.jobs.unpacked())
    for (const { task } of allSteps(job)) noteUndoReady(state, job, task);
}

export function foldWithheld(state: State, job: Job, { task, records }: StepsAdded): void {
  const { withheld } = state.losses;
  for (const record of records) {
    if (isRelease(record)) withheld.delete(withheldKey(job.number, task));
    if (record.type !== "withheld") continue;
    const key = withheldKey(job.number, task);
    const steps = [...(withheld.get(key)?.steps ?? []), record.name];
    withheld.set(key, { job: job.number, task, steps });
    // The backup may be older than the task's first start, and its undos must wait too.
    if (record.name !== "") noteStart(state, job);
    else noteUse(state, undoneName(job.spec.task) ?? job.spec.task, "own");
  }
}

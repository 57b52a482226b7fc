// Chooses the worker for a task that has failed before (S16).

import { avoidedBy } from "../retries/avoidance.ts";
import type { Job, TaskClass } from "../state.ts";
import { chooseWorker, mayTake, shapeOf, type Choice, type PlacementCapacity } from "./choose.ts";
import { eligibleForRetry } from "./filters.ts";

/**
 * Prefers a free worker that the task does not avoid, then a free worker whose avoidance period has expired, and then
 * sending the task ahead.
 */
export function chooseForRetry(
  room: PlacementCapacity,
  job: Job,
  own: TaskClass,
  task: number,
  stuck: readonly TaskClass[],
): Choice | undefined {
  if (!mayTake(room, job, own)) return undefined;
  const { state, time } = room;
  const eligible = (shapeOf(room, job, own).eligible ??= eligibleForRetry(state, job, time));
  room.checks -= eligible.length;
  const avoided = avoidedBy(state, job, task, eligible);
  const chooseWithout = (some: typeof avoided) =>
    chooseWorker(
      room,
      job,
      own,
      task,
      stuck,
      some.map(({ worker }) => worker),
    );
  const preferred = chooseWithout(avoided);
  if (preferred?.ahead === false) return preferred;
  const barred = avoided.filter(({ until }) => until > time);
  for (const { until } of barred) room.recheckAt = Math.min(room.recheckAt, until);
  const other = barred.length < avoided.length ? chooseWithout(barred) : undefined;
  if (!other) return preferred;
  const { until = 0, streak } = avoided.find(({ worker }) => worker === other.worker.number) ?? {};
  if (until === 0 && !streak) return other.ahead ? (preferred ?? other) : other;
  // Only one task is assigned, because the next task has its own avoidance period. Nothing is sent ahead, because the
  // worker may still turn out to be broken.
  return other.ahead ? preferred : { ...other, count: 1, isProbe: streak !== undefined };
}

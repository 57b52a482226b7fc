// A worker may take only some queues, or only a range of priorities (S12).

import type { Takes } from "../../protocol/model/workers.ts";
import { listed } from "../../text/format.ts";
import type { JobSettings, TaskClass, Worker } from "../state.ts";

type QueueAndPriority = Pick<JobSettings, "queue" | "priority">;

export function isTaken(takes: Takes | undefined, target: QueueAndPriority): boolean {
  return takes === undefined || notTakenText(takes, target) === undefined;
}

/** Says why a worker does not take the job, or returns undefined if it does. */
export function notTakenText(
  takes: Takes | undefined,
  { queue, priority }: QueueAndPriority,
): string | undefined {
  const { queues, priorityMin = priority, priorityMax = priority } = takes ?? {};
  if (queues && !queues.includes(queue))
    return `accepts only ${queues.length === 1 ? "queue" : "queues"} ${listed(queues)}`;
  if (priority < priorityMin) return `does not accept priorities below ${priorityMin}`;
  return priority > priorityMax ? `does not accept priorities above ${priorityMax}` : undefined;
}

/** A hosted worker counts too, because its room depends on a job's queue. */
export function anyIsSelective(workers: readonly Worker[]): boolean {
  return workers.some(({ info, hosted }) => info.takes !== undefined || hosted !== null);
}

/**
 * A key that is equal for classes that suit the same workers. If any worker is selective, the key includes queue and
 * priority.
 */
export function shapeAmong(isSelective: boolean, { shape, queue, priority }: TaskClass): string {
  return isSelective ? `${priority} ${queue} ${shape}` : shape;
}

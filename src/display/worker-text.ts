// What the command line and the dashboard say about a worker: its load, and the effects of a drain.

import type { ServiceOnWorker } from "../protocol/model/workers.ts";
import { count, plural } from "../text/format.ts";

interface Load {
  readonly running: number;
  readonly replicas?: number | undefined;
  readonly asleep?: number | undefined;
}

/** The API's `running` also counts replicas and sleeping tasks. */
export function tasksRunning({ running, replicas = 0, asleep = 0 }: Load): number {
  return running - replicas - asleep;
}

/** The sum over these workers: "3 tasks running, 1 sleeping, 2 replicas". */
export function loadText(...workers: readonly Load[]): string {
  const sum = (of: (worker: Load) => number | undefined) =>
    workers.reduce((total, worker) => total + (of(worker) ?? 0), 0);
  const [asleep, replicas] = [sum((one) => one.asleep), sum((one) => one.replicas)];
  return [
    `${plural(sum(tasksRunning), "task")} running`,
    ...(asleep > 0 ? [`${count(asleep)} sleeping`] : []),
    ...(replicas > 0 ? [plural(replicas, "replica")] : []),
  ].join(", ");
}

export function isOutage({ elsewhere, canMove }: ServiceOnWorker): boolean {
  return elsewhere === 0 && !canMove;
}

/** What happens to a service if the worker is drained. */
export function drainEffect(service: ServiceOnWorker): string {
  const { name, replicas, elsewhere, canMove } = service;
  if (canMove)
    return `Service ${name} has ${plural(replicas, "replica")} here, which will move to other workers.`;
  if (!isOutage(service))
    return `Service ${name} loses ${plural(replicas, "replica")} and keeps ${count(elsewhere)}, because no other worker has room for more.`;
  const only = replicas === 1 ? "its only replica" : "all its replicas";
  return `Service ${name} will stop, because this worker has ${only} and no other worker has room for one.`;
}

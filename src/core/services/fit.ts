// Says whether a replica would fit on a worker soon, or once others have made room.

import { timesReserved } from "../../protocol/compute/mixing.ts";
import { awakeOn, fitCount } from "../accounting.ts";
import { present } from "../invariants.ts";
import { couldEverRun } from "../placement/filters.ts";
import { isShared } from "../sharing.ts";
import type { Job, State, Worker } from "../state.ts";
import type { Replica } from "./replicas.ts";

/** Whether a worker has room, and is only silent or not yet registered with this leader. */
export function hasRoomSoon(state: State, job: Job, resting?: ReadonlySet<number>): boolean {
  return [...state.workers.values()].some(
    (worker) =>
      (worker.state === "active" || worker.state === "suspect") &&
      !resting?.has(worker.number) &&
      fitCount(worker, job, 1) > 0 &&
      couldEverRun(state, job, worker),
  );
}

/** Whether the job would fit without these replicas, and without all attempts of the jobs that `goes` accepts. */
export function fitsWithout(
  state: State,
  job: Job,
  worker: Worker,
  replicas: readonly Replica[],
  goes: (other: Job) => boolean,
): boolean {
  const used = new Map(worker.used);
  const free = ({ amounts }: Job, times: (name: string) => number) => {
    for (const [name, amount] of amounts)
      used.set(name, (used.get(name) ?? 0) - amount * times(name));
  };
  for (const replica of replicas) free(replica.job, () => 1);
  const shared = new Map(worker.sharing);
  for (const number of worker.active.keys()) {
    const other = present(state.jobs.get(number), `job ${number}`);
    if (!goes(other)) continue;
    if (!isShared(other)) free(other, () => awakeOn(worker, other));
    else free(other, (name) => timesReserved(shared.get(other.shareKey), name));
    shared.delete(other.shareKey);
  }
  return fitCount({ ...worker, used }, job, 1) > 0;
}

// Reports which devices an assigned task holds or is waiting for. This information exists only in the leader's memory.

import { stateOf, workerOf } from "../../core/columns.ts";
import type { Reason } from "../../core/explain/explain.ts";
import type { Job, State } from "../../core/state.ts";
import { isCurrent } from "../../core/tasks.ts";
import { devicesText } from "../../protocol/compute/devices.ts";
import { taskState } from "../../protocol/model.ts";
import type { Loads } from "./loads.ts";

export function heldDevices(loads: Loads, state: State, job: Job, task: number) {
  const isAssigned = stateOf(job.tasks, task) === taskState.assigned;
  const worker = isAssigned ? state.workers.get(workerOf(job.tasks, task)) : undefined;
  const all = worker && loads.of(worker)?.devices;
  if (!all) return undefined;
  const own = all.find(
    ({ by }) =>
      by?.job === job.number && by.task === task && isCurrent(job, task, by.attempt, worker.number),
  );
  return { id: worker.info.id, all, own: own?.names };
}

export function deviceReasons(loads: Loads, state: State, job: Job, task: number): Reason[] {
  const held = heldDevices(loads, state, job, task);
  if (!held || held.own) return [];
  const awaited = held.all.find(
    ({ isEnding, names }) => isEnding && job.amounts.some(([kind]) => Object.hasOwn(names, kind)),
  );
  if (!awaited) return [];
  const text = `It is waiting for ${devicesText(awaited.names)} on worker ${held.id}. A process from an earlier task is still using the device.`;
  return [{ rule: "device", text, workers: [held.id] }];
}

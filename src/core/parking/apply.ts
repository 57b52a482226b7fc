// Applies the entries that park tasks, put them on trial and release them.

import { jobNumbered } from "../invariants.ts";
import type { State } from "../state.ts";
import { setAside, wake } from "../tasks.ts";
import type { ParkingEntry } from "./parking.ts";
import { changeParking, forgetRefusals, setRefusals } from "./records.ts";

export function applyParking(state: State, entry: ParkingEntry): void {
  const job = jobNumbered(state, entry.job);
  if (entry.kind === "tasksParked") {
    for (let task = entry.first; task < entry.first + entry.count; task++) {
      setAside(state, job, task);
      setRefusals(state, job, task, entry);
    }
  } else if (entry.kind === "trialSet") {
    for (const task of entry.parked) setAside(state, job, task);
    changeParking(state, job, (parking) => {
      for (const task of entry.parked) parking.onTrial.delete(task);
      for (const task of entry.woken) parking.onTrial.add(task);
      parking.trialOn = entry.on;
    });
    for (const task of entry.woken) wake(state, job, task, 1);
  } else {
    for (const task of entry.tasks) {
      forgetRefusals(state, job, task);
      wake(state, job, task, 1);
    }
  }
}

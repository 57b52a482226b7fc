// Keeps the records of schedules up to date. A record says how its runs ended, because the jobs of a monthly
// schedule leave the archive long before the next one.

import type { Effect } from "../effect.ts";
import type { Job, State } from "../state.ts";
import { withRunEnded, withRunSuspended } from "./progress.ts";
import type { Schedule } from "./schedule.ts";

/** Call this when a job with `spec.scheduled` has ended. */
export function noteRunEnded(
  state: State,
  job: Job,
  effects: Effect[],
  lastOutcomes?: Uint8Array,
): void {
  const { id, spec, ended } = job;
  const schedule = spec.scheduled && state.schedules.get(spec.scheduled.name);
  if (!schedule) return;
  const last = schedule.last?.job === id ? { ...schedule.last, ended } : schedule.last;
  const failures = ended === "succeeded" ? 0 : schedule.failures + (ended === "failed" ? 1 : 0);
  putSchedule(
    state,
    { ...withRunEnded(state, schedule, job, lastOutcomes), last, failures },
    effects,
  );
}

export function noteRunSuspended(state: State, job: Job, effects: Effect[]): void {
  const { scheduled } = job.spec;
  const before = scheduled && state.schedules.get(scheduled.name);
  if (!before) return;
  const schedule = withRunSuspended(before, job);
  if (schedule !== before) putSchedule(state, schedule, effects);
}

export function putSchedule(state: State, schedule: Schedule, effects: Effect[]): void {
  const { name } = schedule;
  state.schedules.set(name, schedule);
  state.touched.schedules.add(name);
  effects.push({ kind: "schedule", name });
}

// The outlook for a waiting task: what is ahead of it, when it may start, and the smallest change that would
// let it run. This costs more than `explain` and is computed only when a user asks.

import { taskState } from "../../protocol/model.ts";
import { stateOf } from "../columns.ts";
import { present } from "../invariants.ts";
import { fillingWaitQueueOf } from "./batching.ts";
import { isHeld } from "../flows/held.ts";
import { isParked } from "../parking/parking.ts";
import { isRefusedByAll } from "../parking/trials.ts";
import { barOf, isSuitable } from "../placement/filters.ts";
import type { Job, State } from "../state.ts";
import { smallestChange, type Change } from "./change.ts";
import type { WorkerFacts } from "./explain.ts";
import { forecast, forecastIn, type Forecast } from "./forecast.ts";
import { gangChange } from "./gangs.ts";
import { tasksAhead, type TasksAhead } from "./tasks-ahead.ts";
import { isOvertaken } from "./occupants.ts";
import { rateForecast } from "./rates.ts";
import { waitLeft } from "./wait-left.ts";
import { pauseForecast } from "./retry-later.ts";
import { isSuspended } from "../steps/steps.ts";
import { awaitsRaise } from "./memory.ts";
import { keyBlockerOf } from "../settling/ordered-keys.ts";
import { blockingLoss } from "../lost-commits/exposure.ts";
import { blockersOf } from "./call-limits.ts";

export interface Outlook {
  /** The tasks that go first. Null unless the task is ready. */
  readonly ahead: TasksAhead | null;
  /** Null if there is no basis for one, as when the task waits for another job. */
  readonly forecast: Forecast | null;
  /** The steps to take, all of which are needed. Empty if waiting is enough. */
  readonly change: readonly Change[];
}

const nothing: Outlook = { ahead: null, forecast: null, change: [] };

export function outlook(
  state: State,
  job: Job,
  task: number,
  time: number,
  { unhealthy = new Map(), wall }: WorkerFacts = {},
): Outlook {
  const byte = stateOf(job.tasks, task);
  if (job.stopping !== null || isHeld(job, task) || isSuspended(job, task)) return nothing;
  if (blockingLoss(state, job)) return nothing;
  if (isParked(job, task)) {
    const change = { kind: "release", job: job.id } as const;
    return isRefusedByAll(state, job) ? { ...nothing, change: [change] } : nothing;
  }
  if (awaitsRaise(job, task) || keyBlockerOf(state, job)) return nothing;
  if (byte === taskState.backoff || (byte === taskState.waiting && job.waitsFor.size === 0)) {
    const left = waitLeft(state, job, task, { time, wall });
    if (left === "unconfirmed" || (left === 0 && byte === taskState.waiting)) return nothing;
    return { ...nothing, forecast: forecastIn(left) };
  }
  if (byte !== taskState.ready) return nothing;
  // A gang starts only when enough capacity is free at the same time, which a count of tasks cannot predict.
  if (job.gang) return { ...nothing, change: gangChange(state, job) };
  const takers = [...state.workers.values()].filter(
    (worker) =>
      isSuitable(state, job, worker) &&
      !unhealthy.has(worker.number) &&
      !barOf(state, job, task, worker, time),
  );
  // More workers would not help, and the order under a limit depends on calls that have not been made yet.
  if (takers.length > 0 && blockersOf(state, job, task, time).length > 0) return nothing;
  const ahead = tasksAhead(state, job, task, takers);
  const change = smallestChange(state, job, ahead, unhealthy);
  const { paused } = present(state.queues.get(job.spec.queue), "queue");
  const held = paused || takers.length === 0;
  if (held) return { ahead, change, forecast: null };
  // The forecasts count one permit for each task that is ahead.
  if (job.spec.batch) {
    const filling = fillingWaitQueueOf(state, job);
    return {
      ahead,
      change,
      forecast: filling ? forecastIn(Math.max(0, filling.dueAt - time)) : null,
    };
  }
  const situation = { ahead, suitable: takers, time };
  if (isOvertaken(state, job, situation)) {
    const text = "No estimate: tasks with a higher priority keep overtaking it.";
    return { ahead, change, forecast: { ms: null, text } };
  }
  const bySlots = forecast(state, job, situation);
  const byRates = rateForecast(state, job, { ahead, time, bySlots });
  return { ahead, change, forecast: pauseForecast(state, job, time, byRates) };
}

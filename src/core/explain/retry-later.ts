// Says that a task, or its concurrency key, waits because a service has asked for that.

import { lasting, shortId } from "../../protocol/text.ts";
import { attemptOf } from "../columns.ts";
import { pauseOf } from "../rates/key-pauses.ts";
import type { Job, State } from "../state.ts";
import type { Forecast } from "./forecast.ts";
import { timeOfDay } from "./silence.ts";

/** The sentence for a task in backoff, if its last attempt was told to retry later. */
export function retryLaterText(job: Job, task: number, leftMs: number): string | undefined {
  if (job.laterRetries?.get(task)?.attempt !== attemptOf(job.tasks, task)) return undefined;
  return `It asked to be retried later, and will run again in ${lasting(leftMs)}. This does not count as a failure.`;
}

export function keyPauseText(
  state: State,
  job: Job,
  time: number,
  wall = state.wall + time - state.time,
): string | undefined {
  const pause = pauseOf(state, job);
  if (!pause) return undefined;
  // A pause lasts about a day at most, so it needs no date.
  const untilWall = wall + Math.max(0, pause.until - time);
  const until = timeOfDay(Math.ceil(untilWall / 1_000) * 1_000);
  return `Key ${JSON.stringify(job.spec.concurrency?.key)} is paused until ${until}, because job ${shortId(pause.by)} asked to be retried later.`;
}

/** The forecast by the end of the key's pause, unless the other one is later. */
export function pauseForecast(state: State, job: Job, time: number, other: Forecast): Forecast {
  const ms = (pauseOf(state, job)?.until ?? 0) - time;
  if (ms <= (other.ms ?? 0)) return other;
  return {
    ms,
    text: `It will start in ${lasting(ms)} at the earliest, when its key's pause ends.`,
  };
}

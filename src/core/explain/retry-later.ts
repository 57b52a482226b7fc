// Says that a task, its concurrency key or its queue waits because a service has asked for that.

import { lasting, shortId } from "../../text/format.ts";
import { attemptOf } from "../columns.ts";
import { pauseOf } from "../rates/key-pauses.ts";
import type { Job, KeyPause, State } from "../state.ts";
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
  const [what, name] = pausedFor(state, job);
  return `${what === "key" ? "Key" : "Queue"} ${JSON.stringify(name)} is paused until ${until}, because ${pauseReason(pause)}.`;
}

export function pauseReason({ by }: KeyPause): string {
  return `job ${shortId(by)} asked to be retried later`;
}

/** Names what `pauseOf` has found. */
export function pausedFor(state: State, job: Job): readonly [what: "key" | "queue", name: string] {
  const { concurrency, queue } = job.spec;
  const isOfKey = concurrency && pauseOf(state, job) !== state.queues.get(queue)?.retryPause;
  return isOfKey ? ["key", concurrency.key] : ["queue", queue];
}

/** The forecast by the end of the key's pause, unless the other one is later. */
export function pauseForecast(state: State, job: Job, time: number, other: Forecast): Forecast {
  const ms = (pauseOf(state, job)?.until ?? 0) - time;
  if (ms <= (other.ms ?? 0)) return other;
  return {
    ms,
    text: `It will start in ${lasting(ms)} at the earliest, when its ${pausedFor(state, job)[0]}'s pause ends.`,
  };
}

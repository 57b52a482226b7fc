// Keeps an attempt that ignores its abort from starting jobs through a producer with its own connection, such as
// `worker.jobs` (H8). The cluster cannot refuse those calls, because they do not have the attempt's task token.
//
// Code that has read its abort signal may be cleaning up, so it gets the same grace period as on an ordinary worker.

import {
  connectionChannel,
  type ConnectionRequest,
} from "../../client/named/connection-channel.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { type RunnerAttempt, warn } from "../slots/child/slot-attempt.ts";
import type { SharedRunner } from "../slots/child/slot-sharing.ts";

/** Returns a function that stops this. */
export function refuseAbortedEnqueues(runner: SharedRunner): () => void {
  const adapt = (request: ConnectionRequest) => {
    const attempt = runner.aborted;
    if (attempt) request.line = { ...request.line, refusal: () => refusalOf(runner, attempt) };
  };
  connectionChannel?.subscribe(adapt);
  return () => connectionChannel?.unsubscribe(adapt);
}

function refusalOf(runner: SharedRunner, attempt: RunnerAttempt): SkeinError | undefined {
  const { job, abort, abortedAt = 0, canSeeAbort } = attempt;
  if (canSeeAbort && performance.now() - abortedAt < limits.killGraceMs) return undefined;
  const message = `This attempt of ${job.name} can start no further job, because it was aborted: ${abort?.reason}.`;
  // Nobody may be awaiting the call.
  if (!attempt.wasRefused) warn(runner, attempt, message);
  attempt.wasRefused = true;
  const hint = "Pass ctx.signal to what the task awaits, or raise its timeout.";
  return new SkeinError("attempt_over", message, { hint });
}

// Keeps an attempt that ignores its abort from starting jobs through a producer with its own connection, such as
// `worker.jobs` (H8). The cluster cannot refuse those calls, because they do not have the attempt's pass.
//
// Code that has read its signal may be reacting to the abort, so it gets the time that an ordinary worker would give it.

import { lineChannel, type LineRequest } from "../../client/named/line-channel.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { RunnerAttempt } from "../slots/child/slot-attempt.ts";

/** `find` returns the aborted attempt whose unsettled function is being executed. Returns a function that stops this. */
export function refuseAbortedEnqueues(find: () => RunnerAttempt | undefined): () => void {
  const adapt = (request: LineRequest) => {
    const attempt = find();
    if (attempt) request.line = { ...request.line, refusal: () => refusalOf(attempt) };
  };
  lineChannel?.subscribe(adapt);
  return () => lineChannel?.unsubscribe(adapt);
}

function refusalOf(attempt: RunnerAttempt): SkeinError | undefined {
  const { job, abort, abortedAt = 0, canSeeAbort } = attempt;
  if (canSeeAbort && performance.now() - abortedAt < limits.killGraceMs) return undefined;
  attempt.wasRefused = true;
  const message = `This attempt of ${job.name} can start no further job, because it was aborted: ${abort?.reason}.`;
  const hint = "Pass ctx.signal to what the task awaits, or raise its timeout.";
  return new SkeinError("attempt_over", message, { hint });
}

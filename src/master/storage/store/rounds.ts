// Repeats background work that is written as a generator. It reads like `async` code, but needs no promises, which
// the simulator cannot run. A round ends at its first failed call, and no step runs after `stop`.

import type { CancelTimer } from "../../../lib/clock.ts";
import type { Done, StorePorts } from "./store-ports.ts";

export type Steps<T = void> = Generator<(done: Done<unknown>) => void, T, unknown>;

/** `yield* call(…)` stands for `await`. */
export function* call<T = void>(begin: (done: Done<T>) => void): Steps<T> {
  return (yield begin) as T; // `repeat` resumes with what the callback was given
}

const retryMs = 10_000;

/** Begins the first round at once. Returns the function that stops the work. */
export function repeat(
  { clock, log }: Pick<StorePorts, "clock" | "log">,
  everyMs: number,
  round: () => Steps,
): () => void {
  let isStopped = false;
  let lastFailure = "";
  let cancel: CancelTimer;
  const beginIn = (ms: number) => void (cancel = clock.after(ms, () => resume(round(), undefined)));
  const resume = (steps: Steps, result: unknown): void => {
    if (isStopped) return;
    if (result instanceof Error) {
      const why = result.message;
      if (why !== lastFailure) log.warn("store maintenance is delayed", { why });
      lastFailure = why;
      return beginIn(Math.min(everyMs, retryMs));
    }
    const next = steps.next(result);
    if (!next.done) return next.value((value) => resume(steps, value));
    lastFailure = "";
    beginIn(everyMs);
  };
  beginIn(0);
  return () => {
    isStopped = true;
    cancel();
  };
}

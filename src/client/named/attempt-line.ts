// Makes a producer that has its own connection, such as `worker.jobs`, behave like `ctx.skein` during an attempt:
// its calls wait out an outage or a lack of room, and its changes delay the attempt's success (Y5). The requests stay
// its own, so its token and its cluster do not change, and its jobs are not children.
//
// A call may only have inherited the attempt's context, from a timer or a rate limiter. So the end of the attempt
// does not end the call, but starts its `callTimeout`. This code belongs to the slot, and not to a producer's bundle.

import type { StreamEnd } from "../../values/stream-items.ts";
import { isOutage, lacksRoom, SkeinError } from "../../protocol/errors.ts";
import { isRetryable, namedRetries } from "../retry.ts";
import { noteNoRoom, noteOutage, pause, type OutageTolerance } from "../wait.ts";
import { lineChannel, waitChannel, type LineRequest, type WaitById } from "./line-channel.ts";
import type { Line } from "./named-job.ts";
import type { Limit } from "./tries.ts";
import { lineOfWaiter, reportWaitById, type WaiterName } from "./waiter-line.ts";

export interface CallingAttempt extends Pick<Line, "track"> {
  readonly name?: WaiterName | undefined;
  readonly patience: OutageTolerance;
  /** Aborted when the attempt is aborted, is suspended or ends. */
  readonly over: AbortSignal;
}

/** Returns the attempt whose code is being executed. */
type FindAttempt = () => CallingAttempt | undefined;

/** A read tries this many masters before it backs off. */
const quickTries = 3;

/** Returns a function that withdraws the offer. */
export function offerAttempts(find: FindAttempt): () => void {
  const adapt = (request: LineRequest & { isAdapted?: true }) => {
    // A process may have several hosted workers.
    const attempt = request.isAdapted ? undefined : find();
    if (!attempt || attempt.over.aborted) return;
    const { line } = request;
    const named = attempt.name ? lineOfWaiter(line, attempt.name, attempt.over) : line;
    request.line = line.isOfAttempt ? named : lineDuring(attempt, named);
    request.isAdapted = true;
  };
  const report = (wait: WaitById) => {
    const attempt = wait.stop ? undefined : find();
    if (attempt?.name) wait.stop = reportWaitById(wait, attempt.name, attempt.over);
  };
  lineChannel?.subscribe(adapt);
  waitChannel?.subscribe(report);
  return () => {
    lineChannel?.unsubscribe(adapt);
    waitChannel?.unsubscribe(report);
  };
}

function lineDuring(attempt: CallingAttempt, line: Line): Line {
  return {
    ...line,
    isDuringAttempt: true,
    track: (change) => attempt.track(attempt.patience.during(change)),
    limitOf: (options) => pausedInOutages(attempt, line.limitOf(options)),
    async send(request, signal) {
      if (request.method !== "GET") return line.send(request, signal);
      // A read is not tracked, so its backoff is what stalls the attempt.
      for (let tries = 0; ; tries++) {
        try {
          return await line.send(request, signal);
        } catch (error) {
          if (signal.aborted || !waitsOut(attempt, error)) throw error;
          if (tries >= quickTries) await backOff(attempt, error, signal);
        }
      }
    },
    // Without a result, the caller falls back to a read.
    wait: (job, options) =>
      line.wait(job, { ...options, retryMs: 0 }).catch((error: unknown) => {
        if (options.signal?.aborted) throw error;
        return undefined;
      }),
    async *stream(job, options) {
      // The caller's `onEnd` runs outside the loop, so that its own errors are not retried.
      let end: StreamEnd | undefined;
      const onEnd = (found: StreamEnd) => (end = found);
      for (let { after } = options; ;) {
        try {
          for await (const item of line.stream(job, { ...options, after, onEnd })) {
            after = item.cursor;
            yield item;
          }
          break;
        } catch (error) {
          if (!waitsOut(attempt, error)) throw error;
          await backOff(attempt, error, options.signal);
        }
      }
      if (end) await options.onEnd?.(end);
    },
  };
}

/** The `callTimeout` limits only how long other errors are retried. */
function pausedInOutages(attempt: CallingAttempt, limit: Limit): Limit {
  let refusedSince = Infinity;
  return {
    ...limit,
    isPaused: () => refusedSince === Infinity && !attempt.over.aborted,
    runsSince: () => refusedSince,
    awaitsRoom: true,
    retries(error) {
      if (!mayPass(error) && !lacksRoom(error)) {
        refusedSince = Math.min(refusedSince, performance.now());
        return isRetryable(error);
      }
      refusedSince = Infinity;
      if (lacksRoom(error)) noteNoRoom(attempt.patience, error);
      else noteOutage(attempt.patience, error);
      return true;
    },
  };
}

function waitsOut({ over }: CallingAttempt, error: unknown): error is SkeinError {
  return !over.aborted && error instanceof SkeinError && mayPass(error);
}

/** A connection that was closed looks like an outage, but never recovers. */
function mayPass(error: SkeinError): boolean {
  return isOutage(error) && !error.details.closed;
}

function backOff(
  { patience }: CallingAttempt,
  cause: SkeinError,
  signal: AbortSignal | undefined,
): Promise<void> {
  const waiting = patience.during(pause(namedRetries.backoffMsMax, signal));
  noteOutage(patience, cause);
  return waiting;
}

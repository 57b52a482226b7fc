// Makes a producer that has its own connection, such as `worker.jobs`, behave like `ctx.skein` during an attempt: its
// calls wait out an outage or a lack of room, and the attempt does not succeed until its changes are made (Y5). The
// producer still sends the requests itself, so its token and its cluster do not change, and its jobs are not children.
//
// A call may have inherited the attempt's async context by accident, from a timer or a rate limiter. So the end of the
// attempt does not abort the call, but starts its `callTimeout`. This code belongs to the slot, and not to a producer's
// bundle.

import { isOutage, lacksRoom, SkeinError } from "../../protocol/errors.ts";
import { isRetryable, namedRetries } from "../retry.ts";
import { noteNoRoom, noteOutage, pause, type OutageTolerance } from "../wait.ts";
import {
  connectionChannel,
  waitChannel,
  type ConnectionRequest,
  type WaitById,
} from "./connection-channel.ts";
import type { Connection } from "./named-job.ts";
import { resumedStream } from "./resumed-stream.ts";
import type { Limit } from "./tries.ts";
import { connectionOfWaiter, reportWaitById, type WaiterName } from "./waiter-connection.ts";

export interface CallingAttempt extends Pick<Connection, "track"> {
  readonly name?: WaiterName | undefined;
  readonly patience: OutageTolerance;
  /** Aborted when the attempt is aborted, is suspended or ends. */
  readonly over: AbortSignal;
}

/** Returns the attempt whose code is being executed. */
type FindAttempt = () => CallingAttempt | undefined;

/** A read tries this many masters before it backs off. */
const quickTries = 3;

/** Subscribes `find` to the producers' connection requests. Returns a function that unsubscribes. */
export function offerAttempts(find: FindAttempt): () => void {
  const adapt = (request: ConnectionRequest & { isAdapted?: true }) => {
    // A process may have several hosted workers.
    const attempt = request.isAdapted ? undefined : find();
    if (!attempt || attempt.over.aborted) return;
    const { line: connection } = request;
    const named = attempt.name
      ? connectionOfWaiter(connection, attempt.name, attempt.over)
      : connection;
    request.line = connection.isOfAttempt ? named : connectionDuring(attempt, named);
    request.isAdapted = true;
  };
  const report = (wait: WaitById) => {
    const attempt = wait.stop ? undefined : find();
    if (attempt?.name) wait.stop = reportWaitById(wait, attempt.name, attempt.over);
  };
  connectionChannel?.subscribe(adapt);
  waitChannel?.subscribe(report);
  return () => {
    connectionChannel?.unsubscribe(adapt);
    waitChannel?.unsubscribe(report);
  };
}

function connectionDuring(attempt: CallingAttempt, connection: Connection): Connection {
  return {
    ...connection,
    isDuringAttempt: true,
    track: (change) => attempt.track(attempt.patience.during(change)),
    limitOf: (options) => pausedInOutages(attempt, connection.limitOf(options)),
    async send(request, signal) {
      if (request.method !== "GET") return connection.send(request, signal);
      // A read is not tracked, so its backoff is what stalls the attempt.
      for (let tries = 0; ; tries++) {
        try {
          return await connection.send(request, signal);
        } catch (error) {
          if (signal.aborted || !waitsOut(attempt, error)) throw error;
          if (tries >= quickTries) await backOff(attempt, error, signal);
        }
      }
    },
    // Without a result, the caller falls back to a read.
    wait: (job, options) =>
      connection.wait(job, { ...options, retryMs: 0 }).catch((error: unknown) => {
        if (options.signal?.aborted) throw error;
        return undefined;
      }),
    stream: (job, options) =>
      resumedStream(
        options,
        (from) => connection.stream(job, { ...options, ...from }),
        (error) => {
          if (!waitsOut(attempt, error)) throw error;
          return backOff(attempt, error, options.signal);
        },
      ),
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

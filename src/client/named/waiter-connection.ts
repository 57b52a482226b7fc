// Reports to the leader which attempt is waiting for a job. The leader can then run the job with that attempt's permit
// (F15), and refuse a wait that would deadlock (F14).
//
// A multiplexed wait stream cannot identify the waiter, because many attempts share it. So a long wait is also reported
// on the route for a single job. Other clusters do not know the attempt's job id. The report is repeated while the wait
// lasts, so that a new leader learns of it, and more often if the leader responds that it is checking the wait for a
// deadlock. An abandoned wait is withdrawn.

import { SkeinError } from "../../protocol/errors.ts";
import type { NamedResult, NamedWait } from "../../protocol/wait-records.ts";
import { pathOf } from "../paths.ts";
import { onAbort, pause } from "../wait.ts";
import type { WaitById } from "./connection-channel.ts";
import type { Connection } from "./named-job.ts";
import { isRetried, type Send } from "./tries.ts";

export interface WaiterName {
  /** The id of the attempt's job. */
  readonly job: string;
  readonly task: number;
  readonly attempt: number;
}

/** Sends one report at a time, so that many waits do not open as many sockets. */
interface Pace {
  readonly afterMs: number;
  /** The pause after each report, which limits their rate however many waits there are. */
  readonly gapMs: number;
  /** The last report of each connection, or of the process. */
  readonly last: WeakMap<object, Promise<void>>;
}

/** A shorter wait costs no extra request. */
const first: Pace = { afterMs: 100, gapMs: 0, last: new WeakMap() };
const afterError: Pace = { ...first, afterMs: 1_000 };
const watching: Pace = { afterMs: 1_000, gapMs: 50, last: new WeakMap() };
/** Each attempt may have a connection of its own, so this pace applies to the process. */
const reminding: Pace = { afterMs: 5_000, gapMs: 10, last: new WeakMap() };
const withdrawalMs = 5_000;

interface Waiter {
  readonly transport: Send;
  readonly send: Send;
  readonly over: AbortSignal;
  /** The leader refuses a deadlock only once. */
  refusal?: SkeinError;
}

/** For one call. A wait that outlasts the attempt blocks nothing. */
export function connectionOfWaiter(
  connection: Connection,
  name: WaiterName,
  over: AbortSignal,
): Connection {
  const waiter = waiterOn(connection.send, name, over);
  const { send } = waiter;
  let awaited: NamedWait | undefined;
  return {
    ...connection,
    // A wait may fall back to a long poll, as it does after a failover.
    async send(request, signal) {
      if (!awaited || !request.waitMs || signal.aborted) return send(request, signal);
      const reports = startReports(waiter, awaited, signal, true);
      try {
        // Responses are trusted and not validated.
        const response = (await send(request, reports.signal)) as NamedResult;
        if ("result" in response || "error" in response) reports.jobEnded();
        return response;
      } catch (error) {
        throw waiter.refusal ?? error;
      } finally {
        reports.close();
      }
    },
    async wait(job, options) {
      awaited = job;
      if (job.waits === false || options.signal?.aborted) return connection.wait(job, options);
      const reports = startReports(waiter, job, options.signal);
      try {
        const waited = await connection.wait(job, { ...options, signal: reports.signal });
        if (typeof waited === "object") reports.jobEnded();
        return waited;
      } catch (error) {
        // Without a result, the caller falls back to a read, which throws the refusal.
        if (waiter.refusal) return undefined;
        throw error;
      } finally {
        reports.close();
      }
    },
    async *stream(job, options) {
      if (options.signal?.aborted) return yield* connection.stream(job, options);
      const reports = startReports(waiter, job, options.signal);
      const onEnd: typeof options.onEnd = (end) => {
        reports.jobEnded();
        return options.onEnd?.(end);
      };
      try {
        for await (const item of connection.stream(job, {
          ...options,
          signal: reports.signal,
          onEnd,
        })) {
          reports.jobStarted();
          yield item;
        }
      } catch (error) {
        throw waiter.refusal ?? error;
      } finally {
        reports.close();
      }
    },
  };
}

/** Reports a wait that does not use a connection, until the returned function is called. It is never refused. */
export function reportWaitById(
  { job, send }: WaitById,
  name: WaiterName,
  over: AbortSignal,
): () => void {
  const reports = startReports(waiterOn(send, name, over), job);
  reports.jobStarted();
  return reports.close;
}

function waiterOn(transport: Send, name: WaiterName, over: AbortSignal): Waiter {
  const send: Send = (request, signal) => {
    if (waiter.refusal) return Promise.reject(waiter.refusal);
    if (over.aborted) return transport(request, signal);
    const query = `waiter=${name.job}&waiterTask=${name.task}&waiterAttempt=${name.attempt}`;
    const path = request.waitMs
      ? request.path.replace("?", `?${query}&`)
      : request.path.replace(/^\/v1\/tasks\/[^/]+\/jobs\/[^/]+\/retry$/, `$&?waiter=${name.job}`);
    return transport({ ...request, path }, signal);
  };
  const waiter: Waiter = { transport, send, over };
  return waiter;
}

/** The returned signal is aborted with the given one, and by a refusal. A long poll is a report itself (`needsWithdrawal`). */
function startReports(
  waiter: Waiter,
  job: NamedWait | string,
  signal?: AbortSignal,
  needsWithdrawal = false,
) {
  const ended = new AbortController();
  const forget = signal && onAbort(signal, () => ended.abort(signal.reason));
  let waiting: Waiting = "result";
  let [hasBegun, isWatched] = [false, false];
  let timer: ReturnType<typeof setTimeout> | undefined;
  const isOver = () => waiting === "over" || waiter.over.aborted;
  const report = async ({ gapMs }: Pace) => {
    if (isOver()) return;
    hasBegun = needsWithdrawal = true;
    const { error, watched } = await reportOnce(waiter.send, job, waiting, ended.signal);
    if (isOver()) return;
    if (error?.code === "cannot_wait" && waiting === "result") {
      waiter.refusal = error;
      return ended.abort();
    }
    isWatched = waiting === "result" && (isWatched || watched === true);
    schedule(isWatched ? watching : isRetried(error) ? afterError : reminding);
    if (gapMs > 0) await pause(gapMs, undefined);
  };
  const schedule = (pace: Pace) => {
    timer = setTimeout(() => inTurn(waiter, pace, () => report(pace)), pace.afterMs);
  };
  schedule(first);
  const withdraw = () => reportOnce(waiter.send, job, "over", AbortSignal.timeout(withdrawalMs));
  return {
    signal: ended.signal,
    /** The reader of a stream may not need the job's end, so its wait is no longer refused. */
    jobStarted: () => void (waiting = "progress"),
    jobEnded: () => void (needsWithdrawal = false),
    close: () => {
      waiting = "over";
      clearTimeout(timer);
      forget?.();
      // An abort creates an error with a stack, which a quick wait should not pay for.
      if (hasBegun) ended.abort();
      if (needsWithdrawal && !waiter.over.aborted)
        inTurn(waiter, first, async () => void (await withdraw()));
    },
  };
}

function inTurn({ transport }: Waiter, pace: Pace, send: () => Promise<void>): void {
  const owner = pace === reminding ? pace : transport;
  pace.last.set(owner, Promise.resolve(pace.last.get(owner)).then(send));
}

type Waiting = "result" | "progress" | "over";

/** Makes the shortest possible wait. */
async function reportOnce(
  send: Send,
  job: NamedWait | string,
  waiting: Waiting,
  signal: AbortSignal,
): Promise<{ readonly error?: SkeinError; readonly watched?: boolean }> {
  try {
    const query = waiting === "result" ? "wait=1" : `waiting=${waiting !== "over"}`;
    const route =
      typeof job === "string"
        ? pathOf("job", { job })
        : pathOf("namedResult", { task: job.task, id: job.id });
    const path = `${route}?strong=true&${query}`;
    // Responses are trusted and not validated.
    const response = (await send({ method: "GET", path, waitMs: 1 }, signal)) as { watched?: true };
    return { watched: response.watched === true };
  } catch (error) {
    return error instanceof SkeinError ? { error } : {};
  }
}

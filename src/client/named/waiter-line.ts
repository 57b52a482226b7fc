// Tells the master which job is waiting, so that it can refuse a wait that would never end (F14).
//
// A stream of waits cannot say that: many attempts share it, and masters of 0.8.0 reject unknown members. So a wait
// that lasts is checked on the route for one job. Older masters ignore `waiter`, and other clusters do not know the
// id. One check is enough, unless the leader responds that it watches the wait. The check is then repeated for as long
// as the wait lasts, which also informs the next leader.

import { SkeinError } from "../../protocol/errors.ts";
import type { NamedWait } from "../../protocol/job-lines.ts";
import { pathOf } from "../paths.ts";
import { onAbort, pause } from "../wait.ts";
import type { Line } from "./named-job.ts";
import { isRetried, type Send } from "./tries.ts";

/** A shorter wait costs no extra request. */
const checkAfterMs = 1_000;
/** Limits the repeats of a connection to 20 per second, however many waits it has. */
const repeatGapMs = 50;
/** A connection sends one first check and one repeat at a time, so that many waits do not open as many sockets. */
const lastChecks = new WeakMap<Send, Promise<void>>();
const lastRepeats = new WeakMap<Send, Promise<void>>();

interface Waiter {
  readonly connection: Send;
  readonly send: Send;
  readonly over: AbortSignal;
  /** The leader refuses a deadlock only once. */
  refusal?: SkeinError;
}

/** For one call. `id` is that of the attempt's job. A wait that outlasts the attempt blocks nothing. */
export function lineOfWaiter(line: Line, id: string, over: AbortSignal): Line {
  const send: Send = (request, signal) => {
    if (waiter.refusal) return Promise.reject(waiter.refusal);
    if (over.aborted) return line.send(request, signal);
    const path = request.waitMs
      ? request.path.replace("/result?", `/result?waiter=${id}&`)
      : request.path.replace(/^\/v1\/tasks\/[^/]+\/jobs\/[^/]+\/retry$/, `$&?waiter=${id}`);
    return line.send({ ...request, path }, signal);
  };
  const waiter: Waiter = { connection: line.send, send, over };
  let awaited: NamedWait | undefined;
  return {
    ...line,
    // A wait may fall back to a long poll, as it does after a failover.
    async send(request, signal) {
      if (!awaited || !request.waitMs || signal.aborted) return send(request, signal);
      const checks = startChecks(waiter, awaited, signal);
      try {
        return await send(request, checks.signal);
      } catch (error) {
        throw waiter.refusal ?? error;
      } finally {
        checks.close();
      }
    },
    async wait(job, options) {
      awaited = job;
      if (job.waits === false || options.signal?.aborted) return line.wait(job, options);
      const checks = startChecks(waiter, job, options.signal);
      try {
        return await line.wait(job, { ...options, signal: checks.signal });
      } catch (error) {
        // Without a result, the caller falls back to a read, which throws the refusal.
        if (waiter.refusal) return undefined;
        throw error;
      } finally {
        checks.close();
      }
    },
    async *stream(job, options) {
      if (options.signal?.aborted) return yield* line.stream(job, options);
      const checks = startChecks(waiter, job, options.signal);
      try {
        for await (const item of line.stream(job, { ...options, signal: checks.signal })) {
          // The job has started, and the reader may not need its end.
          checks.stop();
          yield item;
        }
      } catch (error) {
        throw waiter.refusal ?? error;
      } finally {
        checks.close();
      }
    },
  };
}

/** The returned signal is aborted with the given one, and by a refusal. */
function startChecks(waiter: Waiter, job: NamedWait, signal: AbortSignal | undefined) {
  const ended = new AbortController();
  const forget = signal && onAbort(signal, () => ended.abort(signal.reason));
  let [hasBegun, isWatched, isStopped] = [false, false, false];
  const check = async () => {
    if (isStopped || waiter.over.aborted) return;
    const { error, watched } = await checkOnce(waiter.send, job, ended.signal);
    if (isStopped) return;
    if (error?.code === "cannot_wait") {
      waiter.refusal = error;
      return ended.abort();
    }
    if (isWatched || watched || isRetried(error)) timer = setTimeout(queue, checkAfterMs);
    if (isWatched) await pause(repeatGapMs, undefined);
    if (watched) isWatched = true;
  };
  const queue = () => {
    hasBegun = true;
    const last = isWatched ? lastRepeats : lastChecks;
    last.set(waiter.connection, Promise.resolve(last.get(waiter.connection)).then(check));
  };
  let timer = setTimeout(queue, checkAfterMs);
  const stop = () => {
    isStopped = true;
    clearTimeout(timer);
  };
  const close = () => {
    stop();
    forget?.();
    // An abort creates an error with a stack, which a quick wait should not pay for.
    if (hasBegun) ended.abort();
  };
  return { signal: ended.signal, stop, close };
}

/** Makes the shortest possible wait. */
async function checkOnce(
  send: Send,
  { task, id }: NamedWait,
  signal: AbortSignal,
): Promise<{ readonly error?: SkeinError; readonly watched?: boolean }> {
  try {
    const path = `${pathOf("namedResult", { task, id })}?strong=true&wait=1`;
    // Responses are trusted and not validated.
    const response = (await send({ method: "GET", path, waitMs: 1 }, signal)) as { watched?: true };
    return { watched: response.watched === true };
  } catch (error) {
    return error instanceof SkeinError ? { error } : {};
  }
}

// Tells the master which job is waiting for a result, so that it can refuse a wait that would never end (F14).
//
// A stream of waits cannot say that: many attempts share it, and masters of 0.8.0 reject unknown members. So a wait
// that lasts is checked once, on the route for one job. Older masters ignore `waiter`, and other clusters do not know
// the id. Once is enough, because a job cannot fall behind a holder or an undo that is already running.

import { SkeinError } from "../../protocol/errors.ts";
import type { NamedWait } from "../../protocol/job-lines.ts";
import { pathOf } from "../paths.ts";
import { onAbort } from "../wait.ts";
import type { Line } from "./named-job.ts";
import { isRetried, type Send } from "./tries.ts";

/** A shorter wait costs no extra request. */
const checkAfterMs = 1_000;
/** A connection sends one check at a time, so that many waits do not open as many sockets. */
const lastChecks = new WeakMap<Send, Promise<void>>();

/** `waiter` is the id of the attempt's job. A wait that outlasts the attempt blocks nothing. */
export function lineOfWaiter(line: Line, waiter: string, over: AbortSignal): Line {
  const send: Send = (request, signal) => {
    if (over.aborted) return line.send(request, signal);
    const path = request.path.replace("/result?", `/result?waiter=${waiter}&`);
    return line.send(request.waitMs ? { ...request, path } : request, signal);
  };
  const wait: Line["wait"] = async (job, options) => {
    const { signal } = options;
    if (job.waits === false || signal?.aborted) return line.wait(job, options);
    const stop = new AbortController();
    const forget = signal && onAbort(signal, () => stop.abort(signal.reason));
    let isRefused = false;
    let isChecking = false;
    const check = async () => {
      if (stop.signal.aborted || over.aborted) return;
      const error = await refusalOf(send, job, stop.signal);
      isRefused = error?.code === "cannot_wait";
      if (isRefused) stop.abort();
      else if (isRetried(error) && !stop.signal.aborted) timer = setTimeout(queue, checkAfterMs);
    };
    const queue = () => {
      isChecking = true;
      lastChecks.set(line.send, Promise.resolve(lastChecks.get(line.send)).then(check));
    };
    let timer = setTimeout(queue, checkAfterMs);
    try {
      return await line.wait(job, { ...options, signal: stop.signal });
    } catch (error) {
      // Without a result, the caller falls back to a read, which throws the refusal.
      if (isRefused) return undefined;
      throw error;
    } finally {
      forget?.();
      clearTimeout(timer);
      // An abort creates an error with a stack, which a quick wait should not pay for.
      if (isChecking) stop.abort();
    }
  };
  return { ...line, send, wait };
}

/** Makes the shortest possible wait, and returns its error. */
async function refusalOf(send: Send, { task, id }: NamedWait, signal: AbortSignal) {
  try {
    const path = `${pathOf("namedResult", { task, id })}?strong=true&wait=1`;
    await send({ method: "GET", path, waitMs: 1 }, signal);
    return undefined;
  } catch (error) {
    return error instanceof SkeinError ? error : undefined;
  }
}

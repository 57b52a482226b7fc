// The calls that stream the outcomes, results, logs and emitted values of a job.

import { SkeinError } from "../protocol/errors.ts";
import type { Caller, CallOptions } from "./calls.ts";
import type { FollowOptions, JobChanges } from "./follow.ts";
import type { JobClient } from "./job-calls.ts";
import type { ReadBody } from "./named/named-stream.ts";
import type { NamedRequest } from "./named/tries.ts";
import { eventStreamType, outcomeStreamType } from "../protocol/routes/content-types.ts";
import { pathOf } from "./paths.ts";
import type { Values } from "./query.ts";
import { closable } from "./resume.ts";
import { lines, logRecords, outcomeEvents } from "./streams.ts";
import { streamSilenceMs, taskStream, type StreamOptions, type TaskStream } from "./task-stream.ts";
import { onAbort } from "./wait.ts";

export function outcomeCalls(caller: Caller) {
  return {
    outcomes: (job, given) =>
      closable(given, (options) => {
        const follow = options.follow ?? false;
        const query = {
          follow: follow ? "1" : "0",
          ...(options.unlessParked && { unlessParked: "1" }),
        };
        return outcomeEvents(
          (after) =>
            open(
              caller,
              pathOf("outcomes", { job }, { after, ...query }),
              outcomeStreamType,
              options,
            ),
          { signal: options.signal, after: options.after, follow },
        );
      }),
    results: (job, given) =>
      closable(given, (options) => {
        const follow = options.follow ? "1" : "0";
        return lines(
          (from) =>
            open(
              caller,
              pathOf("results", { job }, { from, follow }),
              "application/x-ndjson",
              options,
            ),
          { signal: options.signal, from: options.from },
        );
      }),
  } satisfies Partial<JobClient>;
}

export function logCalls(caller: Caller) {
  return {
    logs: (job, task, given) =>
      closable(given, (options) => {
        const { grep, since, step, tail: last } = options;
        // Positions count both streams, so a plain read fetches both. Search results carry their own positions.
        const searches = (grep ?? since ?? last ?? step) !== undefined;
        const stream = searches ? (options.stream ?? "both") : "both";
        const unmasked = options.unmasked ? "1" : undefined;
        const query = { stream, follow: options.follow ? "1" : "0", grep, since, step, unmasked };
        return logRecords((from, attempt, tail) => {
          const path = pathOf("logs", { job, task }, { ...query, from, attempt, tail });
          return open(caller, path, "application/octet-stream", options);
        }, options);
      }),
  } satisfies Partial<JobClient>;
}

export interface TaskStreamClient {
  /** Yields the values that a task emits, until it ends. Each arrives once, even across reconnects. @throws SkeinError `task_failed` */
  taskStream(job: string, task: number, options?: StreamOptions & CallOptions): TaskStream;
  /** Like `taskStream`, for the job of a task that has a caller's id. */
  namedStream(task: string, id: string, options?: StreamOptions & CallOptions): TaskStream;
  /** Yields the changes of a tenant's jobs, as a producer's `follow` does. */
  followJobs(options: FollowOptions & CallOptions): JobChanges;
}

export function taskStreamCalls(caller: Caller): TaskStreamClient {
  const read = (name: "taskStream" | "namedStream", params: Values, given?: StreamOptions) =>
    closable(given, (options) =>
      taskStream((after) => openEvents(caller, pathOf(name, params, { after }), options), options),
    );
  return {
    taskStream: (job, task, options) => read("taskStream", { job, task }, options),
    namedStream: (task, id, options) => read("namedStream", { task, id }, options),
    followJobs: (given) =>
      closable(given, async (options) => {
        // No command follows a tenant, so commands start without this module.
        const { jobChanges } = await import("./follow.ts");
        return jobChanges((path) => openEvents(caller, path, options), options);
      }),
  };
}

function openEvents(caller: Caller, path: string, options: CallOptions) {
  return open(caller, path, eventStreamType, options);
}

function open(caller: Caller, path: string, accept: string, options: CallOptions) {
  const headers = { accept };
  const request = { method: "GET", path, headers, silenceMs: streamSilenceMs, streams: true };
  return caller.call(request, options, async (response) => response);
}

/** The signal in `options` covers the wait for the response, and that of the reader its body. */
export async function streamByPath(
  caller: Caller,
  { path }: NamedRequest,
  options: CallOptions = {},
): Promise<ReadBody> {
  const over = new AbortController();
  const abort = () => over.abort();
  const forgetCall = options.signal && onAbort(options.signal, abort);
  const opening = openEvents(caller, path, { ...options, signal: over.signal });
  const { body } = await opening.finally(forgetCall);
  return async function* (signal) {
    const forget = signal && onAbort(signal, abort);
    if (signal?.aborted) abort();
    try {
      yield* body;
    } catch (error) {
      // A hosted worker closes its transport when the masters have moved, and the reader reconnects through the next.
      if (!(error instanceof SkeinError && error.details.closed)) throw error;
    } finally {
      forget?.();
    }
  };
}

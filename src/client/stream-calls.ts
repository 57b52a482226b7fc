// The calls that stream the outcomes, results, logs and emitted values of a job.

import type { Caller, CallOptions } from "./calls.ts";
import type { JobClient } from "./job-calls.ts";
import { eventsType, outcomesType, pathOf, type Values } from "./paths.ts";
import { closable } from "./resume.ts";
import { lines, logRecords, outcomeEvents } from "./streams.ts";
import { streamSilenceMs, taskStream, type StreamOptions, type TaskStream } from "./task-stream.ts";
import type { TransportResponse } from "./transport.ts";

export function streamCalls(caller: Caller) {
  const open = (path: string, options: CallOptions, headers: Readonly<Record<string, string>>) =>
    caller.call<TransportResponse>(
      { method: "GET", path, headers, silenceMs: streamSilenceMs, streams: true },
      options,
      async (response) => response,
    );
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
            open(pathOf("outcomes", { job }, { after, ...query }), options, {
              accept: outcomesType,
            }),
          { signal: options.signal, after: options.after, follow },
        );
      }),
    results: (job, given) =>
      closable(given, (options) => {
        const follow = options.follow ? "1" : "0";
        return lines(
          (from) =>
            open(pathOf("results", { job }, { from, follow }), options, {
              accept: "application/x-ndjson",
            }),
          { signal: options.signal, from: options.from },
        );
      }),
    logs: (job, task, given) =>
      closable(given, (options) => {
        const { grep, since, step, tail: last } = options;
        // Positions count both streams, so a plain read fetches both. Search results carry their own positions.
        const searches = (grep ?? since ?? last ?? step) !== undefined;
        const stream = searches ? (options.stream ?? "both") : "both";
        const unmasked = options.unmasked ? "1" : undefined;
        const query = { stream, follow: options.follow ? "1" : "0", grep, since, step, unmasked };
        return logRecords(
          (from, attempt, tail) =>
            open(pathOf("logs", { job, task }, { ...query, from, attempt, tail }), options, {
              accept: "application/octet-stream",
            }),
          options,
        );
      }),
  } satisfies Partial<JobClient>;
}

export interface TaskStreamClient {
  /** Yields the values that a task emits, until it ends. Each arrives once, even across reconnects. */
  taskStream(job: string, task: number, options?: StreamOptions & CallOptions): TaskStream;
  /** Like `taskStream`, for the job of a task that has a caller's id. */
  namedStream(task: string, id: string, options?: StreamOptions & CallOptions): TaskStream;
}

export function taskStreamCalls(caller: Caller): TaskStreamClient {
  const request = {
    method: "GET",
    headers: { accept: eventsType },
    silenceMs: streamSilenceMs,
    streams: true,
  };
  const read = (name: keyof TaskStreamClient, params: Values, given?: StreamOptions) =>
    closable(given, (options) =>
      taskStream((after) => {
        const path = pathOf(name, params, { after });
        return caller.call({ ...request, path }, options, async (response) => response);
      }, options),
    );
  return {
    taskStream: (job, task, options) => read("taskStream", { job, task }, options),
    namedStream: (task, id, options) => read("namedStream", { task, id }, options),
  };
}

// The calls that read the values of `ctx.emit`.

import type { Caller, CallOptions } from "./calls.ts";
import { eventsType, pathOf, type Values } from "./paths.ts";
import { streamSilenceMs, taskStream, type StreamOptions, type TaskStream } from "./task-stream.ts";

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
  const read = (name: keyof TaskStreamClient, params: Values, options: StreamOptions = {}) =>
    taskStream((after) => {
      const path = pathOf(name, params, { after });
      return caller.call({ ...request, path }, options, async (response) => response);
    }, options);
  return {
    taskStream: (job, task, options) => read("taskStream", { job, task }, options),
    namedStream: (task, id, options) => read("namedStream", { task, id }, options),
  };
}

// Reads the stream of a named job through a `Send` that uses `fetch`, and so resolves to a `ReadBody`.

import { queryText } from "../query.ts";
import { taskStream } from "../task-stream.ts";
import type { Connection } from "./named-job.ts";
import { resend } from "./resend.ts";
import type { Send } from "./tries.ts";

/** A stream may last for days, so it must outlast more than the `callTimeout` of a request. */
export const connectMs = 30_000;

/** Reads the body of a response that has begun. It throws after a silence or an abort. */
export type ReadBody = (signal: AbortSignal | undefined) => AsyncIterable<Uint8Array>;

export function streamBy(send: Send): Connection["stream"] {
  return (job, options) =>
    taskStream(async (after) => {
      const { signal } = options;
      const request = { method: "GET", path: `${job.path}/stream${queryText({ after })}` };
      const read = await resend<ReadBody>(send, request, { ms: connectMs, signal }, job);
      return { body: read(signal) };
    }, options);
}

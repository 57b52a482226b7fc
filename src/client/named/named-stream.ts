// Reads the stream of a named job through a `Send` that uses `fetch`, and so resolves to the response's body.

import { queryText } from "../paths.ts";
import { streamSilenceMs, taskStream } from "../task-stream.ts";
import { onAbort } from "../wait.ts";
import type { Line } from "./named-job.ts";
import { resend } from "./resend.ts";
import type { Send } from "./tries.ts";

/** A stream may last for days, so it must outlast more than the `callTimeout` of a request. */
const connectMs = 30_000;

export function streamBy(send: Send): Line["stream"] {
  return (job, options) =>
    taskStream(async (after) => {
      const { signal } = options;
      const request = { method: "GET", path: `${job.path}/stream${queryText({ after })}` };
      const body = await resend<ReadableStream>(send, request, { ms: connectMs, signal }, job);
      return { body: chunksOf(body, signal) };
    }, options);
}

/** Reads only when the consumer asks, so a slow one buffers nothing. It ends early on silence or an abort. */
async function* chunksOf(body: ReadableStream<Uint8Array>, signal: AbortSignal | undefined) {
  const reader = body.getReader();
  // This fails only if the connection is gone already.
  const close = () => void reader.cancel().catch(() => {});
  const forget = signal && onAbort(signal, close);
  try {
    while (!signal?.aborted) {
      const timer = setTimeout(close, streamSilenceMs);
      const next = await reader.read().finally(() => clearTimeout(timer));
      if (next.done) return;
      yield next.value;
    }
  } finally {
    forget?.();
    close();
  }
}

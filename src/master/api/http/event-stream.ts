// Serves the server-sent events that only the leader has: the values of a task, and the jobs of a tenant.

import type { FastifyReply } from "fastify";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { eventStreamType } from "../../../protocol/routes/content-types.ts";
import type { BodyStream } from "./body-stream.ts";
import { answered, type ApiContext } from "./handler.ts";
import { pulseHeaders, streamResponse } from "./stream-response.ts";

/** The last header, and "no-transform", keep proxies from buffering or compressing the events. */
const headers = {
  ...pulseHeaders,
  "cache-control": "no-store, no-transform",
  "x-accel-buffering": "no",
};
/** The number of open streams of each master in this process. */
const counts = new WeakMap<ApiContext, { open: number }>();

/** @throws SkeinError `overloaded` */
export async function serveEvents(
  context: ApiContext,
  reply: FastifyReply,
  send: (body: BodyStream) => Promise<void>,
): Promise<typeof answered> {
  const count = counts.get(context) ?? { open: 0 };
  counts.set(context, count);
  if (count.open >= limits.taskStreamsMax) {
    const message = `The leader is already serving ${limits.taskStreamsMax} streams.`;
    throw new SkeinError("overloaded", message, { retryAfter: 5 });
  }
  count.open++;
  const options = { reply, type: eventStreamType, headers, whenStopped: "end" } as const;
  await streamResponse(context, options, (body) =>
    send(body).catch((error: unknown) => {
      // The response has begun, so the reader learns of a deletion or an election when it reconnects.
      if (!(error instanceof SkeinError)) throw error;
      body.stop();
    }),
  ).finally(() => count.open--);
  return answered;
}

export function eventText(name: string, id: string, json: string): string {
  return `id: ${id}\nevent: ${name}\ndata: ${json}\n\n`;
}

/** Waits while the reader is behind, and disconnects one that has stalled. */
export async function writeEvents(
  { clock }: ApiContext,
  body: BodyStream,
  bytes: Uint8Array,
): Promise<void> {
  const drained = body.write(bytes);
  await drained?.finally(clock.after(limits.viewerStuckMs, () => body.stop()));
}

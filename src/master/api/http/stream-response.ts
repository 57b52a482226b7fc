// Runs a streamed response until the handler finishes, the client disconnects, or the master stops. An
// incomplete response is aborted, not ended, so that the reader notices.

import type { FastifyReply } from "fastify";
import type { OutgoingHttpHeaders } from "node:http";
import { onInterval } from "../../../lib/deadline.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { pulseHeader, pulseMs } from "../../../protocol/headers/own-headers.ts";
import { holdsLease } from "../../masters/leading/known-leader.ts";
import { BodyStream, ReaderGone } from "./body-stream.ts";
import { answered, type ApiContext } from "./handler.ts";
import { blockedIfFull, sendRawProblem } from "./problems.ts";
import { isPublic } from "./proxied.ts";

export interface StreamResponseOptions {
  readonly reply: FastifyReply;
  readonly type: string;
  readonly status?: number;
  readonly headers?: OutgoingHttpHeaders;
  /** How the response closes when the master stops. Use "end" only if the reader can detect an early end. */
  readonly whenStopped?: "end" | "cut";
}

export const pulseHeaders = { [pulseHeader]: String(pulseMs) };

/** Responds with the bytes that `produce` writes. */
export async function streamResponse(
  context: ApiContext,
  options: StreamResponseOptions,
  produce: (body: BodyStream) => Promise<void>,
): Promise<typeof answered> {
  const { reply, type, status = 200, headers = {}, whenStopped = "cut" } = options;
  // The request has already timed out.
  if (reply.sent) return answered;
  reply.hijack();
  const response = reply.raw;
  const body = new BodyStream(response, () => {
    response.writeHead(status, { "content-type": type, ...context.reads.headers(), ...headers });
  });
  let stopped = false;
  const stop = () => {
    stopped = true;
    body.stop();
  };
  const leave = context.open.add(stop);
  const unwatch = isPublic(response.req) ? whenDeposed(context, stop) : undefined;
  try {
    await produce(body);
    body.end();
  } catch (error) {
    // If nothing has been sent yet, the error can still be the response.
    if (error instanceof SkeinError && !response.headersSent && !body.over) {
      sendRawProblem(
        response,
        blockedIfFull(context.master, reply.request, error),
        reply.request.id,
      );
    } else if (!isReaderGone(error)) {
      const { id: requestId, url } = reply.request;
      context.master.log.error("stream failed", { requestId, url, error });
      response.destroy();
    }
  } finally {
    leave();
    unwatch?.();
    if (stopped && whenStopped === "end") body.finish();
    else if (body.over || stopped) response.destroy();
    body.stop();
  }
  return answered;
}

/** A former leader may reach neither workers nor its successor, so its readers must go back to the router (D21). */
export function whenDeposed({ master, clock }: ApiContext, stop: () => void): () => void {
  return onInterval(clock, pulseMs, () => {
    if (!holdsLease(master)) stop();
  });
}

/** Node's streams wrap the reason of an abort. */
function isReaderGone(error: unknown): boolean {
  return (
    error instanceof ReaderGone || (error instanceof Error && error.cause instanceof ReaderGone)
  );
}

// Writes the gateway's own errors: as problem details (RFC 9457) for programs, and as plain text for browsers.

import { STATUS_CODES, type ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { toProblem, type SkeinError } from "../protocol/errors.ts";
import { callHeaders } from "../protocol/services/calls.ts";
import { headText } from "./headers.ts";

/** An error whose status may be more exact than that of its code, such as 431 for `too_large`. */
export interface Refusal {
  readonly error: SkeinError;
  readonly status?: number;
}

export function sendProblem(response: ServerResponse, refusal: Refusal): void {
  const isForBrowser = response.req.headers.accept?.includes("text/html") ?? false;
  const { status, fields, body } = render(refusal, isForBrowser);
  response.writeHead(status, fields).end(body);
}

/** For a connection that has no response object, because its request could not be parsed. */
export function endWithProblem(socket: Duplex, refusal: Refusal): void {
  const { status, fields, body } = render(refusal, false);
  const line = `HTTP/1.1 ${status} ${STATUS_CODES[status]}`;
  socket.end(headText(line, [...fields, "Connection", "close"]) + body, () => socket.destroy());
}

function render({ error, status = error.kind.status }: Refusal, isForBrowser: boolean) {
  const problem = { ...toProblem(error), status };
  const body = isForBrowser
    ? `${status} ${problem.title} (${error.code})\n\n${error.message}\n${problem.hint}\n`
    : `${JSON.stringify(problem)}\n`;
  const { retryAfter } = error.details;
  const fields = {
    "Content-Type": isForBrowser ? "text/plain; charset=utf-8" : "application/problem+json",
    "Content-Length": String(Buffer.byteLength(body)),
    "Cache-Control": "no-store",
    // The text may quote the request, so a browser must not take it for a page.
    "X-Content-Type-Options": "nosniff",
    [callHeaders.error]: error.code,
    ...(retryAfter !== undefined && { "Retry-After": String(retryAfter) }),
  };
  return { status, fields: Object.entries(fields).flat(), body };
}

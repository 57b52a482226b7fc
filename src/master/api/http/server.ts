// The underlying HTTP server: its limits, its response to malformed requests, and its shutdown.

import { createServer } from "node:http";
import type { IncomingMessage, RequestListener, Server } from "node:http";
import { offersWebSocket } from "../../../lib/port/upgrade-offers.ts";
import { SkeinError, toProblem } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { idleMs } from "../../../protocol/headers/own-headers.ts";
import { problemType } from "./problems.ts";
import { continueUnlessUpload, isUploading } from "./upload-body.ts";

/** How often the server checks for requests that have timed out. */
const checkMs = 5_000;
/** An upload may take longer (upload-body.ts). */
const requestMs = 20 * 60_000;
/** Longer than any client's idle timeout, so the server never closes a connection as a request starts. */
export const keepAliveMs = 65_000;
/** `fetch` keeps an idle connection for as long as this header says, less a margin of at least a second. */
const keepAliveHint = `timeout=${idleMs / 1_000 + 1}`;
/** The grace period for responses in progress when the master stops. */
export const closeMs = 2_000;

export function createHttpServer(listener: RequestListener, upgrades = offersWebSocket): Server {
  const server: Server = createServer(
    {
      // Node would close an upgraded connection that nobody listens for.
      shouldUpgradeCallback: (request) => server.listenerCount("upgrade") > 0 && upgrades(request),
      maxHeaderSize: limits.requestHeadBytesMax,
      headersTimeout: limits.silentConnectionMs,
      requestTimeout: requestMs,
      connectionsCheckingInterval: checkMs,
      keepAliveTimeout: keepAliveMs,
      noDelay: true,
    },
    (request, response) => {
      response.setHeader("keep-alive", keepAliveHint);
      listener(request, response);
    },
  );
  server.maxConnections = limits.masterConnectionsMax;
  server.on("checkContinue", (request, response) => {
    continueUnlessUpload(request, response);
    server.emit("request", request, response);
  });
  return server;
}

/** Responds to bytes that are not a valid HTTP request. */
export function clientErrorHandler(
  error: NodeJS.ErrnoException,
  socket: IncomingMessage["socket"],
): void {
  if (error.code === "ERR_HTTP_REQUEST_TIMEOUT" && isUploading(socket)) return;
  if (error.code === "ECONNRESET" || !socket.writable) {
    socket.destroy();
    return;
  }
  const [line, why] = notHttp(error.code);
  const status = Number(line.slice(0, 3));
  // A pooled connection that was never used may time out just as a client sends on it, so that client must retry.
  const refusal =
    status === 408
      ? new SkeinError("unreachable", why, { hint: "Retry the request." })
      : new SkeinError("bad_request", why);
  const problem = { ...toProblem(refusal), status };
  const body = JSON.stringify(problem);
  const head = `HTTP/1.1 ${line}\r\nconnection: close\r\ncontent-type: ${problemType}\r\n`;
  socket.end(`${head}content-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`);
}

function notHttp(code: string | undefined): [line: string, why: string] {
  if (code === "HPE_HEADER_OVERFLOW") {
    const why = `The URL and the headers exceed ${limits.requestHeadBytesMax} bytes.`;
    return ["431 Request Header Fields Too Large", why];
  }
  if (code === "ERR_HTTP_REQUEST_TIMEOUT") {
    return ["408 Request Timeout", "The request timed out."];
  }
  return ["400 Bad Request", "This is not a valid HTTP request."];
}

export function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => {
    const idle = setInterval(() => server.closeIdleConnections(), 20);
    const late = setTimeout(() => server.closeAllConnections(), closeMs);
    // A server that never listened reports an error here, which is harmless.
    server.close(() => {
      clearInterval(idle);
      clearTimeout(late);
      resolve();
    });
    server.closeIdleConnections();
  });
}

// The HTTP server in front of a module's `fetch` and its functions. It counts the calls.
//
// - Above `concurrency`, and while it stops, it refuses a call before any user code has seen it. The gateway
//   then sends the call to another replica (G4).
// - A call counts until its response has ended and its code has returned, since that code may hold a GPU after
//   the client has left. Code that never returns counts for the service's timeout.

import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { SkeinError, toProblem } from "../../../protocol/errors.ts";
import { callHeaders } from "../../../protocol/services/calls.ts";
import { healthHeader, type ReplicaOrder } from "../wire.ts";

/** Calls `returned` when the user's code has returned or thrown. It must not throw. */
export type Handler = (
  request: IncomingMessage,
  response: ServerResponse,
  returned: () => void,
) => void;

export interface Handlers {
  readonly http: Handler | undefined;
  readonly calls: Handler | undefined;
}

/** Gateways enforce the timeouts and close idle connections. They also add fields to a request. */
const serverOptions = {
  requestTimeout: 0,
  headersTimeout: 0,
  keepAliveTimeout: 0,
  requireHostHeader: false,
  maxHeaderSize: 128 * 1_024,
};

export class ModuleServer {
  readonly #serves: ReplicaOrder["serves"];
  readonly #handlers: Handlers;
  readonly #server = createServer(serverOptions, (request, response) =>
    this.#take(request, response),
  );
  #running = 0;
  #onFinished: (() => void) | undefined;

  constructor(serves: ReplicaOrder["serves"], handlers: Handlers) {
    this.#serves = serves;
    this.#handlers = handlers;
  }

  async listen(path: string): Promise<void> {
    await once(this.#server.listen({ path, backlog: 4_096 }), "listening");
  }

  /** Refuses all further calls, and resolves when those that run have ended. */
  async finish(): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#onFinished = resolve;
      if (this.#running === 0) resolve();
    });
    this.#server.close();
  }

  #take(request: IncomingMessage, response: ServerResponse): void {
    const { service, concurrency } = this.#serves;
    const { headers } = request;
    const name = headers[callHeaders.call];
    const handler = name === undefined ? this.#handlers.http : this.#handlers.calls;
    if (!handler) {
      const what = name === undefined ? "`fetch`, so it cannot serve HTTP" : "tasks";
      return sendProblem(
        response,
        new SkeinError("unknown_service", `${service} exports no ${what}.`),
      );
    }
    if (headers[healthHeader] !== undefined) return handler(request, response, () => {});
    if (this.#running < concurrency && !this.#onFinished)
      return handler(request, response, this.#count(response));
    response.setHeader(callHeaders.refused, this.#onFinished ? "stopping" : "full");
    sendProblem(
      response,
      new SkeinError("service_full", `This replica of ${service} is no longer accepting calls.`, {
        hint: "Retry the call.",
      }),
    );
  }

  #count(response: ServerResponse): () => void {
    let hasReturned = false;
    let overdue: NodeJS.Timeout | undefined;
    this.#running++;
    const end = () => {
      clearTimeout(overdue);
      overdue = undefined;
      if (--this.#running === 0) this.#onFinished?.();
    };
    response.on("close", () => {
      if (hasReturned) end();
      else overdue = setTimeout(end, Math.min(this.#serves.timeoutMs, 2 ** 31 - 1));
    });
    return () => {
      hasReturned = true;
      if (overdue) end();
    };
  }
}

export function sendProblem(response: ServerResponse, error: SkeinError): void {
  sendJson(
    response,
    error.kind.status,
    "application/problem+json",
    JSON.stringify(toProblem(error)),
  );
}

/** Does nothing if the call has been answered. */
export function sendJson(
  response: ServerResponse,
  status: number,
  type: string,
  text: string,
): void {
  if (response.headersSent) return;
  response.writeHead(status, { "content-type": type, "content-length": Buffer.byteLength(text) });
  response.end(text);
}

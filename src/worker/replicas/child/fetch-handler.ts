// Runs a module's `fetch(request, env)` for Node's requests. A handler that fails costs only its own call.

import type { IncomingMessage, ServerResponse } from "node:http";
import { FastResponse, NodeRequest, patchGlobalRequest } from "srvx/node";
import { toTaskError } from "../../outcomes/task-errors.ts";
import { sendResponse, withTrueFields } from "./fetch-response.ts";
import type { Handler } from "./module-server.ts";

export type Fetch = (request: Request, env: NodeJS.ProcessEnv) => unknown;

const noWebSockets =
  "a client requested a WebSocket, which a `fetch` module does not support. " +
  "For WebSockets, serve a program that listens on $PORT";

export function fetchHandler(fetch: Fetch): Handler {
  // Node's own Response makes a stream of every body, which costs more than all the rest of a short call.
  Object.assign(globalThis, { Response: FastResponse, fetch: withTrueFields(globalThis.fetch) });
  patchGlobalRequest();
  let hasMetWebSocket = false;
  return (req, res, returned) => {
    if (req.headers.upgrade !== undefined && !hasMetWebSocket) {
      hasMetWebSocket = true;
      process.stderr.write(`[skein] ${noWebSockets}\n`);
    }
    void answer(fetch, req, res, returned);
  };
}

async function answer(
  fetch: Fetch,
  req: IncomingMessage,
  res: ServerResponse,
  returned: () => void,
): Promise<void> {
  try {
    let response: unknown;
    try {
      // Only gateways reach this socket, and they have checked the X-Forwarded fields.
      response = await fetch(new NodeRequest({ req, res, trustProxy: true }), process.env);
    } finally {
      returned();
    }
    await sendResponse(res, response);
  } catch (error) {
    failed(req, res, error);
  }
}

function failed({ method, url = "" }: IncomingMessage, res: ServerResponse, error: unknown): void {
  const { name, message, stack = message } = toTaskError(error);
  if (res.destroyed && (name === "AbortError" || message === "aborted")) return;
  // A query may hold secrets.
  process.stderr.write(`[skein] ${method} ${url.split("?", 1)[0]} failed: ${stack}\n`);
  if (res.headersSent) res.destroy();
  else
    res
      .writeHead(500, "Internal Server Error", { "content-type": "text/plain" })
      .end("Internal Server Error\n");
}

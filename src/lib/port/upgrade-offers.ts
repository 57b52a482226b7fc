// Lets servers ignore upgrade requests other than WebSocket, such as the h2c of Java's client and of `curl --http2`. An
// `upgrade` listener would otherwise intercept every such request before it reached the routes.

import type { IncomingMessage } from "node:http";

export function offersWebSocket({ headers }: IncomingMessage): boolean {
  return headers.upgrade?.toLowerCase() === "websocket";
}

// Servers decline other offers to upgrade, such as the h2c of Java's client and of `curl --http2`. An `upgrade` listener
// would otherwise take every such request away from the routes.

import type { IncomingMessage } from "node:http";

export function offersWebSocket({ headers }: IncomingMessage): boolean {
  return headers.upgrade?.toLowerCase() === "websocket";
}

// Requests with an `Upgrade` field. Node takes their connection away from the HTTP server. A WebSocket stays
// away, and becomes a tunnel after its 101. Any other request goes back as if it had not asked.

import { ServerResponse, type IncomingMessage, type Server } from "node:http";
import type { Socket } from "node:net";
import type { Clock } from "../lib/clock.ts";
import { limits } from "../protocol/limits.ts";
import { headText } from "./headers.ts";
import { hasBody } from "./upload.ts";

export function isWebSocket(request: IncomingMessage): boolean {
  const { method, httpVersion, headers } = request;
  const asks = headers.upgrade?.toLowerCase() === "websocket";
  return asks && method === "GET" && httpVersion === "1.1" && !hasBody(request);
}

/** Has the server parse the request again without its `Upgrade`, such as the h2c that Java's client asks for. */
export function ignoreUpgrade(server: Server, request: IncomingMessage, socket: Socket): void {
  const { method, url, httpVersion, rawHeaders } = request;
  const fields = rawHeaders.filter((_, n) => rawHeaders[n - (n % 2)]?.toLowerCase() !== "upgrade");
  socket.unshift(Buffer.from(headText(`${method} ${url} HTTP/${httpVersion}`, fields), "latin1"));
  server.emit("connection", socket);
}

/** Makes the response to a handshake. Unless it is a 101, the connection closes after it. */
export function handshakeResponse(request: IncomingMessage, socket: Socket): ServerResponse {
  const response = new ServerResponse(request);
  response.shouldKeepAlive = false;
  response.assignSocket(socket);
  response.once("finish", () => socket.destroySoon());
  socket.on("error", () => socket.destroy());
  socket.on("drain", () => response.emit("drain"));
  socket.once("end", () => void (response.socket && socket.destroy()));
  return response;
}

/** Lets bytes flow both ways until one side ends. The other side still gets what is on its way to it. */
export function tunnel(client: Socket, replica: Socket, clock: Clock): void {
  for (const [from, to] of [
    [client, replica],
    [replica, client],
  ] as const) {
    const finish = () => {
      if (to.destroyed) return;
      to.destroySoon();
      to.once(
        "close",
        clock.after(limits.clientStalledMs, () => to.destroy()),
      );
    };
    from.pipe(to, { end: false });
    from.once("end", finish).once("close", finish);
  }
}

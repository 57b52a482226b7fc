// Serves WebSockets on the master's HTTP port, with one handler per path.

import type { IncomingMessage, Server } from "node:http";
import type { Duplex } from "node:stream";
import { WebSocketServer, type WebSocket } from "ws";
import { closeCodes } from "../../../lib/http/close-codes.ts";
import { SkeinError, toProblem, type Problem } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Access } from "../bearer.ts";
import { otherDatabase, otherDatabaseHeaders } from "../own-database.ts";
import type { IncompleteMessages } from "./incomplete-messages.ts";

/** Like a route, a socket must say who may use it (D7). */
export interface ServeSocket extends Access {
  /** Says why an admitted client cannot have this socket now. */
  refusal?(request: IncomingMessage): SkeinError | undefined;
  /** A further header line for the response to the upgrade. */
  header?(request: IncomingMessage): string;
  readonly answersPings?: boolean;
  serve(socket: WebSocket, request: IncomingMessage): void;
}

export interface UpgradesOptions {
  readonly server: Server;
  /** The same token, Host and Origin checks as for any other request (D1). */
  readonly checkAuth: (
    request: IncomingMessage,
    access?: Access,
  ) => Problem | undefined | Promise<Problem | undefined>;
  readonly paths: Readonly<Record<string, ServeSocket>>;
  readonly incompleteMessages?: IncompleteMessages;
  /** Sees each admitted upgrade first, and returns true if it has taken the socket. */
  readonly divert?: (request: IncomingMessage) => boolean;
}

/** Takes over the server's upgrades; returns a function that cuts all of its sockets. */
export function serveUpgrades(options: UpgradesOptions): () => void {
  const paths = new Map(Object.entries(options.paths));
  const sockets = new WebSocketServer({
    noServer: true,
    maxPayload: limits.frameBytesMax,
    perMessageDeflate: false,
    autoPong: false,
  });
  const endpointOf = ({ url }: IncomingMessage) => paths.get(url?.split("?", 1)[0] ?? "");
  sockets.on("headers", (lines, request) => {
    const header = endpointOf(request)?.header?.(request);
    if (header) lines.push(header);
  });
  options.server.on("upgrade", (request: IncomingMessage, socket: Duplex, head: Buffer) => {
    socket.on("error", () => socket.destroy());
    const endpoint = endpointOf(request);
    const enter = (problem: Problem | undefined) => {
      if (problem === otherDatabase) return rejectUpgrade(socket, problem, otherDatabaseHeaders);
      if (problem) return rejectUpgrade(socket, problem);
      if (!endpoint) {
        const error = new SkeinError("not_found", "There is no WebSocket endpoint at this path.");
        return rejectUpgrade(socket, toProblem(error));
      }
      if (options.divert?.(request)) return;
      const refusal = endpoint.refusal?.(request);
      if (refusal) return rejectUpgrade(socket, toProblem(refusal));
      sockets.handleUpgrade(request, socket, head, (webSocket) => {
        request.socket.setNoDelay(true);
        options.incompleteMessages?.watch(webSocket, socket);
        if (!endpoint.answersPings) webSocket.on("ping", (data) => webSocket.pong(data));
        endpoint.serve(webSocket, request);
      });
    };
    const verdict = options.checkAuth(request, endpoint);
    if (verdict instanceof Promise) void verdict.then(enter);
    else enter(verdict);
  });
  return () => {
    for (const client of sockets.clients) {
      // The frame tells an orderly stop from a crash. Waiting for the reply would delay the stop.
      client.close(closeCodes.goingAway, "it is stopping");
      client.terminate();
    }
    sockets.close();
  };
}

export function remoteOf({ socket }: IncomingMessage): string {
  // A socket that serves both families reports IPv4 addresses in IPv6 form.
  const host = String(socket.remoteAddress).replace(/^::ffff:(?=\d+\.)/, "");
  return `${host.includes(":") ? `[${host}]` : host}:${socket.remotePort}`;
}

export function rejectUpgrade(
  socket: Duplex,
  problem: Problem,
  headers: ReadonlyMap<string, string> = new Map(),
): void {
  const body = JSON.stringify(problem);
  const head = [
    `HTTP/1.1 ${problem.status} ${problem.title}`,
    "Connection: close",
    "Content-Type: application/problem+json",
    `Content-Length: ${Buffer.byteLength(body)}`,
    ...[...headers].map(([name, value]) => `${name}: ${value}`),
  ];
  // No timeout of the server covers this socket anymore, so it must not wait for the other side to close.
  socket.end(`${head.join("\r\n")}\r\n\r\n${body}`, () => socket.destroy());
}

// A worker's port: listening, TLS, grants and uploads. wire.ts lists the routes.
//
// The port is also the sign of life that masters probe. A refused connection proves that the worker exited (W5).

import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo, Socket } from "node:net";
import { asError } from "../../lib/as-error.ts";
import { systemClock } from "../../lib/clock.ts";
import { systemCode } from "../../lib/files/no-space.ts";
import { silentLog, type Log } from "../../lib/log.ts";
import { certificateFor, newKey, pinOf } from "../../lib/tls/certificate.ts";
import { OpenConnections } from "../../lib/tls/open-connections.ts";
import { SkeinError, toProblem } from "../../protocol/errors.ts";
import { hashPattern } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import { forwardProtocol } from "../../protocol/services/calls.ts";
import type { BlobId } from "../blobs/blob-files.ts";
import type { BlobStore, Expected } from "../blobs/blob-store.ts";
import { BlobSender } from "./blob-sender.ts";
import type { Grant } from "./grants.ts";
import type { Traffic } from "./traffic.ts";
import { headerNames, unlessSilent } from "./wire.ts";

export interface BlobServerOptions {
  readonly store: BlobStore;
  readonly traffic: Traffic;
  readonly log?: Log;
  /** The worker's id and incarnation, by which a master knows that it has dialed the right process. */
  readonly name: string;
  /** Without a host, the server listens on all addresses. */
  readonly host: string | undefined;
  readonly port: number;
  /** If the port is taken, the server uses the next free one. */
  readonly nextFree?: boolean;
  /** The server makes a key of its own, and speaks only TLS. */
  readonly tls?: boolean;
  readonly grantOf: (text: string) => Grant | undefined;
  /** Replaces `store.put`. The master sends the body only when this starts to read it. */
  readonly upload?: (body: AsyncIterable<Uint8Array>, expected: Expected) => Promise<BlobId>;
  /** Takes over the sockets of requests with `Upgrade`. */
  readonly upgrades?: {
    accept(request: IncomingMessage, grant: Grant | undefined): void;
    closeAll(): void;
  };
}

export interface BlobServer extends AsyncDisposable {
  readonly port: number;
  readonly pin: string | undefined;
}

const portsTriedMax = 1_000;

export async function serveBlobs(options: BlobServerOptions): Promise<BlobServer> {
  const { log = silentLog, upgrades } = options;
  const key = options.tls ? newKey() : undefined;
  const server = await newServer(key, upgrades !== undefined);
  const sender = new BlobSender(options.store, options.traffic.sent);
  const { peerConnectionsMax, silentConnectionMs } = limits;
  const connections = new OpenConnections(systemClock, peerConnectionsMax, silentConnectionMs);
  server.on("connection", (socket: Socket) => connections.add(socket) || socket.destroy());
  server.on(key ? "secureConnection" : "connection", (one: Socket) => connections.handedOn(one));
  const grantIn = ({ headers }: IncomingMessage) =>
    options.grantOf(headers.authorization?.replace(/^Bearer /, "") ?? "");
  const handle = (request: IncomingMessage, response: ServerResponse) => {
    const grant = grantIn(request);
    // Only a grant keeps a connection open, so unauthenticated peers cannot fill the port.
    if (grant) connections.spoke(request.socket);
    else response.setHeader("connection", "close");
    route(options, sender, grant, response).catch((error: unknown) => refuse(response, error));
  };
  server.on("request", handle).on("checkContinue", handle);
  if (upgrades) {
    server.on("upgrade", (request: IncomingMessage, socket: Socket, head: Buffer) => {
      const grant = grantIn(request);
      // Calls have a limit of their own, so that many WebSockets cannot keep blobs out.
      if (grant?.what === "calls") connections.release(socket);
      socket.unshift(head);
      upgrades.accept(request, grant);
    });
  }
  const port = await listen(server, options);
  server.on("error", (error) => log.warn("failed to accept a connection", { error }));
  return {
    port,
    pin: key && pinOf(key),
    async [Symbol.asyncDispose]() {
      const closed = new Promise((resolve) => server.close(resolve));
      connections.closeAll();
      upgrades?.closeAll();
      await closed;
    },
  };
}

async function newServer(key: string | undefined, forwards: boolean): Promise<Server> {
  const settings = {
    // An upload may take hours. It ends when it stalls.
    requestTimeout: 0,
    keepAliveTimeout: limits.peerStalledMs,
    noDelay: true,
    keepAlive: true,
    keepAliveInitialDelay: 30_000,
    shouldUpgradeCallback: ({ headers }: IncomingMessage) =>
      forwards && headers.upgrade === forwardProtocol,
  };
  if (key === undefined) return createServer(settings);
  const https = await import("node:https");
  return https.createServer({ ...settings, key, cert: certificateFor(key), minVersion: "TLSv1.3" });
}

async function listen(server: Server, options: BlobServerOptions): Promise<number> {
  const last = options.nextFree ? Math.min(65_535, options.port + portsTriedMax) : options.port;
  for (let { port } = options; ; port++) {
    try {
      await once(server.listen({ host: options.host, port }), "listening");
      return (server.address() as AddressInfo).port; // Only a pipe has a string here.
    } catch (cause) {
      const isTaken = systemCode(cause) === "EADDRINUSE";
      if (isTaken && port < last) continue;
      const why = isTaken ? "it is in use" : asError(cause).message;
      throw new SkeinError("conflict", `The worker cannot listen on port ${port}: ${why}.`, {
        hint: "Choose another with --port (0 picks a free port).",
        cause,
      });
    }
  }
}

async function route(
  options: BlobServerOptions,
  sender: BlobSender,
  grant: Grant | undefined,
  response: ServerResponse,
): Promise<void> {
  const line = `${response.req.method} ${response.req.url}`;
  if (line === "GET /v1/ping") {
    return void response.setHeader("content-type", "text/plain").end(options.name);
  }
  const hint = "This is a worker's port. Clients read and store data through a master.";
  if (!grant) throw new SkeinError("unauthorized", "The request has no valid grant.", { hint });
  const [, hash, rest] = /^GET \/v1\/payloads\/([0-9a-f]{64})(|\/chunks?)$/.exec(line) ?? [];
  if (hash === undefined && line !== "POST /v1/payloads") {
    throw new SkeinError("not_found", "There is no such route.", { hint });
  }
  if (grant.what !== (hash === undefined ? "store" : "data")) {
    throw new SkeinError("forbidden", "The grant does not allow this.", { hint });
  }
  if (hash === undefined) return receive(options, response);
  if (rest === "/chunks") return sender.sendChunkList(hash, response);
  return rest === "/chunk" ? sender.sendChunk(hash, response) : sender.sendRange(hash, response);
}

async function receive(options: BlobServerOptions, response: ServerResponse): Promise<void> {
  const { store, traffic, upload = store.put.bind(store) } = options;
  const { headers } = response.req;
  const hash = headers[headerNames.hash]?.toString();
  const size = headers[headerNames.size]?.toString() ?? headers["content-length"];
  if ((hash !== undefined && !hashPattern.test(hash)) || !/^\d{1,15}$/.test(size ?? "0")) {
    throw new SkeinError("bad_request", "Skein-Hash must be a SHA-256, and Skein-Size a number.");
  }
  async function* body(): AsyncGenerator<Uint8Array> {
    if (headers.expect !== undefined) response.writeContinue();
    for await (const bytes of unlessSilent(response.req, limits.relayStalledMs)) {
      await traffic.received.pass(bytes.length);
      yield bytes;
    }
  }
  const blob = await upload(body(), {
    ...(hash !== undefined && { hash }),
    ...(size !== undefined && { size: Number(size) }),
  });
  response.setHeader("content-type", "application/json");
  response.end(JSON.stringify({ hash: blob.hash, size: blob.size }));
}

function refuse(response: ServerResponse, error: unknown): void {
  if (response.headersSent) return void response.destroy();
  const known = error instanceof SkeinError;
  const problem = toProblem(known ? error : new SkeinError("internal", asError(error).message));
  // Closing a connection with unread bytes would reset it, and the sender might never see the reason.
  response.req.resume();
  response.writeHead(problem.status, { "content-type": "application/problem+json" });
  response.end(JSON.stringify(problem));
}

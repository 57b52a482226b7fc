// The gateway's ingress: the HTTP server that clients connect to. It checks each request, and forwards those that it
// admits as calls to a service.

import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { SkeinError } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import { callHeaders, gatewayReadyPath } from "../protocol/services/calls.ts";
import { checkRequest, type AuthCheck } from "./auth.ts";
import type { Peer, Peers } from "./peers.ts";
import { endWithProblem, sendProblem, type Refusal } from "./problems.ts";
import { ProxiedCall, type ProxyParts } from "./proxy.ts";
import { handshakeResponse, isWebSocket } from "./upgrades.ts";
import { discardBody } from "./upload.ts";

export interface FrontParts extends ProxyParts {
  readonly auth: AuthCheck;
  readonly peers: Peers;
}

const serverOptions = {
  // An upload may take hours. It ends when it stalls.
  requestTimeout: 0,
  headersTimeout: limits.callHeadMs,
  connectionsCheckingInterval: 1_000,
  keepAliveTimeout: limits.clientIdleMs,
  maxHeaderSize: limits.callHeadBytesMax,
  // This is explicit, because --insecure-http-parser in NODE_OPTIONS would otherwise allow request smuggling.
  insecureHTTPParser: false,
  requireHostHeader: false,
  noDelay: true,
  // TCP keepalive probes detect clients that have vanished during an idle stream.
  keepAlive: true,
  keepAliveInitialDelay: 30_000,
  shouldUpgradeCallback: isWebSocket,
};

export class IngressServer {
  /** It does not listen by itself. */
  readonly server: Server = createServer(serverOptions);
  readonly #parts: FrontParts;
  /** The connections that the HTTP server has handed over after an upgrade. */
  readonly #upgraded = new Set<Socket>();
  /** The requests that came before the first table. Each function lets one continue. */
  readonly #early = new Set<() => void>();
  #responses = 0;
  #onIdle: (() => void) | undefined;

  constructor(parts: FrontParts) {
    this.#parts = parts;
    const { server } = this;
    // By default Node drops the fields after the first thousand, although its parser has obeyed them.
    server.maxHeadersCount = 0;
    server.maxConnections = limits.gatewayConnectionsMax;
    // Node must answer no request by itself, or `Peer.response` would not know that the socket is in use.
    for (const event of ["request", "checkContinue", "checkExpectation"])
      server.on(event, this.#take);
    // The types say Duplex, but this server only gets sockets.
    server.on("upgrade", (request, socket, rest) => this.#upgrade(request, socket as Socket, rest));
    server.on("clientError", (error, socket) => this.#turnAway(socket as Socket, unparsed(error)));
    server.on("connect", (_request, socket) => {
      socket.on("error", () => socket.destroy());
      this.#turnAway(socket as Socket, noTunnels());
    });
  }

  tableReceived(): void {
    for (const proceed of this.#early) proceed();
  }

  /** Resolves when no response is under way. WebSockets do not count, since waiting would not save them. */
  idle(): Promise<void> {
    if (this.#responses === 0) return Promise.resolve();
    return new Promise((resolve) => (this.#onIdle = resolve));
  }

  /** Resolves when the calls on them have ended. */
  async closeConnections(): Promise<void> {
    const closed = [...this.#upgraded].map(
      (socket) => new Promise((resolve) => socket.destroy().once("close", resolve)),
    );
    this.server.close().closeAllConnections();
    await Promise.all([this.idle(), ...closed]);
  }

  /** Pipelined requests are queued, so that a connection has one call at a time. */
  readonly #take = (request: IncomingMessage, response: ServerResponse): void => {
    const peer = this.#parts.peers.of(request.socket);
    if (response.socket) return this.#serve(response, peer, false);
    if (++peer.pipelined > limits.pipelinedMax) return void request.socket.destroy();
    response.once("socket", () => {
      // Node is in the middle of handing over the socket.
      process.nextTick(() => {
        peer.pipelined--;
        if (!request.socket.destroyed) this.#serve(response, peer, false);
      });
    });
  };

  #upgrade(request: IncomingMessage, socket: Socket, rest: Buffer): void {
    const peer = this.#parts.peers.of(socket);
    // The connection cannot be taken from a response that is still being written.
    // Node also parses the rest of a packet after the socket has broken, and the last response then keeps it.
    if (peer.response || peer.pipelined > 0 || socket.destroyed) return void socket.destroy();
    if (rest.length > 0) socket.unshift(rest);
    this.#upgraded.add(socket);
    socket.once("close", () => this.#upgraded.delete(socket));
    this.#serve(handshakeResponse(request, socket), peer, true);
  }

  #serve(response: ServerResponse, peer: Peer, isHandshake: boolean): void {
    let call: ProxiedCall | undefined;
    let isOpen = true;
    this.#responses++;
    peer.response = response;
    response.on("close", () => {
      if (!isOpen) return;
      isOpen = false;
      if (peer.response === response) peer.response = undefined;
      call?.closed();
      if (--this.#responses === 0) this.#onIdle?.();
    });
    const start = () => {
      call = isOpen ? this.#callOf(response, peer, isHandshake) : undefined;
      call?.begin();
    };
    if (this.#parts.balancer.directory || isProbe(response.req)) start();
    else this.#awaitTable(start);
  }

  /**
   * The leader advertises a gateway to programs as soon as it learns of it, so a call may arrive before the first
   * table.
   */
  #awaitTable(start: () => void): void {
    const proceed = () => {
      cancel();
      this.#early.delete(proceed);
      start();
    };
    const cancel = this.#parts.clock.after(limits.firstTableMs, proceed);
    this.#early.add(proceed);
  }

  /** Returns undefined if the gateway has answered the request itself. */
  #callOf(response: ServerResponse, peer: Peer, isHandshake: boolean): ProxiedCall | undefined {
    const request = response.req;
    const { balancer, auth, isStopping } = this.#parts;
    const { directory } = balancer;
    const target = checkRequest(request);
    if ("error" in target) {
      // The end of this request is ambiguous, so nothing after it is read from the connection.
      response.shouldKeepAlive = false;
      return this.#refuse(response, target);
    }
    if (!directory) return this.#refuse(response, notReady("has not reached a master yet"));
    if (isProbe(request)) {
      if (isStopping()) return this.#refuse(response, notReady("is stopping"));
      response.writeHead(200, { "Content-Type": "text/plain", "Cache-Control": "no-store" });
      response.end("ready\n");
      discardBody(request, this.#parts.clock);
      return undefined;
    }
    const admitted = auth.admit(request, peer, target, directory);
    if ("error" in admitted) return this.#refuse(response, admitted);
    const { service, fn, hasKey } = admitted;
    const { headers, method = "" } = request;
    const isRelayed = (headers["x-forwarded-for"] ?? headers.forwarded) !== undefined;
    const isInsider = hasKey || (peer.isLocal && !isRelayed);
    const hasIdempotencyKey = headers["idempotency-key"] !== undefined;
    const call = { service, fn, method, hasIdempotencyKey, isInsider };
    const incoming = { call, target, peer, fn, isWebSocket: isHandshake };
    return new ProxiedCall(this.#parts, response, incoming);
  }

  #refuse(response: ServerResponse, refusal: Refusal): undefined {
    if (this.#parts.isStopping()) response.shouldKeepAlive = false;
    sendProblem(response, refusal);
    discardBody(response.req, this.#parts.clock);
  }

  /** The error must not land in another response, or be taken for the response to an earlier request. */
  #turnAway(socket: Socket, refusal: Refusal): void {
    if (socket.writableEnded) return;
    const { response } = this.#parts.peers.of(socket);
    if (response?.writableEnded) socket.destroySoon();
    else if (!socket.writable || response?.headersSent || response?.req.complete) socket.destroy();
    else endWithProblem(socket, refusal);
  }
}

function isProbe({ url = "", headers }: IncomingMessage): boolean {
  if (!url.startsWith(gatewayReadyPath) || headers[callHeaders.to] !== undefined) return false;
  return url.length === gatewayReadyPath.length || url[gatewayReadyPath.length] === "?";
}

function notReady(reason: string): Refusal {
  const hint = "Use another gateway, or check this one's log.";
  const message = `This gateway ${reason}.`;
  return { error: new SkeinError("service_down", message, { hint, retryAfter: 1 }) };
}

function noTunnels(): Refusal {
  const hint = "Send the request directly to the gateway instead of using it as a proxy.";
  return {
    error: new SkeinError("bad_request", "The gateway does not support CONNECT.", { hint }),
  };
}

function unparsed(cause: NodeJS.ErrnoException): Refusal {
  if (cause.code === "HPE_HEADER_OVERFLOW") {
    const message = `The request headers exceed ${limits.callHeadBytesMax / 1_024} KiB.`;
    const hint = "Send fewer cookies, or move data into the body.";
    return { error: new SkeinError("too_large", message, { hint }), status: 431 };
  }
  if (cause.code === "ERR_HTTP_REQUEST_TIMEOUT") {
    const message = `The request headers were not received within ${limits.callHeadMs / 1_000} s.`;
    const hint = "Resend the complete request.";
    return { error: new SkeinError("bad_request", message, { hint }), status: 408 };
  }
  const message = `The request is not valid HTTP/1.1 (${cause.message}).`;
  return { error: new SkeinError("bad_request", message, { hint: "Fix the client." }) };
}

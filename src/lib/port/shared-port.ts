// Serves TLS and plain HTTP on one port (D6). The first byte of a connection tells them apart. Plain HTTP
// reaches a master's API only from loopback. Everybody else gets a redirect, from a server that has no routes.
//
// Sockets are handed on whole and never piped, so Node's native code reads all later bytes.

import { createServer as createHttpServer, type Server as HttpServer } from "node:http";
import type { IncomingMessage, ServerResponse } from "node:http";
import { once } from "node:events";
import { createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { createSecureContext, createServer as createTlsServer } from "node:tls";
import type { Server as TlsServer } from "node:tls";
import type { Clock } from "../clock.ts";
import type { Log } from "../log.ts";
import { fixedServerName } from "../tls/certificate.ts";
import { isLoopback } from "../tls/dialer.ts";
import { OpenConnections } from "../tls/open-connections.ts";
import { handshakeRecord } from "../tls/opening.ts";
import { HandshakeQueue } from "./handshake-queue.ts";
import { listenOn } from "./listen-on.ts";
import { inUrl } from "./own-address.ts";
import type { KeyPair } from "./own-certificate.ts";

export interface SharedPortOptions {
  /** It does not listen itself. Its listeners and its `maxConnections` must be set by now. */
  readonly http: HttpServer;
  readonly tls: KeyPair;
  /** A connection that sends no request for this long is closed. */
  readonly silentMs: number;
  /** For a gateway, whose routes are open to browsers and load balancers without TLS. */
  readonly isPlainForAll?: boolean;
  /**
   * Clients with a pin are disconnected, because a different key would make them conclude that this is another cluster.
   */
  readonly lacksPinnedKey?: boolean;
  readonly clock: Clock;
  readonly log: Log;
}

/** TCP keepalive probes detect the connections of machines that have vanished. */
const keepAlive = { keepAlive: true, keepAliveInitialDelay: 30_000 };
/** The grace period for responses in progress when the port closes. */
const closeMs = 2_000;

export class SharedPort {
  readonly #options: SharedPortOptions;
  readonly #connections: OpenConnections;
  readonly #tls: TlsServer;
  readonly #handshakes: HandshakeQueue;
  readonly #redirects = createHttpServer(redirect);
  readonly #listeners: Server[] = [];
  /** Each resolves when the last connection of a listener has closed. */
  readonly #closing: Promise<unknown>[] = [];

  constructor(options: SharedPortOptions) {
    const { http, tls, clock } = options;
    this.#options = options;
    this.#connections = new OpenConnections(clock, http.maxConnections, options.silentMs);
    const pinned = createSecureContext(contextOf(tls));
    this.#tls = createTlsServer({
      ...contextOf(tls),
      ALPNProtocols: ["http/1.1"],
      SNICallback: (name, use) => {
        if (name !== fixedServerName) return use(null, undefined);
        use(options.lacksPinnedKey ? new Error("the key is not known yet") : null, pinned);
      },
    });
    this.#tls.on("secureConnection", (socket) => this.#handOn(socket));
    this.#handshakes = new HandshakeQueue(clock, (socket) => this.#tls.emit("connection", socket));
    const spoke = ({ socket }: IncomingMessage) => this.#connections.spoke(socket);
    http.prependListener("request", spoke).prependListener("upgrade", spoke);
    // A first listener for this event would keep Node from answering 100 by itself.
    if (http.listenerCount("checkContinue") > 0) http.prependListener("checkContinue", spoke);
    // An HTTP server starts to enforce its timeouts at this event.
    http.emit("listening");
  }

  /** Listens on `host`, or on all addresses, and always on 127.0.0.1. */
  async listen(host: string | undefined, port: number): Promise<AddressInfo> {
    try {
      const bound = await this.#listen(host, port);
      const hasLoopback = ["::", "0.0.0.0", "127.0.0.1"].includes(bound.address);
      if (!hasLoopback) await this.#listen("127.0.0.1", bound.port);
      return bound;
    } catch (error) {
      for (const listener of this.#listeners.splice(0)) listener.close();
      throw error;
    }
  }

  /** Sets the certificate for clients that do not ask for the cluster's fixed name. */
  present(pair: KeyPair): void {
    this.#tls.setSecureContext(contextOf(pair));
  }

  /** The connections that are open stay so. */
  stopAccepting(): void {
    for (const one of this.#listeners.splice(0)) this.#closing.push(once(one.close(), "close"));
  }

  async close(): Promise<void> {
    this.stopAccepting();
    const closeIdle = () => {
      this.#connections.closeSilent();
      this.#options.http.closeIdleConnections();
    };
    const idle = setInterval(closeIdle, 20);
    const late = setTimeout(() => this.#connections.closeAll(), closeMs);
    await Promise.all(this.#closing);
    clearInterval(idle);
    clearTimeout(late);
  }

  async #listen(host: string | undefined, port: number): Promise<AddressInfo> {
    const listener = createServer({ noDelay: true, ...keepAlive }, (one) => this.#accept(one));
    const bound = await listenOn(listener, host, port, {
      backlog: this.#options.http.maxConnections,
    });
    const { log } = this.#options;
    listener.on("error", (error) => log.warn("failed to accept a connection", { error }));
    this.#listeners.push(listener);
    return bound;
  }

  #accept(socket: Socket): void {
    socket.on("error", () => socket.destroy());
    const from = socket.remoteAddress;
    if (from === undefined) return void socket.destroy(); // It was reset already.
    if (!this.#connections.add(socket)) {
      // Anyone can send a health probe and then keep the connection open. Closing idle connections makes room for this
      // client's retry.
      this.#options.http.closeIdleConnections();
      return void socket.destroy();
    }
    socket.once("data", (first: Buffer) => {
      socket.pause().unshift(first);
      if (first[0] === handshakeRecord) return this.#handshakes.add(socket);
      if (this.#options.isPlainForAll || isLoopback(from)) this.#handOn(socket);
      else this.#redirects.emit("connection", socket);
      socket.resume();
    });
  }

  #handOn(socket: Socket): void {
    this.#connections.handedOn(socket);
    this.#options.http.emit("connection", socket);
  }
}

function contextOf({ key, certificate }: KeyPair) {
  return { key, cert: certificate, minVersion: "TLSv1.3" } as const;
}

/** The redirect is temporary, so that browsers do not remember it for whatever uses this port next. */
function redirect({ headers, url = "", socket }: IncomingMessage, response: ServerResponse): void {
  const local = (socket.localAddress ?? "").replace(/^::ffff:/, "");
  const { host = "" } = headers;
  const authority = /^[\w.:[\]-]+$/.test(host) ? host : `${inUrl(local)}:${socket.localPort}`;
  const location = `https://${authority}${/^\/[!-~]*$/.test(url) ? url : "/"}`;
  response.writeHead(307, { location, connection: "close", "content-type": "text/plain" });
  response.end(`Plain HTTP is served on loopback only. Use https://${authority}\n`);
}

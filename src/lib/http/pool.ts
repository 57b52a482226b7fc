// Skein's HTTP client for Node. It writes each request directly to a socket that a dialer has returned (D5).
//
// No client with a public API keeps that promise inside an application, even if it is given the dialer's sockets:
//
// - nock and msw replace `http.request` and `ClientRequest`, and then get the token without any dial.
// - node:http and undici publish each request with its headers on a diagnostics channel, which cannot be turned off.
//   OpenTelemetry copies the token from undici's into a span, if the application records that header.
//
// undici also cannot send `Expect: 100-continue`, on which uploads to peers rely. Its Client, bundled alone, adds 16 MiB
// and 30 ms of CPU to a process that sends one request, and the entire package adds 22 MiB and 80 ms (undici 8.14).
//
// The pool's own rules:
//
// - A request takes effect at most once. It is resent only if a standby behind a router asks for that (D21), and any
//   other retry is up to its caller.
// - A router may tie a connection to one instance, so a connection that stays unavailable is replaced.
// - A router may drop an idle connection without notifying either side. So none is used after `idleMs`, or after
//   another connection to the same origin was lost.
// - A handshake costs a master far more than a request, so the retries that an overload causes could prolong it (I15).
//   All requests that follow a timeout wait for one new connection, and the old ones stay open until it has responded.
// - Only a request that is awaited keeps the process alive, so a pool need not be closed. Node cannot exit during a TCP
//   connect, so a connect that its host does not accept is kept only while a request is awaited.

import { setMaxListeners } from "node:events";
import type { Socket } from "node:net";
import pLimit, { type LimitFunction } from "p-limit";
import type { Dialer } from "../tls/dialer.ts";
import { DialRefused, unpinnedSockets } from "../tls/opening.ts";
import { Connection } from "./connection.ts";
import { Exchange, type HttpResponse } from "./exchange.ts";
import {
  databaseHeader,
  isStream,
  proxiedHeader,
  resendHeader,
  type HttpRequest,
} from "./request.ts";

type Dials = Pick<Dialer, "dial" | "database">;
type Addressed = Pick<HttpRequest, "origin" | "headers" | "signal" | "silenceMs">;

interface PoolOptions {
  readonly idleMs: number;
  /** The limit on connections per origin, beyond which requests queue. Unlimited by default. */
  readonly connectionsMax?: number | undefined;
}

interface Origin {
  readonly url: URL;
  readonly permits: LimitFunction;
  dials: LimitFunction;
  /** The error of the last dial that timed out, until one succeeds. */
  lastTimeout?: unknown;
  /** Held by the `fresh` request whose new connection has yet to respond. */
  readonly replacing: LimitFunction;
  /** When a `fresh` request last got a response. */
  replacedAt: number;
  /** The newest connection is last and is reused first, so that surplus connections age out and are closed. */
  readonly idle: Connection[];
  /** The requests whose callers are waiting for a response. */
  awaited: number;
  isRetired: boolean;
}

/** The checksums of a blob's chunk are in a header. This is enough for a blob of 32 TiB. */
const headBytesMax = 256 * 1024;
/**
 * With a router that chooses between two instances at random, one request in 2,000 misses the leader on all these
 * resends.
 */
const resendsMax = 10;
/** The connections to one origin that may be opening at once. After a timeout, it is one. */
const dialsMax = 8;
/**
 * For this long after a new connection has responded, timeouts are attributed to the old connections, and not to the
 * master.
 */
const replacedMs = 1_000;
/** A host that is up accepts a connection within this time. */
const acceptMs = 1_000;
const recheckMs = 100;
/** The longest delay of a timer. */
const foreverMs = 2 ** 31 - 1;
/** The second is the timeout of address resolution on a local network. */
const dialTimeoutCodes = ["ETIMEDOUT", "EHOSTUNREACH"];
/**
 * A connection is replaced after this many "unavailable" responses in a row. One is tolerated, because a router that
 * chooses an instance per request needs no new connection.
 */
const unavailableMax = 2;
/**
 * Requests without a token, and the statuses that show that no proxy port is behind the address. The first changes and
 * logs nothing in any version. The second is for a proxy that demands a token, or passes only some methods or routes.
 */
const probes = [
  { method: "POST", path: "/v1/logout", statuses: [204] },
  { method: "GET", path: "/v1/version", statuses: [401, 403] },
];
const probeMs = 30_000;

export class HttpPool {
  readonly #dialer: Dials;
  readonly #options: PoolOptions;
  readonly #closing = new AbortController();
  readonly #origins = new Map<string, Origin>();
  #open = new Set<Exchange>();

  constructor(dialer: Dials, options: PoolOptions) {
    // Each connection listens while it opens.
    setMaxListeners(0, this.#closing.signal);
    this.#dialer = dialer;
    this.#options = options;
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  get isBusy(): boolean {
    return this.#open.size > 0;
  }

  request(request: HttpRequest): Promise<HttpResponse> {
    return withinDatabase(this.#dialer, request, (one) => this.#send(one));
  }

  async #send(request: HttpRequest): Promise<HttpResponse> {
    const origin = this.#originOf(request.origin);
    const exchange = new Exchange(request, origin.url.host);
    if (this.isClosed) exchange.fail(this.#closing.signal.reason);
    this.#open.add(exchange);
    if (request.fresh) void origin.replacing(() => this.#replace(origin, request, exchange));
    else void origin.permits(() => this.#run(origin, request, exchange));
    // It may be waiting for a dial or behind an abandoned request, and neither keeps the process alive.
    const keepAlive = setTimeout(() => {}, foreverMs);
    origin.awaited++;
    try {
      return await exchange.response;
    } finally {
      origin.awaited--;
      clearTimeout(keepAlive);
    }
  }

  /** Runs a `fresh` request, and resolves when the next may open a connection. */
  #replace(origin: Origin, request: HttpRequest, exchange: Exchange): Promise<void> {
    return new Promise((admitNext) => {
      if (performance.now() - origin.replacedAt < replacedMs) admitNext();
      const onResponse = () => {
        origin.replacedAt = performance.now();
        dropIdle(origin, ({ isReplacement }) => !isReplacement);
        admitNext();
      };
      // The caller gets the error.
      exchange.response.then(onResponse, () => {});
      const onConnection = ({ idleSince, socket }: Connection) => {
        // A reused connection may be dead too, and a router may choose another master for the next one.
        if (idleSince !== 0 || unpinnedSockets.has(socket)) admitNext();
      };
      void this.#run(origin, request, exchange, onConnection).then(admitNext);
    });
  }

  /** Sends further requests on new connections. Those in flight continue, because they may merely be slow. */
  renew(): void {
    for (const origin of this.#origins.values()) {
      origin.isRetired = true;
      dropIdle(origin);
    }
    this.#origins.clear();
  }

  /** Fails all pending and future requests. */
  destroy(): void {
    this.#closing.abort(new Error("the connections were closed"));
    for (const exchange of this.#open) exchange.fail(this.#closing.signal.reason);
    this.renew();
  }

  #originOf(name: string): Origin {
    const known = this.#origins.get(name);
    if (known) return known;
    const origin = {
      url: new URL(name),
      permits: pLimit(this.#options.connectionsMax ?? Infinity),
      dials: pLimit(dialsMax),
      replacing: pLimit(1),
      replacedAt: -Infinity,
      idle: [],
      awaited: 0,
      isRetired: false,
    };
    this.#origins.set(name, origin);
    return origin;
  }

  /** Never rejects. */
  async #run(
    origin: Origin,
    request: HttpRequest,
    exchange: Exchange,
    onConnection?: (connection: Connection) => void,
  ): Promise<void> {
    try {
      if (exchange.isOver) return;
      // A dial outlives an aborted request, so that a retry on a slow network finds the connection open.
      const open = () => this.#connect(origin);
      const reuse = () => this.#takeIdle(origin, request);
      let connection = reuse() ?? (await dialInTurn(origin, exchange, reuse, open));
      if (!connection) return;
      onConnection?.(connection);
      connection.socket.ref();
      if (mayExposeOwnToken(request, connection.socket))
        connection = await ruleOutProxy(request, connection, open);
      connection.isReplacement = request.fresh === true;
      await exchange.run(connection);
      if (exchange.isLost) dropIdle(origin);
      this.#keep(origin, connection);
    } catch (error) {
      exchange.fail(error);
    } finally {
      this.#open.delete(exchange);
      if (!this.isBusy) this.#open = new Set();
    }
  }

  #connect(origin: Origin): Promise<Connection> {
    return connect(this.#dialer, origin.url, this.#closing.signal, true, (socket) => {
      const check = () => {
        if (!socket.connecting) return;
        if (origin.awaited > 0) setTimeout(check, recheckMs).unref();
        else socket.destroy(new Error("the connection is no longer needed"));
      };
      setTimeout(check, acceptMs).unref();
    });
  }

  /** The wall clock also advances while a serverless function is frozen, when no timer fires. */
  #takeIdle({ idle }: Origin, { fresh }: HttpRequest): Connection | undefined {
    for (;;) {
      const at = idle.findLastIndex(({ isReplacement }) => isReplacement || !fresh);
      const [one] = at < 0 ? [] : idle.splice(at, 1);
      if (!one) return undefined;
      if (one.isUsable && Math.abs(Date.now() - one.idleSince) < this.#options.idleMs) return one;
      one.destroy();
    }
  }

  #keep({ idle, isRetired }: Origin, connection: Connection): void {
    const isStuck = connection.unavailable >= unavailableMax;
    if (isRetired || isStuck || !connection.isUsable) return connection.destroy();
    connection.idleSince = Date.now();
    connection.socket.setTimeout(this.#options.idleMs).unref();
    idle.push(connection);
  }
}

/** Returns nothing if the request has ended while it waited. */
function dialInTurn(
  origin: Origin,
  exchange: Exchange,
  reuse: () => Connection | undefined,
  open: () => Promise<Connection>,
): Promise<Connection | undefined> {
  const timeoutBefore = origin.lastTimeout;
  const setTimedOut = (error: unknown) => {
    if (!error !== !origin.lastTimeout) origin.dials = pLimit(error ? 1 : dialsMax);
    origin.lastTimeout = error;
  };
  return origin.dials(async () => {
    if (exchange.isOver) return undefined;
    const idle = reuse();
    if (idle) return idle;
    // Otherwise the last request to a lost machine would wait for the timeouts of all the others.
    if (origin.lastTimeout && origin.lastTimeout !== timeoutBefore) throw origin.lastTimeout;
    try {
      const connection = await open();
      setTimedOut(undefined);
      return connection;
    } catch (error) {
      if (dialTimeoutCodes.includes(Object(error).code)) setTimedOut(error);
      throw error;
    }
  });
}

async function connect(dialer: Dials, ...dial: Parameters<Dials["dial"]>): Promise<Connection> {
  return new Connection(await dialer.dial(...dial), headBytesMax);
}

function dropIdle({ idle }: Origin, isDropped?: (one: Connection) => boolean): void {
  for (const connection of idle.splice(0)) {
    if (!isDropped || isDropped(connection)) connection.destroy();
    else idle.push(connection);
  }
}

/** Sends a request on a connection of its own, which closes after the response unless it is upgraded. */
export function requestOnce(dialer: Dials, request: HttpRequest): Promise<HttpResponse> {
  return withinDatabase(dialer, request, (one) => sendAlone(dialer, one));
}

async function sendAlone(dialer: Dials, request: HttpRequest): Promise<HttpResponse> {
  const url = new URL(request.origin);
  const headers = { connection: "close", ...request.headers };
  const open = () => connect(dialer, url, request.signal);
  let connection = await open();
  if (mayExposeOwnToken(request, connection.socket))
    connection = await ruleOutProxy(request, connection, open);
  const exchange = new Exchange({ ...request, headers }, url.host);
  void Promise.all([exchange.response, exchange.run(connection)]).then(
    ([{ socket }]) => socket ?? connection.destroy(),
    () => connection.destroy(),
  );
  return exchange.response;
}

/** Opens a socket for a caller that writes the request itself. It keeps no process alive. */
export async function dialFor(
  dialer: Dials,
  request: Addressed,
  onSocket: (socket: Socket) => void,
): Promise<Socket> {
  const url = new URL(request.origin);
  const dial = async () => (await dialer.dial(url, request.signal, true, onSocket)).unref();
  const socket = await dial();
  if (!mayExposeOwnToken(request, socket)) return socket;
  const reopen = async () => new Connection(await dial(), headBytesMax);
  const probed = await ruleOutProxy(request, new Connection(socket, headBytesMax), reopen);
  return probed.detach().setTimeout(0);
}

type Send = (request: HttpRequest) => Promise<HttpResponse>;

/** The caller sees a master of another database as an address at which nothing listens. */
function withinDatabase({ database }: Dials, request: HttpRequest, send: Send) {
  if (database?.id === undefined) return withResends(request, send);
  const headers = { ...request.headers, [databaseHeader]: database.id };
  return withResends({ ...request, headers }, send).then(async (response) => {
    if (response.statusCode !== 421 || !response.headers[databaseHeader]) return response;
    database.onMismatch?.();
    await response.body.excerpt(2_000);
    throw new Error("the master at this address uses another database");
  });
}

async function withResends(request: HttpRequest, send: Send): Promise<HttpResponse> {
  const { body, signal, onSend } = request;
  for (let resends = 0; ; resends++) {
    const response = await send(request);
    if (response.statusCode !== 503 || !response.headers[resendHeader]) return response;
    // A stream cannot be read twice, and a service may relay a standby's refusal after its own work is done.
    if (isStream(body) || onSend || resends === resendsMax) return response;
    await response.body.text();
    const { delayResend } = await import("./resend-delay.ts");
    await delayResend(resends, signal);
  }
}

/** Every token but the cluster's own has this prefix (D3). */
function mayExposeOwnToken({ headers }: Addressed, socket: Socket): boolean {
  return unpinnedSockets.has(socket) && /^Bearer (?!skn_)/.test(String(headers?.["authorization"]));
}

/**
 * A master with --cert looks like a proxy to the client, and accepts the cluster's own token. A port behind a proxy
 * refuses that token, but only after the proxy has read it. So a request without the token first determines which of
 * the two this is (D5).
 */
async function ruleOutProxy(
  { origin, signal, silenceMs = probeMs }: Addressed,
  first: Connection,
  reopen: () => Promise<Connection>,
): Promise<Connection> {
  let connection = first;
  let status = 0;
  try {
    for (const { statuses, ...probe } of probes) {
      status = await sendProbe({ ...probe, origin, signal, silenceMs }, connection);
      if (!connection.isUsable) {
        connection.destroy();
        connection = await reopen();
      }
      if (!statuses.includes(status)) continue;
      unpinnedSockets.delete(connection.socket);
      return connection;
    }
    throw new Error(`status ${status} did not come from a master`);
  } catch (error) {
    connection.destroy();
    throw error;
  }
}

/** Returns the status. @throws DialRefused with the code that the proxy port would have for the token */
async function sendProbe(probe: HttpRequest, connection: Connection): Promise<number> {
  const exchange = new Exchange(probe, new URL(probe.origin).host);
  void exchange.run(connection);
  const { statusCode, headers, body } = await exchange.response;
  await body.excerpt(2_000);
  if (!headers[proxiedHeader]) return statusCode;
  throw new DialRefused(
    "forbidden",
    `${probe.origin} is a proxy, which must not see the cluster's own token. The token was not sent.`,
    "Use --database instead of this address, or a token from `skein token create NAME --via URL`.",
  );
}

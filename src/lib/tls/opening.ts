// Waits for a socket to open, and defines the error for one that must not be used.

import { connect, type Socket } from "node:net";

export interface Endpoint {
  readonly host: string;
  readonly port: number;
  /** Host and port, for messages. */
  readonly name: string;
  readonly signal: AbortSignal | undefined;
  /** Replaces `dialMs`. */
  readonly limitMs?: number | undefined;
  /** The dial does not keep the process alive. */
  readonly isBackground?: boolean;
  /** Called with each socket before it has connected. */
  readonly onSocket?: ((socket: Socket) => void) | undefined;
}

export type Target = Readonly<Pick<URL, "protocol" | "hostname" | "port">>;

/** The first byte of every TLS connection. No HTTP request begins with it. */
export const handshakeRecord = 0x16;

export function isSecure({ protocol }: Target): boolean {
  return protocol === "https:" || protocol === "wss:";
}

export function endpointOf(target: Target, signal: AbortSignal | undefined): Endpoint {
  const port = Number(target.port || (isSecure(target) ? 443 : 80));
  const host = target.hostname.replace(/^\[|\]$/g, "");
  return { host, port, name: `${host.includes(":") ? `[${host}]` : host}:${port}`, signal };
}

/** The other side answered, but it must not get the token. `code` is one of Skein's error codes. */
export class DialRefused extends Error {
  readonly code: "other_cluster" | "usage" | "forbidden";
  readonly hint: string;

  constructor(code: DialRefused["code"], message: string, hint: string) {
    super(message);
    this.code = code;
    this.hint = hint;
  }
}

/** The sockets whose peer only a certificate authority vouches for. It may be a proxy, and not the owner of a pinned key. */
export const unpinnedSockets = new WeakSet<Socket>();

/** `wasOpen` distinguishes a slow process, whose kernel still accepts connections, from a firewall that drops them. */
function silenceError(ms: number, wasOpen: boolean): Error {
  const message = `no response within ${ms / 1_000} s${wasOpen ? " on an open connection" : ""}`;
  return Object.assign(new Error(message), { code: "ETIMEDOUT", wasOpen });
}

/**
 * The time for one attempt to connect. A handshake takes several turns of a master's event loop, so a shorter limit
 * would make a starved master spend its CPU on connections that their clients have abandoned (I15).
 */
export const dialMs = 20_000;
/**
 * The timeout for the TCP connect. The kernel accepts connections however slow the process is, so a dial that times out
 * at this stage has cost the master nothing.
 */
const acceptMs = 5_000;
/** Probes keep an idle connection in the tables of firewalls and NAT routers. */
const keepAliveMs = 15_000;

/** Connects on this machine. `local` is "127.0.0.1:PORT" or the path of a Unix socket. */
export function dialLocal(local: string, signal?: AbortSignal): Promise<Socket> {
  const colon = local.lastIndexOf(":");
  const endpoint = { host: local.slice(0, colon), port: Number(local.slice(colon + 1)) };
  const socket = connect(local.startsWith("/") ? { path: local } : endpoint);
  return whenConnected(socket, "connect", { ...endpoint, name: local, signal });
}

/**
 * nock 15 and msw 3 patch `Socket.prototype.connect`, and give every socket an invented address and certificate, which
 * cannot be verified. An application's tests could then not reach a master with a pin. Neither library has a public way
 * to exempt a socket, so this uses the private global with which they exempt their own.
 */
export function unmocked<S extends Socket>(open: () => S): S {
  const exemption: { run?(open: () => S): S } | undefined = Reflect.get(
    globalThis,
    "__MSW_INTERNAL_CONNECTION_CONTEXT",
  );
  return exemption?.run?.(open) ?? open();
}

/** Resolves at the event. Destroys the socket after a timeout, or when the signal aborts before the event. */
export function whenConnected<S extends Socket>(
  socket: S,
  event: "connect" | "secureConnect",
  { signal, limitMs = dialMs, isBackground, onSocket }: Endpoint,
): Promise<S> {
  return new Promise((resolve, reject) => {
    const finalChecks: NodeJS.Immediate[] = [];
    // If this process was paused, the reply may already be in the socket's buffer. It is read before the immediate runs.
    const after = (ms: number, poll: () => void) =>
      setTimeout(() => finalChecks.push(setImmediate(poll)), ms).unref();
    const timers = [
      after(acceptMs, () => socket.connecting && socket.destroy(silenceError(acceptMs, false))),
      after(limitMs, () => socket.destroy(silenceError(limitMs, !socket.connecting))),
    ];
    if (isBackground) socket.unref();
    onSocket?.(socket);
    const abort = () => {
      const error = new Error("the connection is no longer needed");
      socket.destroy(Object.assign(error, { code: "ECONNABORTED" }));
    };
    const settle = () => {
      for (const timer of timers) clearTimeout(timer);
      for (const poll of finalChecks) clearImmediate(poll);
      signal?.removeEventListener("abort", abort);
    };
    // This listener stays, so that an error cannot end the process before the socket's user adds one.
    socket.on("error", (error) => {
      settle();
      reject(error);
    });
    socket.once(event, () => {
      settle();
      resolve(socket.ref().setNoDelay(true).setKeepAlive(true, keepAliveMs));
    });
    if (signal?.aborted) abort();
    else signal?.addEventListener("abort", abort);
  });
}

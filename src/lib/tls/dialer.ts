// Opens every connection that will carry a token, and hands it out only if the token is safe on it (D5).
//
// - A token with a pin goes only to the owner of that key, by TLS, whatever the address's scheme says.
// - The cluster's own token goes to https addresses that have the certificate in its data directory.
// - Without a pin or that certificate, https uses the authorities that Node trusts.
// - Plain HTTP stays on this machine.

import { connect, type Socket } from "node:net";
import {
  DialRefused,
  endpointOf,
  isSecure,
  whenConnected,
  unmocked,
  type Endpoint,
  type Target,
} from "./opening.ts";
import type { TlsDialer, Trusted } from "./pinned.ts";

/** Restricts requests to the masters of one PostgreSQL database, because those of a copy have the same key (M12). */
export interface DatabaseBinding {
  readonly id: string | undefined;
  /** Called when a master has refused the id, which may be outdated. */
  onMismatch?(): void;
}

export class Dialer {
  database?: DatabaseBinding | undefined;
  #trusted: Trusted;
  #tls: Promise<TlsDialer> | undefined;
  #limitMs: number | undefined;

  constructor(trusted: Trusted = {}, database?: DatabaseBinding) {
    this.database = database;
    this.#trusted = trusted;
  }

  /** The trust settings, from which a worker thread can create its own dialer. */
  get trusted(): Trusted {
    return { pin: this.#trusted.pin, certificateFile: this.#trusted.certificateFile };
  }

  /** Returns a copy with a shorter timeout than `dialMs`, for a caller that will not immediately redial the same address. */
  limitedTo(ms: number): Dialer {
    const copy = new Dialer(this.#trusted, this.database);
    copy.#tls = this.#tls;
    copy.#limitMs = ms;
    return copy;
  }

  /** Applies to the connections that open from now on. */
  trust(trusted: Trusted): void {
    this.#trusted = trusted;
    this.#tls = undefined;
  }

  /** @throws DialRefused if the other side must not get the token; otherwise the socket's own error */
  async dial(
    target: Target,
    signal?: AbortSignal,
    isBackground = false,
    onSocket?: Endpoint["onSocket"],
  ): Promise<Socket> {
    const limitMs = this.#limitMs;
    const endpoint = { ...endpointOf(target, signal), limitMs, isBackground, onSocket };
    const trusted = this.#trusted;
    if (!isSecure(target) && trusted.pin === undefined) return dialPlain(endpoint);
    // TLS is loaded on demand, so that a command on a cluster without it starts no slower.
    this.#tls ??= import("./pinned.ts").then((module) => new module.TlsDialer(trusted));
    return (await this.#tls).dial(endpoint);
  }
}

/** Checks the peer after connecting, because only then is it known which address the host name has resolved to. */
async function dialPlain(endpoint: Endpoint): Promise<Socket> {
  const { host, port, name } = endpoint;
  const socket = await whenConnected(
    unmocked(() => connect({ host, port })),
    "connect",
    endpoint,
  );
  const { remoteAddress, localAddress } = socket;
  // A socket that was reset at once has no address. Nothing can be sent on it, and its user sees the error.
  const isHere = !remoteAddress || isLoopback(remoteAddress) || remoteAddress === localAddress;
  if (isHere || process.env["SKEIN_ALLOW_PLAIN_HTTP"] === "1") return socket;
  socket.destroy();
  throw new DialRefused(
    "usage",
    `http://${name} is on another machine, and plain HTTP would expose the token. The token was not sent.`,
    "Start the master with --listen, and use a token from `skein invite` or `skein token create`. " +
      "If the connection is already protected by a tunnel, set SKEIN_ALLOW_PLAIN_HTTP=1.",
  );
}

/** Takes an IP address as a socket reports it. */
export function isLoopback(address: string): boolean {
  return address === "::1" || /^(::ffff:)?127(\.\d+){3}$/.test(address);
}

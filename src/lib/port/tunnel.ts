// A port on 127.0.0.1 whose connections are forwarded to the leader over TLS. It serves clients that can neither check a pin
// nor find the leader, such as `curl` or `fetch` in a replica.
//
// - The tunnel only forwards bytes. It has no token, so it grants no access to other users of this machine.
// - When another master leads, all connections are cut. Clients open new ones by themselves.
// - A new connection waits for a master that answers, so a short failover fails no client.

import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Dialer } from "../tls/dialer.ts";
import { endpointOf, handshakeRecord, whenConnected } from "../tls/opening.ts";
import { PortRefused } from "./port-refused.ts";
import { splice } from "./splice.ts";

export interface Tunnel extends Disposable {
  readonly origin: string;
}

export interface TunnelOptions {
  /** With 0, the system chooses a free port. */
  readonly port: number;
  readonly dialer: Dialer;
  /** It is read for each connection. `left` aborts when `address` changes. */
  readonly leader: { readonly address: string; readonly left: AbortSignal };
  readonly connectionsMax: number;
}

export const waitMs = 10_000;
export const redialMs = 250;

export function openTunnel(options: TunnelOptions): Promise<Tunnel> {
  return listenAsTunnel(
    createServer({ noDelay: true }, (near) => void relay(near, options)),
    options,
  );
}

export async function listenAsTunnel(server: Server, options: TunnelOptions): Promise<Tunnel> {
  const sockets = new Set<Socket>();
  server.on("connection", (near) => {
    sockets.add(near);
    near.once("close", () => sockets.delete(near));
    // A client may reset a connection at any time, which closes the socket.
    near.on("error", () => {});
  });
  server.maxConnections = options.connectionsMax;
  await once(server.listen(options.port, "127.0.0.1"), "listening").catch((cause: unknown) => {
    const message = `Port ${options.port} on 127.0.0.1 is in use, or this user is not permitted to bind it.`;
    const hint = "Specify another port, or omit --port to pick a free one.";
    throw new PortRefused("usage", message, { cause, hint });
  });
  // The cast is safe: the server listens on a port.
  const { port } = server.address() as AddressInfo;
  return {
    origin: `http://127.0.0.1:${port}`,
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

async function relay(near: Socket, { dialer, leader }: TunnelOptions): Promise<void> {
  // TLS is forwarded unchanged, because a client sends a token with a pin only over its own TLS connection.
  const by = (await beginsWithTls(near)) ? { dial: dialBare } : dialer;
  for (const endAt = performance.now() + waitMs; !near.destroyed && performance.now() < endAt;) {
    const { address, left } = leader;
    // The tunnel's owner notices a master that cannot be dialed, and finds another one.
    const far = await by.dial(new URL(address), left).catch(() => undefined);
    if (far && !left.aborted && !near.destroyed) return join(near, far, left);
    far?.destroy();
    await sleep(redialMs);
  }
  near.destroy();
}

function beginsWithTls(socket: Socket): Promise<boolean> {
  return new Promise((resolve) => {
    socket.setTimeout(waitMs, () => socket.destroy());
    socket.once("close", () => resolve(false));
    socket.once("data", (first: Buffer) => {
      socket.setTimeout(0).pause().unshift(first);
      resolve(first[0] === handshakeRecord);
    });
  });
}

/** The client checks the master's key itself. */
function dialBare(url: URL, signal: AbortSignal): Promise<Socket> {
  const endpoint = endpointOf(url, signal);
  return whenConnected(connect({ host: endpoint.host, port: endpoint.port }), "connect", endpoint);
}

function join(near: Socket, far: Socket, left: AbortSignal): void {
  const cut = () => [near, far].forEach((socket) => socket.destroy());
  left.addEventListener("abort", cut);
  near.once("close", () => left.removeEventListener("abort", cut));
  splice(near, far);
}

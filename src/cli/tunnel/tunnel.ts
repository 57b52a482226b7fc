// A port on 127.0.0.1 whose connections go on to the leader by TLS, so that a browser sees no certificate.
//
// - The tunnel only carries bytes. It has no token, so it opens nothing to other users of this machine (D10).
// - When another master leads, all connections are cut. The page's client opens new ones by itself.
// - A new connection waits for a master that answers, so a reload during a failover shows no error page.

import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { pipeline } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import type { Dialer } from "../../lib/tls/dialer.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { LeaderWatch } from "./leader-watch.ts";

export interface Tunnel extends Disposable {
  readonly origin: string;
}

export interface TunnelOptions {
  /** With 0, the system chooses a free port. */
  readonly port: number;
  readonly dialer: Dialer;
  readonly leader: LeaderWatch;
}

/** A browser opens six connections to one origin. */
const connectionsMax = 256;
const waitMs = 10_000;
const redialMs = 250;

export async function openTunnel(options: TunnelOptions): Promise<Tunnel> {
  const sockets = new Set<Socket>();
  const server = createServer({ noDelay: true }, (near) => {
    sockets.add(near);
    near.once("close", () => sockets.delete(near));
    // A browser may reset a connection at any time, which closes the socket.
    near.on("error", () => {});
    void carry(near, options);
  });
  server.maxConnections = connectionsMax;
  await once(server.listen(options.port, "127.0.0.1"), "listening").catch((cause: unknown) => {
    const message = `Port ${options.port} of 127.0.0.1 is in use, or this user may not open it.`;
    const hint = "Name another port, or leave out --port to get a free one.";
    throw new SkeinError("usage", message, { cause, hint });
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

async function carry(near: Socket, { dialer, leader }: TunnelOptions): Promise<void> {
  for (const endAt = performance.now() + waitMs; !near.destroyed && performance.now() < endAt;) {
    const { address, left } = leader;
    // The watch reports a master that cannot be dialed, and finds another one.
    const far = await dialer.dial(new URL(address), left).catch(() => undefined);
    if (far && !left.aborted && !near.destroyed) return join(near, far, left);
    far?.destroy();
    await sleep(redialMs);
  }
  near.destroy();
}

function join(near: Socket, far: Socket, left: AbortSignal): void {
  const cut = () => near.destroy();
  left.addEventListener("abort", cut);
  near.once("close", () => {
    left.removeEventListener("abort", cut);
    far.destroy();
  });
  near.pipe(far);
  pipeline(far, near, cut);
}

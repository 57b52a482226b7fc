// Gives the gateway's HTTP server its port.

import { once } from "node:events";
import type { Server } from "node:http";
import { Server as NetServer, type AddressInfo } from "node:net";
import { asError } from "../lib/as-error.ts";
import type { Log } from "../lib/log.ts";
import { SkeinError } from "../protocol/errors.ts";
import { gatewayPort } from "../protocol/services/calls.ts";
import type { Beat } from "../protocol/services/gateway-views.ts";

export interface ListenOptions {
  /** 0 takes any free port. If this is omitted, the gateway takes 7480 or the next free one. */
  readonly port?: number | undefined;
}

export interface Listening {
  /** What the leader is told. */
  readonly address: Pick<Beat, "port" | "listens" | "pin" | "advertise">;
  /** The host names, in lower case, for which routes without a host count. */
  readonly names: readonly string[];
  /** Accepts no more connections. Those that are open stay so. */
  close(): void;
}

const portsTriedMax = 100;
/** A burst of new connections waits in the kernel. Beyond this number, a client would try again after 1 s. */
const backlog = 4_096;

export async function listen(server: Server, options: ListenOptions, log: Log): Promise<Listening> {
  const port = await bind(server, options.port);
  server.on("error", (error) => log.warn("a connection could not be accepted", { error }));
  // Anybody can open a connection and then stay. Closing the idle ones lets this client's retry in.
  server.on("drop", () => server.closeIdleConnections());
  // The HTTP server's own `close` would also close idle connections, on which a request may be on its way.
  const close = () => void NetServer.prototype.close.call(server);
  return { address: { port, listens: "loopback" }, names: [], close };
}

async function bind(server: Server, wanted: number | undefined): Promise<number> {
  const last = wanted ?? gatewayPort + portsTriedMax;
  for (let port = wanted ?? gatewayPort; ; port++) {
    try {
      await once(server.listen({ host: "127.0.0.1", port, backlog }), "listening");
      return (server.address() as AddressInfo).port; // Only a pipe has a string here.
    } catch (cause) {
      const isTaken = cause instanceof Error && "code" in cause && cause.code === "EADDRINUSE";
      if (isTaken && port < last) continue;
      const why = isTaken ? "it is in use" : asError(cause).message;
      throw new SkeinError("conflict", `The gateway cannot listen on port ${port}: ${why}.`, {
        hint: "Stop what uses it, or choose another with --port (0: any free one).",
        cause,
      });
    }
  }
}

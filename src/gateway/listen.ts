// Opens the port of the gateway's HTTP server: on loopback, or with --listen for other machines, with plain HTTP and
// TLS.
//
// The gateway generates a key at each start, and programs get its pin from the leader. They request a fixed server
// name, so they get that key even with --cert, whatever names the operator's certificate has.

import type { Server } from "node:http";
import { Server as NetServer } from "node:net";
import { hostname } from "node:os";
import type { Log } from "../lib/log.ts";
import { planListening, type ListenPlan } from "../lib/port/listen-options.ts";
import type { ListenOptions as PortOptions } from "../lib/port/listen-options.ts";
import { listenOn } from "../lib/port/listen-on.ts";
import { listenOnFree, openShared } from "../lib/port/listeners.ts";
import { certificateFor, newKey, pinOf } from "../lib/tls/certificate.ts";
import { SkeinError, withSkeinCode } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import { gatewayPort } from "../protocol/services/calls.ts";
import type { Heartbeat } from "../protocol/services/gateway-views.ts";

export interface ListenOptions extends Omit<PortOptions, "host" | "nextPort"> {
  /** 0 takes any free port. If this is omitted, the gateway takes 7480 or the next free one. */
  readonly port?: number | undefined;
}

export interface Listening {
  /** The address that heartbeats report to the leader. */
  readonly address: Pick<Heartbeat, "port" | "listens" | "pin" | "advertise">;
  /** The host names, in lower case, for which routes without a host count. */
  readonly names: readonly string[];
  /** Accepts no more connections. Those that are open stay so. */
  stopAccepting(): void;
  /** Closes the connections that the HTTP server does not know, such as those in a TLS handshake. */
  close(): Promise<void>;
}

/** A burst of new connections waits in the kernel. Beyond this number, a client would try again after 1 s. */
const backlog = 4_096;

export async function listen(server: Server, options: ListenOptions, log: Log): Promise<Listening> {
  const plan = await planGateway(options, log);
  if (plan.hasTls) return listenForAll(server, plan, log).catch(withSkeinCode);
  const loopback = {
    listen: (_: unknown, port: number) => listenOn(server, "127.0.0.1", port, { backlog }),
  };
  const { port } = await listenOnFree(loopback, plan).catch(withSkeinCode);
  server.on("error", (error) => log.warn("failed to accept a connection", { error }));
  // Anyone can fill the connection limit with idle connections. Closing those makes room for the dropped client's
  // retry.
  server.on("drop", () => server.closeIdleConnections());
  // The HTTP server's own `close` would also close idle connections, on which a request may be on its way.
  const stopAccepting = () => void NetServer.prototype.close.call(server);
  const address = { port, listens: "loopback" } as const;
  return { address, names: [], stopAccepting, close: async () => {} };
}

/** Checks the options. @throws SkeinError `usage` */
export async function planGateway(options: ListenOptions, log: Log): Promise<ListenPlan> {
  const { port = gatewayPort, advertise } = options;
  if (advertise !== undefined && options.listen === undefined) {
    const message = "Other machines cannot reach a gateway without --listen.";
    throw new SkeinError("usage", message, { hint: "Add --listen, or remove --advertise." });
  }
  const nextPort = options.port === undefined;
  return planListening({ ...options, port, nextPort }, log).catch(withSkeinCode);
}

async function listenForAll(http: Server, plan: ListenPlan, log: Log): Promise<Listening> {
  const key = newKey();
  // Unless an address is named, the leader uses the one that the heartbeats come from, and so follows a move.
  const options = { http, plan, log, onMoved() {}, silentMs: limits.callHeadMs };
  const pair = { key, certificate: certificateFor(key) };
  const shared = await openShared({ ...options, isPlainForAll: true }, pair);
  const url = new URL(shared.address);
  const isBound = plan.host !== undefined && !["0.0.0.0", "::"].includes(plan.host);
  const advertise = plan.advertise || isBound ? `${url.hostname}:${url.port || 443}` : undefined;
  return {
    ...shared,
    address: { port: shared.port, listens: "pinned", pin: pinOf(key), advertise },
    names: [url.hostname, hostname().toLowerCase()],
  };
}

// Makes a server listen, and explains why it cannot.

import type { AddressInfo, Server } from "node:net";
import { acceptInBursts, closedPortsReleased } from "./accept-bursts.ts";
import { PortRefused } from "./port-refused.ts";

interface ListenOptions {
  readonly backlog?: number;
  /** The flag that chooses another port. */
  readonly option?: string;
}

const nodeBacklog = 511;

/** Without a host, the server listens on all addresses of IPv4 and IPv6. */
export async function listenOn(
  server: Server,
  host: string | undefined,
  port: number,
  { backlog = nodeBacklog, option = "--port (0 picks a free port)" }: ListenOptions = {},
): Promise<AddressInfo> {
  await closedPortsReleased();
  return new Promise((resolve, reject) => {
    const listens = () => {
      acceptInBursts(server, backlog);
      resolve(server.address() as AddressInfo); // Only a pipe has a string here.
    };
    server.once("error", (error) => {
      server.off("listening", listens);
      reject(cannotListen(error, host, port, option));
    });
    server.listen({ host: host?.replace(/^\[|\]$/g, ""), port, backlog }, listens);
  });
}

export function isPortTaken(error: unknown): boolean {
  const cause = error instanceof Error ? error.cause : undefined;
  return cause instanceof Error && "code" in cause && cause.code === "EADDRINUSE";
}

function cannotListen(
  cause: NodeJS.ErrnoException,
  host = "this machine",
  port: number,
  option: string,
) {
  // This is not a usage error: at boot the address may not be assigned yet, and a service manager should try again.
  if (cause.code === "EADDRNOTAVAIL" || cause.syscall === "getaddrinfo") {
    return new PortRefused("conflict", `${host} is not one of this machine's addresses.`, {
      hint: `If other machines reach this one at that address, such as through NAT, use \`--listen --advertise ${host}\`.`,
      cause,
    });
  }
  const isTaken = cause.code === "EADDRINUSE";
  const message = isTaken
    ? `Port ${port} on ${host} is in use.`
    : `Cannot listen: ${cause.message}`;
  const hint = `Stop the process that is using it, or choose another port with ${option}.`;
  return new PortRefused("conflict", message, { hint, cause });
}

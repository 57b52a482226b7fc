// Where the members of a round listen, and how they find each other (R3).

import { once } from "node:events";
import { createServer, type Server } from "node:net";
import type { Round } from "../../../protocol/messages.ts";
import { loopback } from "./gang.ts";

export function isOnOneMachine({ hosts }: Round): boolean {
  return hosts.every((host) => host === hosts[0]);
}

/** Opens a rank's port. Other machines can reach it only if the gang has members there. */
export async function listenAs(round: Round, rank: number): Promise<Server> {
  const server = createServer({ noDelay: true });
  const where = isOnOneMachine(round) ? { host: loopback } : {};
  await once(server.listen({ ...where, port: round.port + rank, exclusive: true }), "listening");
  return server;
}

/** Checks that a command will be able to listen on its port. Most commands listen on all addresses. */
export async function checkPort(round: Round, rank: number): Promise<void> {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen({ port: round.port + rank, exclusive: true }), "listening");
  await new Promise((resolve) => server.close(resolve));
}

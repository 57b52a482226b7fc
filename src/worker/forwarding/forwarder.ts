// Forwards connections from gateways to this worker's replicas. It runs in the data thread, which owns the port.
//
// - A caller names a replica, never an address. Only what the main thread has listed can be reached (D13).
// - The 101 response is sent only after the connection to the replica is open. After any other response, no byte has
//   reached a replica, so the gateway may send its call elsewhere (G5).
// - Nothing here asks a master or looks at a clock, so calls continue while all masters are dead (P10).

import { STATUS_CODES, type IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { asError } from "../../lib/as-error.ts";
import { readOnAfterFailedWrites } from "../../lib/http/connection.ts";
import { splice } from "../../lib/port/splice.ts";
import { dialLocal } from "../../lib/tls/opening.ts";
import type { Grant } from "../../payloads/transfer/grants.ts";
import { SkeinError, toProblem } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { forwardPath, forwardProtocol } from "../../protocol/services/calls.ts";

const switched = `HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: ${forwardProtocol}\r\n\r\n`;

export class Forwarder {
  readonly #connectionsMax: number;
  /** `ReplicaEndpoint.local`, by `replicaId`. */
  readonly #endpoints = new Map<string, string>();
  readonly #sockets = new Set<Socket>();

  constructor(connectionsMax: number = limits.forwardedConnectionsMax) {
    this.#connectionsMax = connectionsMax;
  }

  /** Without an endpoint, the replica has ended. Its connections end with its process. */
  set(id: string, local: string | undefined): void {
    if (local === undefined) this.#endpoints.delete(id);
    else this.#endpoints.set(id, local);
  }

  /** Takes over the socket of a request with `Upgrade`. */
  accept(request: IncomingMessage, grant: Grant | undefined): void {
    const { socket } = request;
    // A gateway may reset its connection at any time, which closes the socket.
    socket.on("error", () => {});
    this.#connect(request, grant).then(
      (replica) => {
        socket.write(switched);
        readOnAfterFailedWrites(replica);
        splice(socket, replica);
      },
      (error: SkeinError) => refuse(socket, error),
    );
  }

  closeAll(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  async #connect({ url = "", socket }: IncomingMessage, grant: Grant | undefined): Promise<Socket> {
    if (!grant) throw new SkeinError("unauthorized", "The request has no valid grant.", { hint });
    if (grant.what !== "calls") {
      throw new SkeinError("forbidden", "The grant does not allow this.", { hint });
    }
    const id = url.startsWith(forwardPath) ? url.slice(forwardPath.length) : "";
    const local = this.#endpoints.get(id);
    if (local === undefined) {
      throw new SkeinError("not_found", "No such replica is running on this worker.", { hint });
    }
    if (this.#sockets.size >= this.#connectionsMax) {
      throw new SkeinError("service_full", "This worker is forwarding too many connections.", {
        hint,
      });
    }
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
    return dialLocal(local).catch((cause: unknown) => {
      const message = `The replica is not accepting connections: ${asError(cause).message}.`;
      throw new SkeinError("service_down", message, { hint, cause });
    });
  }
}

const hint = "This is a worker's port. Clients call a service through a gateway.";

function refuse(socket: Socket, error: SkeinError): void {
  const problem = toProblem(error);
  const body = JSON.stringify(problem);
  const head = [
    `HTTP/1.1 ${problem.status} ${STATUS_CODES[problem.status]}`,
    "connection: close",
    "content-type: application/problem+json",
    `content-length: ${Buffer.byteLength(body)}`,
  ];
  socket.end(`${head.join("\r\n")}\r\n\r\n${body}`, () => socket.destroy());
}

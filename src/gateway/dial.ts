// Opens a connection to a replica. Only this file knows where replicas are and how they are reached.

import { connect, type Socket } from "node:net";
import { opened } from "../lib/tls/opening.ts";
import type { Listing } from "./balancing/call.ts";

export class ReplicaDialer {
  readonly #network: string;

  /** `network` is this process's `networkId()`. */
  constructor(network: string) {
    this.#network = network;
  }

  /**
   * Resolves with a socket on which the replica speaks HTTP. It must reject if the replica itself was not
   * reached, because only then may every call go to another one. It must also reject when the signal aborts.
   */
  async dial({ entry, worker }: Listing, signal: AbortSignal): Promise<Socket> {
    if (this.#network !== "" && worker?.network === this.#network) {
      return dialLocal(entry.local, signal);
    }
    throw new Error(`worker ${entry.worker} is on another machine`);
  }
}

/** `local` is "127.0.0.1:PORT" or the path of a Unix socket. */
function dialLocal(local: string, signal: AbortSignal): Promise<Socket> {
  const colon = local.lastIndexOf(":");
  const place = { host: local.slice(0, colon), port: Number(local.slice(colon + 1)) };
  const socket = connect(local.startsWith("/") ? { path: local } : place);
  return opened(socket, "connect", { ...place, name: local, signal });
}

// Opens a connection to a replica. Only this file knows where replicas are and how they are reached.

import type { Socket } from "node:net";
import { systemCode } from "../lib/files/no-space.ts";
import { dialLocal } from "../lib/tls/opening.ts";
import type { Listing } from "./balancing/call.ts";
import { dialThroughWorker } from "./through-worker.ts";

/** A module's socket is closed to other users, and missing in a container that shares only the network. */
const hiddenCodes = new Set<unknown>(["EACCES", "ENOENT"]);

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
    if (!worker) throw new Error(`worker ${entry.worker} is not in the routing table`);
    if (this.#network !== "" && worker.network === this.#network) {
      try {
        return await dialLocal(entry.local, signal);
      } catch (error) {
        if (worker.via === "" || !hiddenCodes.has(systemCode(error))) throw error;
      }
    }
    return dialThroughWorker(worker, entry.id, signal);
  }
}

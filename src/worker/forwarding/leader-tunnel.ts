// The address behind the `SKEIN_URL` of a task token: a loopback port that forwards to the current leader.
//
// A master's own address would not work. An attempt outlives leaders, and `curl` and `fetch` neither accept a list of
// addresses nor trust the cluster's certificate. The port opens when the first task token is needed.

import { setMaxListeners } from "node:events";
import type { Dialer } from "../../lib/tls/dialer.ts";
import { limits } from "../../protocol/limits.ts";

export class LeaderTunnel {
  address = "";
  #moving = new AbortController();
  #origin: Promise<string> | undefined;

  /** Aborts when the leader changes. */
  get left(): AbortSignal {
    // Every connection listens to it.
    setMaxListeners(0, this.#moving.signal);
    return this.#moving.signal;
  }

  leadTo(address: string): void {
    if (address === this.address) return;
    this.address = address;
    this.#moving.abort();
    this.#moving = new AbortController();
  }

  /** The tunnel ends with its thread. */
  open(dialer: Dialer): Promise<string> {
    return (this.#origin ??= this.#listen(dialer).catch((error: unknown) => {
      this.#origin = undefined;
      throw error;
    }));
  }

  async #listen(dialer: Dialer): Promise<string> {
    const { openTunnel } = await import("../../lib/port/tunnel.ts");
    const connectionsMax = limits.tunnelConnectionsMax;
    const options = { port: 0, dialer, leader: this, connectionsMax };
    return (await openTunnel(options)).origin;
  }
}

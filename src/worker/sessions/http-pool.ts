// A worker's pooled HTTP connections to masters.
//
// A router may forget an idle connection, and an address may change, without a word to either side. A request
// on such a connection waits for its whole timeout. So the pool keeps no connection that may have gone stale.

import { setMaxListeners } from "node:events";
import { Agent, type Dispatcher } from "undici";
import type { Dialer } from "../../lib/tls/dialer.ts";

interface PoolOptions {
  /** The maximum number of connections to one master. */
  readonly connections: number;
  /** A request that transfers nothing for this long fails. */
  readonly silenceMs: number;
}

/** Masters offer to keep a connection for over a minute, which is longer than some routers do. */
const idleMs = 4_000;

export class HttpPool {
  readonly #options: Agent.Options;
  readonly #ending = new AbortController();
  /** Earlier agents whose requests have not finished. */
  readonly #retired = new Set<Agent>();
  #agent: Agent;

  constructor(dialer: Dialer, { connections, silenceMs }: PoolOptions) {
    setMaxListeners(0, this.#ending.signal);
    this.#options = {
      connections,
      headersTimeout: silenceMs,
      bodyTimeout: silenceMs,
      keepAliveMaxTimeout: idleMs,
      connect: dialer.connector(this.#ending.signal),
    };
    this.#agent = new Agent(this.#options);
  }

  request(options: Dispatcher.RequestOptions): Promise<Dispatcher.ResponseData> {
    return this.#agent.request(options);
  }

  /** Sends further requests on new connections. Those in flight continue, because they may merely be slow. */
  renew(): void {
    if (this.#ending.signal.aborted) return;
    const old = this.#agent;
    this.#agent = new Agent(this.#options);
    this.#retired.add(old);
    old.close(() => this.#retired.delete(old));
  }

  async destroy(): Promise<void> {
    this.#ending.abort();
    await Promise.all([this.#agent, ...this.#retired].map((agent) => agent.destroy()));
  }
}

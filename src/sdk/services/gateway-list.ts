// The gateways that this program can reach, and its connections to them.
//
// - Only the first call waits for a master. Later the list is renewed in the background, and kept if no master
//   answers, so calls continue while all masters are dead (P10).
// - The key goes over plain HTTP only to a gateway on this machine (D5).

import type { Client } from "../../client/index.ts";
import { HttpPool } from "../../lib/http/pool.ts";
import { networkId } from "../../lib/network-id.ts";
import { Dialer, isLoopback } from "../../lib/tls/dialer.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { idleMs } from "../../protocol/headers/own-headers.ts";
import type { GatewaysView } from "../../protocol/services/gateway-views.ts";

export interface Link {
  readonly id: string;
  readonly url: string;
  readonly pool: HttpPool;
  /** The calls of this program that wait for its response. */
  calls: number;
  /** Until this time, the gateway gets calls only if no other gateway is available. */
  avoidedUntil: number;
}

interface Address {
  readonly url: string;
  readonly pin: string | undefined;
}

export class GatewayList {
  /** The value of `Skein-Key`. It is empty until a master has answered. */
  key = "";
  /** The ids of the gateways that listen only on another machine's loopback. */
  outOfReach: readonly string[] = [];
  readonly #client: Client;
  readonly #network = networkId();
  readonly #closing = new AbortController();
  /** Includes the pools of forgotten gateways, until their calls have ended. */
  readonly #pools = new Set<HttpPool>();
  #byAddress = new Map<string, Link>();
  #links: readonly Link[] = [];
  #turn = Math.floor(Math.random() * 2 ** 20);
  #askedAt = -Infinity;
  #asking: Promise<void> | undefined;

  constructor(client: Client) {
    this.#client = client;
  }

  get isEmpty(): boolean {
    return this.#links.length === 0;
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  /** Chooses round-robin among the gateways with the fewest pending calls, so that a hung gateway soon gets no more. */
  choose(tried: ReadonlySet<Link> | undefined): Link | undefined {
    const now = performance.now();
    if (!this.isEmpty && now - this.#askedAt > limits.gatewayListMs) this.renewSoon();
    const links = this.#links;
    const first = this.#turn++;
    const cost = (link: Link) => link.calls + (link.avoidedUntil > now ? 2 ** 30 : 0);
    let best: Link | undefined;
    for (let i = 0; i < links.length; i++) {
      const link = links[(first + i) % links.length];
      if (link && !tried?.has(link) && (!best || cost(link) < cost(best))) best = link;
    }
    return best;
  }

  /** Asks a master for the list. Callers at the same time share one request. */
  renew(retryMs?: number): Promise<void> {
    this.#asking ??= this.#client
      .gateways({ signal: this.#closing.signal, retryMs })
      .then((view) => this.#take(view))
      .finally(() => {
        this.#askedAt = performance.now();
        this.#asking = undefined;
      });
    return this.#asking;
  }

  renewSoon(): void {
    // Without an answer, the old list stays in use.
    if (!this.#asking) this.renew(limits.gatewayBeatMs).catch(() => {});
  }

  /** Calls that are under way fail. */
  async close(): Promise<void> {
    this.#closing.abort();
    for (const pool of this.#pools) pool.destroy();
    await this.#asking?.catch(() => {});
  }

  #take({ key, items }: GatewaysView): void {
    if (this.isClosed) return;
    if (key === "") {
      throw new SkeinError("forbidden", "The public port does not give out the key for calls.", {
        hint: "Connect to a master's main port, or call the service by a route.",
      });
    }
    this.key = key;
    this.outOfReach = items.filter((one) => !this.#addressOf(one)).map(({ id }) => id);
    const next = new Map<string, Link>();
    for (const gateway of items) {
      const address = this.#addressOf(gateway);
      if (!address) continue;
      const name = `${address.url} ${address.pin}`;
      // A gateway that was started again may be listed twice, and only one of the two is silent.
      if (next.has(name) && gateway.silentMs >= limits.gatewaySilentMs) continue;
      const link = next.get(name) ?? this.#byAddress.get(name) ?? this.#open(gateway.id, address);
      link.avoidedUntil = gateway.silentMs < limits.gatewaySilentMs ? 0 : Infinity;
      next.set(name, link);
    }
    // Keep the old list, because a new leader lists no gateways until it has received their heartbeats.
    if (next.size === 0) return;
    this.#byAddress = next;
    this.#links = [...next.values()];
    for (const pool of this.#pools) {
      if (pool.isBusy || this.#links.some((link) => link.pool === pool)) continue;
      pool.destroy();
      this.#pools.delete(pool);
    }
  }

  #addressOf({ network, localUrl, url, pin }: GatewaysView["items"][number]): Address | undefined {
    const isHere = network !== "" && network === this.#network;
    if (isHere && isLoopback(new URL(localUrl).hostname)) return { url: localUrl, pin: undefined };
    return url?.startsWith("https://") ? { url, pin: pin ?? undefined } : undefined;
  }

  /** The number of connections has no limit, because a stream holds one for as long as it lasts. */
  #open(id: string, { url, pin }: Address): Link {
    const pool = new HttpPool(new Dialer({ pin }), { idleMs });
    this.#pools.add(pool);
    return { id, url, pool, calls: 0, avoidedUntil: 0 };
  }
}

// The HTTP transport for Node: undici with one connection pool per master. The global fetch would double the
// latency of a call.

import { setMaxListeners } from "node:events";
import type { Readable } from "node:stream";
import type { Pool } from "undici";
import type { Transport } from "../client/index.ts";
import type { Dialer } from "../lib/tls/dialer.ts";
import { linkedTransport, withStreamsApart } from "../link/linked-transport.ts";
import { Links } from "../link/links.ts";
import { SkeinError } from "../protocol/errors.ts";
import { Exchange } from "./exchange.ts";

export interface NodeTransport {
  readonly transport: Transport;
  /** Closes all connections. Pending requests fail. */
  readonly close: () => Promise<void>;
}

export const keepAliveMs = 30_000;

/** Creates a transport that the caller must close. Requests beyond the connections to a master are queued. */
export async function openNodeTransport(
  dialer: Dialer,
  connectionsMax = 256,
): Promise<NodeTransport> {
  // Loaded lazily, so that modules that only define tasks do not pay for it.
  const undici = await import("undici");
  const all: Pool[] = [];
  const closing = new AbortController();
  // Each connection listens while it opens.
  setMaxListeners(0, closing.signal);
  const sends = (connections: number | null): Transport => {
    const pools = new Map<string, Pool>();
    const poolOf = (origin: string): Pool => {
      const known = pools.get(origin);
      if (known) return known;
      const pool = new undici.Pool(origin, {
        connections,
        pipelining: 1,
        keepAliveTimeout: keepAliveMs,
        connect: dialer.connector(closing.signal),
      });
      pools.set(origin, pool);
      all.push(pool);
      return pool;
    };
    return async ({ method, url, headers, body, stream, signal, silenceMs }) => {
      // The caller does not retry a SkeinError from the transport.
      if (closing.signal.aborted)
        throw new SkeinError("unreachable", "The connection to the cluster was closed.", {
          closed: true,
        });
      const slash = url.indexOf("/", 8);
      const request = {
        method,
        path: url.slice(slash),
        headers,
        // undici takes any async iterable, although its types do not say so.
        body: body ?? (stream as Readable | undefined) ?? null,
        headersTimeout: silenceMs,
        bodyTimeout: silenceMs,
      };
      const exchange = new Exchange(signal);
      poolOf(url.slice(0, slash)).dispatch(request, exchange);
      return exchange.response;
    };
  };
  const links = new Links((target, signal) => dialer.connectionTo(target, signal));
  const http = withStreamsApart(sends(connectionsMax), sends(null));
  return {
    transport: Object.assign(linkedTransport(http, links), { aside: sends(1) }),
    close: async () => {
      links.close();
      closing.abort();
      await Promise.all(all.map((pool) => pool.destroy()));
    },
  };
}

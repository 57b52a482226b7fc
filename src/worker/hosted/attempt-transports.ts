// The connections on which the attempts of a hosted worker reach the leader.
//
// A task token comes with the address of the worker's tunnel, which HTTP requests use. A link connects directly to the
// tunnel's target, so that a step does not wake the worker's thread twice. `worker.jobs` shares that link, which is
// closed when the leader changes.
//
// Behind a router, all requests bypass the tunnel, because a router chooses the service by the Host header.

import { asRefusal } from "../../client/transport.ts";
import type { Transport, TransportRequest } from "../../client/transport.ts";
import { Dialer, type DatabaseBinding } from "../../lib/tls/dialer.ts";
import { linkedTransport, type LinkedTransport } from "../../link/linked-transport.ts";
import { linklessTransport } from "../../link/node-transport.ts";
import { formatToken, parseToken } from "../../protocol/access/token.ts";
import { limits } from "../../protocol/limits.ts";
import type { LeaderAddress } from "./thread-wire.ts";

export class AttemptTransports {
  /** Both maps are keyed by pin. An HTTP transport survives a leader change, because the tunnel does. */
  readonly #http = new Map<string | undefined, Transport>();
  readonly #linked = new Map<string | undefined, LinkedTransport>();
  readonly #database: DatabaseBinding | undefined;
  #leader: LeaderAddress | undefined;

  constructor(database?: DatabaseBinding) {
    this.#database = database;
  }

  /** Pass undefined when the tunnel has closed. */
  leadTo(leader: LeaderAddress | undefined): void {
    if (leader?.url === this.#leader?.url) return;
    this.#leader = leader;
    for (const linked of this.#linked.values()) {
      if (leader) linked.cut();
      linked.close();
    }
    this.#linked.clear();
    // From now on, not even the first request of `worker.jobs` needs HTTP.
    if (leader) this.#transportFor(leader.pin);
  }

  /** The route is chosen per request, because a cluster may gain or lose its public address during an attempt. */
  for(pass: string): Transport {
    const parts = parseToken(pass);
    return (request) => {
      const router = this.#router;
      if (router === undefined)
        return this.#transportFor(parts?.pin)(request).catch(retryOtherCluster);
      const url = request.url.replace(/^http:\/\/[^/]+/, router);
      const headers = parts?.pin === undefined ? request.headers : withoutPin(request.headers);
      return this.#transportFor(undefined)({ ...request, url, headers }).catch(retryOtherCluster);
    };
  }

  get #router(): string | undefined {
    const { url, pin } = this.#leader ?? {};
    return pin === undefined && url?.startsWith("https:") ? url : undefined;
  }

  #transportFor(pin: string | undefined): Transport {
    const known = this.#linked.get(pin);
    if (known) return known;
    const [database, leader] = [this.#database, this.#leader];
    const http =
      this.#http.get(pin) ??
      linklessTransport(new Dialer({ pin }, database), limits.slotConnectionsMax);
    this.#http.set(pin, http);
    if (!leader) return http;
    const dialer = new Dialer({ pin: pin ?? leader.pin }, database);
    const linked = linkedTransport(http, dialer, new URL(leader.url).origin);
    this.#linked.set(pin, linked);
    return linked;
  }
}

/**
 * The worker has verified its leader, so another key means that the leader has moved. A client retries a plain error,
 * whereas the refusal would fail the job.
 */
function retryOtherCluster(cause: unknown): never {
  const isOtherCluster = asRefusal(cause)?.code === "other_cluster";
  throw isOtherCluster ? new Error("the leader has moved", { cause }) : cause;
}

/** A task token needs no more protection than the token of the worker that has signed it. */
function withoutPin(headers: TransportRequest["headers"]): TransportRequest["headers"] {
  const parts = parseToken(headers["authorization"]?.replace("Bearer ", "") ?? "");
  if (!parts) return headers;
  return { ...headers, authorization: `Bearer ${formatToken({ ...parts, pin: undefined })}` };
}

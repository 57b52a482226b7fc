// The connections on which the attempts of a hosted worker reach the leader.
//
// A pass names the worker's tunnel, and HTTP goes there. A link is dialed straight to where the tunnel leads, so that a
// step does not wake the worker's thread twice. It carries the same bytes, and is also cut when another master leads.
//
// Behind a router, all requests bypass the tunnel, because a router chooses the service by the Host header.

import { addAbortSignal } from "node:stream";
import { asRefusal } from "../../client/transport.ts";
import type { Transport, TransportRequest, TransportResponse } from "../../client/transport.ts";
import { Dialer, type DatabaseBinding } from "../../lib/tls/dialer.ts";
import type { Connect } from "../../link/handshake.ts";
import { nodeTransport } from "../../link/node-transport.ts";
import { formatToken, parseToken } from "../../protocol/access/token.ts";
import { limits } from "../../protocol/limits.ts";
import { busyController } from "../payloads/busy-signal.ts";
import type { LeaderAddress } from "./thread-wire.ts";
import { routerStatuses, verdictOn } from "./watched-transport.ts";

export class AttemptTransports {
  readonly #byPin = new Map<string | undefined, Transport>();
  readonly #database: DatabaseBinding | undefined;
  #direct: Transport | undefined;
  #leader: LeaderAddress | undefined;
  #moving = busyController();

  constructor(database?: DatabaseBinding) {
    this.#database = database;
  }

  /** Pass undefined when the tunnel has closed. */
  leadTo(leader: LeaderAddress | undefined): void {
    if (leader?.url === this.#leader?.url) return;
    this.#leader = leader;
    this.#moving.abort();
    this.#moving = busyController();
  }

  /** The way is chosen per request, because a cluster may get or lose its public address during an attempt. */
  for(pass: string): Transport {
    const parts = parseToken(pass);
    const tunneled = this.#tunneled(parts?.pin);
    return (request) => {
      const router = this.#router;
      if (router === undefined) return tunneled(request).catch(retryStranger);
      this.#direct ??= nodeTransport(
        new Dialer({}, this.#database),
        limits.slotConnectionsMax,
      ).transport;
      const url = request.url.replace(/^http:\/\/[^/]+/, router);
      const headers = parts?.pin === undefined ? request.headers : withoutPin(request.headers);
      const sent = this.#direct({ ...request, url, headers }).catch(retryStranger);
      return request.method === "HEAD" ? sent : sent.then(retryRouterError);
    };
  }

  get #router(): string | undefined {
    const { url, pin } = this.#leader ?? {};
    return pin === undefined && url?.startsWith("https:") ? url : undefined;
  }

  #tunneled(pin: string | undefined): Transport {
    const transport =
      this.#byPin.get(pin) ??
      nodeTransport(
        new Dialer({ pin }, this.#database),
        limits.slotConnectionsMax,
        this.#connect(pin),
      ).transport;
    this.#byPin.set(pin, transport);
    return transport;
  }

  #connect(pin: string | undefined): Connect {
    return async (_tunnel, signal) => {
      const leader = this.#leader;
      if (!leader) throw new Error("the worker has no leader");
      const left = this.#moving.signal;
      const dialer = new Dialer({ pin: pin ?? leader.pin });
      const socket = await dialer.dial(new URL(leader.url), signal);
      // The link learns of the cut from the close that follows.
      socket.on("error", () => {});
      return addAbortSignal(left, socket);
    };
  }
}

/**
 * The worker has verified its leader, so another key means that the leader has moved. A client retries a plain error,
 * whereas the refusal would fail the job.
 */
function retryStranger(cause: unknown): never {
  const isStranger = asRefusal(cause)?.code === "other_cluster";
  throw isStranger ? new Error("the leader has moved", { cause }) : cause;
}

/** Some routers respond with 404 while they have no instance. */
async function retryRouterError(response: TransportResponse): Promise<TransportResponse> {
  const { status } = response;
  if (status < 400 || routerStatuses.has(status)) return response;
  const text = await response.text();
  if (verdictOn(text) === "failed") throw new Error(`the router responded with status ${status}`);
  return { ...response, text: async () => text };
}

/** A pass needs no more protection than the token of the worker that has signed it. */
function withoutPin(headers: TransportRequest["headers"]): TransportRequest["headers"] {
  const parts = parseToken(headers["authorization"]?.replace("Bearer ", "") ?? "");
  if (!parts) return headers;
  return { ...headers, authorization: `Bearer ${formatToken({ ...parts, pin: undefined })}` };
}

// Sends one call to a gateway, and to another one if that is safe.
//
// - A call that was not sent, because no connection opened, always goes to the next gateway.
// - If the connection breaks, the call may have been carried out. It is sent again only if it may be repeated,
//   and only once, as gateways do with replicas (G5).
// - After `service_down` one other gateway is asked, because the first may lack a table or be cut off.

import type { Client, TransportResponse } from "../../client/index.ts";
import { abortReason, pause } from "../../client/wait.ts";
import { unlessAborted } from "../../lib/abort.ts";
import { asError } from "../../lib/as-error.ts";
import { InvalidRequest, type HttpHeaders } from "../../lib/http/request.ts";
import { transportResponse } from "../../link/http-transport.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { callHeaders } from "../../protocol/services/calls.ts";
import { GatewayList, type Link } from "./gateway-list.ts";
import { readFailure } from "./failure.ts";

export interface GatewayCall<T> {
  /** The name of the service or the function. */
  readonly to: string;
  readonly method: string;
  readonly path: string;
  /** The key is added to this object. */
  readonly headers: Record<string, string>;
  /** A function opens a streamed body. It is called for each try, and read only on an open connection. */
  readonly body: string | Uint8Array | (() => AsyncIterable<Uint8Array>) | null;
  /** The body can be read only once. */
  readonly isStreamed?: boolean;
  readonly isRepeatable: boolean;
  /** What a caller can do to make such a call repeatable. */
  readonly repeatHint: string;
  readonly signal: AbortSignal | undefined;
  /**
   * Receives every response except the gateway's own errors. If it throws anything but a SkeinError, the connection
   * counts as broken.
   */
  readonly read: (response: TransportResponse, headers: HttpHeaders) => Promise<T>;
}

const pollMs = 100;

export class GatewayCalls {
  readonly #client: Client;
  readonly #list: GatewayList;
  readonly #isOwnCluster: boolean;

  /** `isOwnCluster` says that `connect` had no address and started a cluster. */
  constructor(client: Client, isOwnCluster: boolean) {
    this.#client = client;
    this.#list = new GatewayList(client);
    this.#isOwnCluster = isOwnCluster;
  }

  async send<T>(call: GatewayCall<T>): Promise<T> {
    const search: Search = {};
    for (;;) {
      if (call.signal?.aborted) throw abortReason(call.signal);
      if (this.#list.isClosed) throw closed();
      const link = this.#list.choose(search.tried);
      if (!link) {
        if (search.down) throw search.down;
        await this.#awaitGateway(call, search);
        continue;
      }
      let wasSent = false;
      link.calls++;
      try {
        return await this.#try(link, call, () => (wasSent = true));
      } catch (error) {
        this.#failed(call, { link, error, wasSent }, search);
      } finally {
        link.calls--;
      }
    }
  }

  close(): Promise<void> {
    return this.#list.close();
  }

  /** It sets no timeout, because the service's own applies, and a response that has begun has none. */
  async #try<T>({ pool, url }: Link, call: GatewayCall<T>, onSend: () => void): Promise<T> {
    const { method, path, headers, signal } = call;
    headers[callHeaders.key] = this.#list.key;
    const body = typeof call.body === "function" ? call.body() : (call.body ?? undefined);
    const received = await pool.request({
      origin: url,
      method,
      path,
      headers,
      body,
      signal,
      onSend,
    });
    const response = transportResponse(received);
    if (response.header(callHeaders.error) === undefined)
      return call.read(response, received.headers);
    throw await readFailure(response);
  }

  /** Returns if the call may go to another gateway, and throws otherwise. */
  #failed(call: GatewayCall<unknown>, { link, error, wasSent }: Failure, search: Search): void {
    if (call.signal?.aborted) throw abortReason(call.signal);
    if (this.#list.isClosed) throw closed();
    if (error instanceof InvalidRequest)
      throw new SkeinError("invalid", `Cannot call "${call.to}": ${error.message}.`, {
        cause: error,
      });
    if (error instanceof SkeinError && error.code !== "service_down") throw this.#explained(error);
    link.avoidedUntil = performance.now() + limits.gatewayListMs;
    if (error instanceof SkeinError) {
      if (search.down || call.isStreamed) throw error;
      search.down = error;
    } else {
      this.#list.renewSoon();
      if (wasSent && (search.hasBroken || !call.isRepeatable || call.isStreamed)) {
        throw broken(link, call, error);
      }
      search.hasBroken ||= wasSent;
      search.failure = `${link.url}: ${asError(error).message}`;
    }
    (search.tried ??= new Set()).add(link);
  }

  /** Every gateway has been tried, or none is known. One may be starting right now. */
  async #awaitGateway({ to, signal }: GatewayCall<unknown>, search: Search): Promise<void> {
    const list = this.#list;
    if (search.until !== undefined && performance.now() > search.until)
      throw this.#noGateway(search);
    const isFirst = search.until === undefined;
    search.until ??= performance.now() + limits.gatewayWaitMs;
    search.tried?.clear();
    if (!isFirst || !list.isEmpty) await pause(pollMs, signal);
    if (!list.isEmpty) return list.renewSoon();
    await unlessAborted(list.renew(), signal);
    if (!isFirst || !list.isEmpty) return;
    if (list.outOfReach.length > 0) throw this.#noGateway(search);
    // `skein up` has no gateway before its first service, so waiting for one would hide the real mistake.
    const { items } = await this.#client.services({ signal });
    if (items.length > 0) return;
    const message = `Cannot call "${to}": the cluster has no services.`;
    throw this.#explained(new SkeinError("unknown_service", message));
  }

  #noGateway({ failure }: Search): SkeinError {
    const [hidden] = this.#list.outOfReach;
    if (failure === undefined && hidden !== undefined) {
      return new SkeinError("unreachable", `The gateway ${hidden} listens only on loopback.`, {
        hint: "Start it with --listen, or run `skein gateway` on this machine too.",
      });
    }
    const what =
      failure === undefined
        ? "No gateway is registered with the leader"
        : `No gateway is reachable (${failure})`;
    return new SkeinError("unreachable", `${what}, so the call was not sent.`, {
      hint: "Start one with `skein gateway`.",
    });
  }

  #explained(error: SkeinError): SkeinError {
    // The key changes with the cluster's own token.
    if (error.code === "unauthorized") this.#list.renewSoon();
    if (error.code !== "unknown_service" || !this.#isOwnCluster) return error;
    const message = `${error.message} SKEIN_URL is not set, so connect() started its own cluster.`;
    const hint = "Set SKEIN_URL to the cluster that has the service, or call skein.serve() first.";
    return new SkeinError(error.code, message, { hint });
  }
}

interface Failure {
  readonly link: Link;
  readonly error: unknown;
  readonly wasSent: boolean;
}

/** What one call has found out about the gateways. */
interface Search {
  tried?: Set<Link>;
  failure?: string;
  hasBroken?: boolean;
  down?: SkeinError;
  /** The time at which it gives up. */
  until?: number;
}

function closed(): SkeinError {
  return new SkeinError("unreachable", "The connection to the cluster was closed.", {
    hint: "Wait for all calls before you call close().",
  });
}

function broken({ id }: Link, call: GatewayCall<unknown>, cause: unknown): SkeinError {
  const what = `The connection to the gateway ${id} was lost during a call to ${call.to}`;
  if (call.isRepeatable && !call.isStreamed) {
    const hint = "Check the gateway's log.";
    return new SkeinError("call_broken", `${what}, which had already been retried.`, {
      cause,
      hint,
    });
  }
  const message = `${what}. It may have been executed, so it was not retried.`;
  return new SkeinError("call_broken", message, { cause, hint: call.repeatHint });
}

// Knows which requests have passed a proxy that can read them, and which credentials those may carry (D14).

import type { IncomingMessage } from "node:http";
import { parseToken } from "../../../protocol/access/token.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Party } from "../../../protocol/route.ts";
import { partyLabels, type Bearer } from "../../access/bearer.ts";

/** The proxy port of a master that has a public URL is its public port. */
export type ProxiedPort = "proxy" | "public";

const clients = ["viewer", "submitter", "operator", "admin", "producer", "app"] as const;

/**
 * The parties that each port admits, provided that their token has no pin. Each of those on the public port loses all
 * access when one token is revoked. A gateway does not, because it learns the key for calls.
 */
const admitted: Readonly<Record<ProxiedPort, readonly Party[]>> = {
  proxy: [...clients, "gateway"],
  public: [...clients, "scopedPass"],
};

const proxied = Symbol("proxied");
type Marked = IncomingMessage & { [proxied]?: ProxiedPort | undefined };

export function markProxied(request: Marked, port: ProxiedPort | undefined): void {
  request[proxied] = port;
}

/** The port at which a request has entered the cluster, unless that is a master's main port. */
export function portOf(request: Marked): ProxiedPort | undefined {
  return request[proxied];
}

export function isProxied(request: Marked): boolean {
  return request[proxied] !== undefined;
}

export function isPublic(request: Marked): boolean {
  return request[proxied] === "public";
}

/** Returns the refusal that the request's port has for this bearer. For the main port, it is that of the proxy port. */
export function checkForProxy(request: IncomingMessage, bearer: Bearer): SkeinError | undefined {
  const party = bearer.appWorker === undefined ? bearer.party : "pass";
  if (!admitted[portOf(request) ?? "proxy"].includes(party))
    return notForProxy(request, partyLabels[party]);
  if (bearer.isPending) return notForProxy(request, "an unregistered token");
  const token = request.headers.authorization?.split(" ").at(-1) ?? "";
  const hasPin = parseToken(token)?.pin !== undefined;
  return hasPin ? notForProxy(request, "a token with a pin") : undefined;
}

export function notForProxy(request: IncomingMessage, what: string): SkeinError {
  const message = `The ${portOf(request) ?? "proxy"} port does not accept ${what}, because a proxy can read the traffic.`;
  return new SkeinError("forbidden", message, {
    hint: "Use a token from `skein token create NAME --via URL`. Other tokens work only on the master's main port.",
  });
}

/**
 * Explains why a request for a worker's session was not upgraded. The code is not `forbidden`, which would stop a
 * running worker that meets one such instance during a deploy.
 */
export function noSessionHere(request: IncomingMessage): SkeinError {
  if (isPublic(request)) {
    const message = "A worker needs a WebSocket, but the router did not forward the upgrade.";
    return new SkeinError("not_found", message, {
      hint: "Enable WebSockets on the router. In nginx, set proxy_http_version 1.1, and pass the Upgrade and Connection headers.",
    });
  }
  return new SkeinError("not_found", "This is a master's proxy port, which serves only clients.", {
    hint: "Start the master with --database and --public-url, or connect to its main port with a token that was created without --via.",
  });
}

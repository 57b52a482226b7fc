// Authorizes a request and determines its service. A route gives unauthenticated access, but only to the service whose
// owner created it (D1). Every other request needs `Skein-Key`.

import { timingSafeEqual } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { SkeinError } from "../protocol/errors.ts";
import { callHeaders } from "../protocol/services/calls.ts";
import { unknownService } from "./balancing/call-errors.ts";
import type { Directory } from "./balancing/table.ts";
import type { Peer } from "./peers.ts";
import type { Refusal } from "./problems.ts";
import { isAddress, mayTraverse, parseTarget, type Target } from "./target.ts";

export interface Admitted {
  readonly service: string;
  readonly fn: string | undefined;
  readonly hasKey: boolean;
}

/**
 * Refuses requests that Node's parser accepts although two servers could interpret them differently (request
 * smuggling).
 */
export function checkRequest(request: IncomingMessage): Target | Refusal {
  const { headers, rawHeaders, httpVersion } = request;
  const encoding = headers["transfer-encoding"];
  if (encoding !== undefined && encoding.toLowerCase() !== "chunked") {
    const message = "The gateway supports only the chunked Transfer-Encoding.";
    return { ...malformed(message, "Use Content-Encoding to compress a body."), status: 501 };
  }
  if (encoding !== undefined && httpVersion !== "1.1") {
    return malformed("Only HTTP/1.1 has Transfer-Encoding.", "Send Content-Length.");
  }
  if (
    httpVersion === "1.1" &&
    (headers.expect?.toLowerCase() ?? "100-continue") !== "100-continue"
  ) {
    const message = "The gateway supports only Expect: 100-continue.";
    return { ...malformed(message, "Omit the header."), status: 417 };
  }
  let hosts = 0;
  for (let n = 0; n < rawHeaders.length; n += 2) {
    if (rawHeaders[n]?.length === 4 && rawHeaders[n]?.toLowerCase() === "host") hosts++;
  }
  if (hosts > 1 || (hosts === 0 && httpVersion === "1.1")) {
    return malformed(`The request has ${hosts} Host headers.`, "Send exactly one.");
  }
  return (
    parseTarget(request.url ?? "", headers.host ?? "localhost") ??
    malformed("The request's host or path is malformed.", "Send a host, and a path such as /users.")
  );
}

export class AuthCheck {
  /** The host names for which routes without a host count. */
  readonly #ownNames = new Set(["localhost"]);

  addOwnNames(names: readonly string[]): void {
    for (const name of names) this.#ownNames.add(name);
  }

  admit(
    request: IncomingMessage,
    peer: Peer,
    target: Target,
    directory: Directory,
  ): Admitted | Refusal {
    const { headers } = request;
    const [to, fn] = [headers[callHeaders.to], headers[callHeaders.call]];
    if (to === undefined && fn === undefined) return this.#byRoute(target, directory);
    // The request is refused whatever its key is, so that a client that sends the key in plain text fails at its first
    // call, and not only after the key has leaked.
    if (peer.scheme !== "https" && !peer.isLocal) {
      const message = "A call with Skein-To or Skein-Call from another machine must use TLS.";
      const hint = "Use `skein call` or the SDK, or HTTPS on the same port.";
      return { error: new SkeinError("forbidden", message, { hint }) };
    }
    if (!isKey(headers[callHeaders.key], directory.table.key)) {
      const message = "A call with Skein-To or Skein-Call requires the cluster's Skein-Key.";
      const hint = "Use `skein call` or the SDK, or get the key from GET /v1/gateways.";
      return { error: new SkeinError("unauthorized", message, { hint }) };
    }
    const name = String(fn ?? to);
    const service = fn === undefined ? name : directory.serviceOf(name);
    if (service === undefined || !directory.hasService(service)) {
      return { error: unknownService(name, directory.names) };
    }
    if (fn !== undefined && request.method !== "POST") {
      return malformed(
        "A function must be called with POST.",
        "Send its input as a single JSON value.",
      );
    }
    return { service, fn: fn === undefined ? undefined : name, hasKey: true };
  }

  /** Unauthenticated callers get these errors, so they name no service. */
  #byRoute({ host, path }: Target, directory: Directory): Admitted | Refusal {
    const isOwnHost = this.#ownNames.has(host) || isAddress(host);
    const route = directory.route(host, isOwnHost, path);
    if (!route && !isOwnHost && !directory.hasHost(host)) {
      const message = `No route matches the host ${host.slice(0, 255)}.`;
      const hint = "Add one: `skein service set SERVICE --route HOST`.";
      return { error: new SkeinError("wrong_host", message, { hint }) };
    }
    if (!route) {
      const message = `No route matches ${(host + path).slice(0, 255)}.`;
      const hint = "Add one: `skein service set SERVICE --route /PATH`.";
      return { error: new SkeinError("unknown_service", message, { hint }) };
    }
    // The path passes unchanged, so the replica could resolve it to one that no route has opened.
    if (route.path !== "/" && mayTraverse(path)) {
      return malformed(
        'The path contains a ".." that could escape its route.',
        "Normalize the path first.",
      );
    }
    return { service: route.service, fn: undefined, hasKey: false };
  }
}

/** The key's length is not secret. Its characters are compared in constant time. */
function isKey(given: string | string[] | undefined, key: string): boolean {
  if (typeof given !== "string" || key === "" || given.length !== key.length) return false;
  return timingSafeEqual(Buffer.from(given, "latin1"), Buffer.from(key, "latin1"));
}

function malformed(message: string, hint: string): Refusal {
  return { error: new SkeinError("bad_request", message, { hint }) };
}

// Knows which requests came by a proxy port, and which tokens those may carry (D14).

import type { IncomingMessage } from "node:http";
import { parseToken } from "../../../protocol/access/token.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Party } from "../../../protocol/route.ts";
import { partyWords, type Bearer } from "../../access/bearer.ts";

const proxied = Symbol("proxied");
type Marked = IncomingMessage & { [proxied]?: true };

export function markProxied(request: Marked): void {
  request[proxied] = true;
}

export function isProxied(request: Marked): boolean {
  return request[proxied] === true;
}

/** These have no pin either if the cluster does not listen. */
const ofMachines: ReadonlySet<Party> = new Set([
  "master",
  "worker",
  "invitation",
  "pass",
  "scopedPass",
]);

/** Returns the refusal that the proxy port has for this bearer, if any. */
export function checkForProxy(request: IncomingMessage, bearer: Bearer): SkeinError | undefined {
  const party = bearer.appWorker === undefined ? bearer.party : "pass";
  if (ofMachines.has(party)) return notForProxy(partyWords[party]);
  const token = request.headers.authorization?.split(" ").at(-1) ?? "";
  return parseToken(token)?.pin === undefined ? undefined : notForProxy("a token with a pin");
}

export function notForProxy(what: string): SkeinError {
  const message = `The proxy port does not accept ${what}, because a proxy can read the traffic.`;
  return new SkeinError("forbidden", message, {
    hint: "Use a token from `skein token create NAME --via URL`. Other tokens work only on the master's main port.",
  });
}

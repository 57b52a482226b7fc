// Authenticates the requests of one link (I12).
//
// The first request with a token passes the same check as over HTTP. Most of that check cannot change while the link
// lasts: the host, the port, and the token's hash or signature. So later requests only look the token up in the
// state, which notices a revocation, an expiry or the end of an attempt immediately (D9). This lookup never refuses. If
// it cannot admit a request, that request gets the complete check again, which explains and logs any refusal.

import { IncomingMessage } from "node:http";
import type { Problem } from "../../../protocol/errors.ts";
import { routes } from "../../../protocol/routes.ts";
import type { LinkedRoute } from "../../../protocol/routes/link.ts";
import { bearerOf, checkAccess, setBearer, type Bearer } from "../../access/bearer.ts";
import { tokenOf, type AuthCheck } from "../http/auth.ts";
import { accessTo } from "../http/bind.ts";
import type { ApiContext } from "../http/handler.ts";
import { markProxied, portOf } from "../http/proxied.ts";

interface Admitted {
  /** It stands for all requests to one route with one token, and has no other headers. */
  readonly raw: IncomingMessage;
  readonly lookUp: () => Bearer | undefined;
}

/** Each attempt of a slot has its own task token. */
const admittedMax = 256;

export class LinkAuth {
  readonly #context: ApiContext;
  readonly #checkAuth: AuthCheck;
  readonly #upgrade: IncomingMessage;
  /** By authorization. */
  #admitted = new Map<string, Partial<Record<LinkedRoute, Admitted>>>();

  constructor(context: ApiContext, checkAuth: AuthCheck, upgrade: IncomingMessage) {
    this.#context = context;
    this.#checkAuth = checkAuth;
    this.#upgrade = upgrade;
  }

  /** Returns a request for `bearerOf` if this token was admitted before and still is. Otherwise call `check`. */
  known(name: LinkedRoute, authorization = ""): IncomingMessage | undefined {
    const admitted = this.#admitted.get(authorization)?.[name];
    const bearer = admitted?.lookUp();
    if (!admitted || !bearer || checkAccess(bearer, accessTo(name))) return undefined;
    setBearer(admitted.raw, bearer);
    return admitted.raw;
  }

  async check(name: LinkedRoute, authorization = ""): Promise<IncomingMessage | Problem> {
    // Only the upgrade says where a request comes from. A head cannot change that.
    const raw = new IncomingMessage(this.#upgrade.socket);
    raw.method = routes[name].method;
    raw.url = routes[name].path;
    raw.headers = { host: this.#upgrade.headers.host, authorization };
    markProxied(raw, portOf(this.#upgrade));
    const refusal = await this.#checkAuth(raw, accessTo(name));
    if (refusal) return refusal;
    if (this.#admitted.size >= admittedMax) this.#admitted = new Map();
    const lookUp = this.#lookUpOf(bearerOf(raw), authorization);
    this.#admitted.set(authorization, {
      ...this.#admitted.get(authorization),
      [name]: { raw, lookUp },
    });
    return raw;
  }

  #lookUpOf(bearer: Bearer, authorization: string): Admitted["lookUp"] {
    const { bearers, taskTokens } = this.#context;
    const { hash, party } = bearer;
    if (party === "master") return () => bearer;
    if (hash !== undefined) return () => bearers.known(hash);
    const token = taskTokens.parse(tokenOf(authorization));
    return () => token?.taskToken && taskTokens.known(token.secret, token.taskToken);
  }
}

// Browser login: exchanges a one-time code for a session that every master of the cluster accepts.
//
// - A code is 24 random bytes, valid once within `loginCodeMs`. Only the master that made it knows it, as a
//   hash. It travels in a URL fragment, so it never appears in a request line, a log or a Referer.
// - A session is a cookie plus a page key. Both are HMACs of the expiry and a nonce, keyed by the cluster's
//   token, so any master can verify them without keeping a list. They are compared in constant time.
// - A session names the token that asked for its code (D10). The auth check looks that token up at every request,
//   so the session has its role and ends with it.
// - The cookie alone grants nothing, because a browser sends it to every port of this host. The page key is
//   kept in the page's storage, which belongs to one port. It travels in a header that forms, images and
//   foreign pages cannot send.
// - The cookie is HttpOnly and SameSite=Strict. It is named after the cluster and the page's port, so logins on
//   one host do not replace each other. Any valid cookie of the cluster is accepted, so another program on this
//   host cannot lock the user out by planting one.
// - A page on https gets a Secure cookie. The page's origin decides that, and not the socket, because a tunnel
//   or a proxy may lie between them.
// - A cookie does not go to a master with another host name. So a page on https may exchange its cookie and key
//   for a roaming key, which works alone. It works only from that page's origin, and ends with the session.
// - A session cannot create codes or open sockets, so a browser cannot extend it. It ends when it expires, when it is
//   logged out (../tokens/logout.ts), or when the token changes.

import { createHash, createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { SessionClaim } from "../../../core/tokens/session-table.ts";
import type { Clock } from "../../../lib/clock.ts";
import { dropOldest } from "../../../lib/drop-oldest.ts";
import { loginPath, pageKeyHeader, roamingPath } from "../../../protocol/access/browser-session.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { sendRawProblem } from "./problems.ts";
import { isProxied, isPublic, notForProxy } from "./proxied.ts";

const bodyBytesMax = 1_024;

export interface BrowserSession {
  readonly cookie: string;
  readonly key: string;
  readonly expires: number;
}

/** The token that opened a session. */
export interface SessionToken {
  /** The hash of its secret. It is undefined for the cluster's own token. */
  readonly hash: string | undefined;
}

export interface LoginOptions {
  readonly token: string;
  readonly clock: Clock;
  /** The addresses that this master advertises. Other masters accept pages only from these. */
  readonly addresses?: () => readonly string[];
  /** A master of 0.11.0 ignores a cookie whose name has a port. */
  readonly mayHaveOlderMasters?: () => boolean;
}

export class Login {
  readonly #token: string;
  readonly #clock: Clock;
  readonly #addresses: () => readonly string[];
  readonly #mayHaveOlderMasters: () => boolean;
  readonly #cookiePrefix: string;
  /** Each code's token and its expiry on the monotonic clock, by the code's hash. */
  readonly #codes = new Map<string, SessionToken & { end: number; isForProxy: boolean }>();

  constructor(options: LoginOptions) {
    const { token, clock, addresses = () => [], mayHaveOlderMasters = () => false } = options;
    this.#mayHaveOlderMasters = mayHaveOlderMasters;
    this.#addresses = addresses;
    this.#token = token;
    this.#clock = clock;
    this.#cookiePrefix = `skein_${this.#mac("cookie name").toString("hex").slice(0, 12)}`;
  }

  /** `hash` is the hash of the requesting token. It is omitted for the cluster's own token. */
  newCode(hash?: string, isForProxy = false): string {
    this.#forgetOld();
    dropOldest(this.#codes, limits.loginCodesMax - 1);
    const code = randomBytes(24).toString("base64url");
    this.#codes.set(hashOf(code), {
      hash,
      isForProxy,
      end: this.#clock.now() + limits.loginCodeMs,
    });
    return code;
  }

  /** Redeems a code for a page at `origin`. Returns undefined if it is unknown, used or expired. */
  open(code: string, origin?: string): BrowserSession | undefined {
    this.#forgetOld();
    // The lookup is by hash, so its timing reveals nothing about a code.
    const found = this.#codes.get(hashOf(code));
    if (!found) return undefined;
    this.#codes.delete(hashOf(code));
    const expires = this.#clock.wall() + limits.loginMs;
    const named = found.hash === undefined ? [] : [found.hash];
    const body = [expires.toString(36), randomBytes(16).toString("base64url"), ...named].join(".");
    const cookie = this.#cookie(origin, `${body}.${this.#sign("cookie", body)}`, limits.loginMs);
    return { cookie, key: this.#sign("page", body), expires };
  }

  /** Returns the request's unexpired session. The caller checks that neither it nor its token has ended. */
  sessionOf({
    headers,
  }: Pick<IncomingMessage, "headers">): (SessionToken & SessionClaim) | undefined {
    const body = this.#bodyInCookie(headers) ?? this.#bodyInRoamingKey(headers);
    if (body === undefined) return undefined;
    const [expires = "", id = "", hash] = body.split(".");
    return { hash, id, untilWall: Number.parseInt(expires, 36) };
  }

  /** The value of Set-Cookie that removes the cookie of the request's page. */
  expiredCookie(request: IncomingMessage): string {
    return this.#cookie(request.headers.origin, "", 0) + secureFor(request);
  }

  #bodyInCookie(headers: IncomingMessage["headers"]): string | undefined {
    const { cookie = "", [pageKeyHeader]: key } = headers;
    if (typeof key !== "string") return undefined;
    for (const pair of cookie.split(";")) {
      const [name = "", value = ""] = pair.trim().split("=", 2);
      const body = name.startsWith(this.#cookiePrefix) ? this.#verify("cookie", value) : undefined;
      if (body !== undefined && isEqual(key, this.#sign("page", body))) return body;
    }
    return undefined;
  }

  #bodyInRoamingKey(headers: IncomingMessage["headers"]): string | undefined {
    const { origin, [pageKeyHeader]: key } = headers;
    if (typeof key !== "string" || origin === undefined) return undefined;
    return this.#verify(`roaming ${origin}`, key);
  }

  /** Returns undefined without a session, and for a page that other masters would refuse. */
  roamingKey({ headers }: Pick<IncomingMessage, "headers">): string | undefined {
    const { origin = "" } = headers;
    const isAdvertised = this.#addresses().some((address) => new URL(address).origin === origin);
    if (!isAdvertised || !origin.startsWith("https:")) return undefined;
    const body = this.#bodyInCookie(headers);
    return body && `${body}.${this.#sign(`roaming ${origin}`, body)}`;
  }

  /** Takes `BODY.SIGNATURE`, and returns the body if a master signed it and it has not expired. */
  #verify(purpose: string, value: string): string | undefined {
    const end = value.lastIndexOf(".");
    const body = value.slice(0, Math.max(end, 0));
    const [expires = ""] = body.split(".");
    const isOurs = isEqual(value.slice(end + 1), this.#sign(purpose, body));
    return isOurs && Number.parseInt(expires, 36) > this.#clock.wall() ? body : undefined;
  }

  /** Serves login and the request for a roaming key, which bypass the auth check. Otherwise returns false. */
  serve(request: IncomingMessage, response: ServerResponse, instance: () => string): boolean {
    const { method, url } = request;
    if (method !== "POST" || (url !== loginPath && url !== roamingPath)) return false;
    response.setHeader("cache-control", "no-store");
    const refuse = (error: SkeinError) => {
      if (!request.complete) response.setHeader("connection", "close");
      sendRawProblem(response, error, instance());
    };
    if (url === roamingPath) {
      const key = isPublic(request) ? undefined : this.roamingKey(request);
      if (key === undefined) response.writeHead(204).end();
      else
        response
          .writeHead(200, { "content-type": "application/json" })
          .end(JSON.stringify({ key }));
      return true;
    }
    if (request.headers["content-type"]?.split(";", 1)[0] !== "application/json") {
      const hint = "Set the Content-Type header.";
      refuse(
        new SkeinError("unsupported_media", "A login request must be application/json.", { hint }),
      );
      return true;
    }
    readBody(request).then((text) => this.#answer(text, response, refuse), refuse);
    return true;
  }

  #answer(text: string, response: ServerResponse, refuse: (error: SkeinError) => void): void {
    const code = codeIn(text);
    if (isProxied(response.req) && this.#codes.get(hashOf(code ?? ""))?.isForProxy === false) {
      return refuse(
        notForProxy(response.req, "a login with a token that was created without --via"),
      );
    }
    const session = code === undefined ? undefined : this.open(code, response.req.headers.origin);
    if (!session) {
      const message = "This login code is invalid, already used, or older than a minute.";
      const hint = "Run `skein ui` for a new code. It works only at the master that created it.";
      return refuse(new SkeinError("unauthorized", message, { hint }));
    }
    const { key, expires } = session;
    const cookie = session.cookie + secureFor(response.req);
    response.writeHead(200, { "content-type": "application/json", "set-cookie": cookie });
    response.end(JSON.stringify({ key, expires: new Date(expires).toISOString() }));
  }

  #cookie(origin: string | undefined, value: string, ms: number): string {
    const port = this.#mayHaveOlderMasters() ? undefined : /:(\d{1,5})$/.exec(origin ?? "")?.[1];
    const name = port === undefined ? this.#cookiePrefix : `${this.#cookiePrefix}_${port}`;
    const age = Math.floor(ms / 1_000);
    return `${name}=${value}; Path=/v1; Max-Age=${age}; HttpOnly; SameSite=Strict`;
  }

  #sign(purpose: string, body: string): string {
    // Browsers keep sessions across upgrades, so the prefix for a session that names a token must not change.
    const prefix = body.split(".").length > 2 ? "named " : "";
    return this.#mac(`${prefix}${purpose} ${body}`).toString("base64url");
  }

  #mac(text: string): Buffer {
    return createHmac("sha256", this.#token).update(`skein ${text}`).digest();
  }

  #forgetOld(): void {
    const now = this.#clock.now();
    for (const [code, { end }] of this.#codes) if (end <= now) this.#codes.delete(code);
  }
}

function secureFor({ headers, socket }: IncomingMessage): string {
  return (headers.origin?.startsWith("https:") ?? "encrypted" in socket) ? "; Secure" : "";
}

function hashOf(code: string): string {
  return createHash("sha256").update(code).digest("hex");
}

/** Compares in constant time. Lengths are not secret. */
export function isEqual(given: string, right: string): boolean {
  const [a, b] = [Buffer.from(given), Buffer.from(right)];
  return a.length === b.length && timingSafeEqual(a, b);
}

function codeIn(text: string): string | undefined {
  try {
    const value: unknown = JSON.parse(text);
    const code = typeof value === "object" && value !== null && "code" in value && value.code;
    return typeof code === "string" ? code : undefined;
  } catch {
    return undefined;
  }
}

async function readBody(request: IncomingMessage): Promise<string> {
  const pieces: Buffer[] = [];
  let size = 0;
  // A request without an encoding yields buffers.
  for await (const piece of request as AsyncIterable<Buffer>) {
    size += piece.length;
    if (size > bodyBytesMax)
      throw new SkeinError("too_large", "The login request body is too large.");
    pieces.push(piece);
  }
  return Buffer.concat(pieces).toString();
}

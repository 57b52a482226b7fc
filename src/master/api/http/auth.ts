// The auth check decides which requests are admitted (D1). It runs before routing, so it also covers unknown routes
// and upgrades. It reads only headers: the body of a refused request is never read.
//
// 1. Over plain HTTP, the Host header must be on the allow-list. This defeats DNS rebinding. TLS needs no such
//    list, because a rebound page has neither a token nor a page key (D10). The proxy port is behind TLS too.
// 2. Requests from foreign web pages are refused, whatever credentials they carry. Another master's dashboard
//    is not foreign, because the journal lists its origin. Only those origins get CORS headers.
// 3. Every request, even a GET, needs a token or a browser session (both cookie and page key, see
//    login.ts). Upgrades and new login codes always need a token.
// 4. The only exceptions are the dashboard's files (dashboard.ts), Skein's package (package-download.ts), login
//    (login.ts), logout and the one-word probes (probes.ts). They are matched by exact URL before anything is decoded,
//    so no other spelling of a route can pass as one of them. A signed claim replaces the token on one
//    route (../tokens/derived.ts).
// 5. A request for another database is refused before its token is checked, so a token that was revoked in a copy
//    stops no worker of the original (M12).
//
// auth.test.ts and login.test.ts cover requests forged by other sites and other ports of this host, rebound
// names, stolen and planted cookies, reused and expired codes, and alternative spellings of URLs.

import { timingSafeEqual } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { databaseHeader } from "../../../lib/http/request.ts";
import { hashOfSecret } from "../../../lib/tls/certificate.ts";
import { pageKeyHeader } from "../../../protocol/access/browser-session.ts";
import { parseToken } from "../../../protocol/access/token.ts";
import { SkeinError, toProblem, type Problem } from "../../../protocol/errors.ts";
import { routes } from "../../../protocol/routes.ts";
import { linkPath } from "../../../protocol/routes/link.ts";
import {
  checkAccess,
  ownBearer,
  setBearer,
  type Access,
  type Bearer,
} from "../../access/bearer.ts";
import type { TokenAuthenticator } from "../../access/bearers.ts";
import { otherDatabase, otherDatabaseHeaders } from "../../access/own-database.ts";
import type { OwnDatabase } from "../../access/own-database.ts";
import type { TaskTokens } from "../../access/task-tokens.ts";
import type { RefusalLog } from "../../access/refusal-log.ts";
import { unknownToken } from "../../access/token-refusal.ts";
import type { Login } from "./login.ts";
import { checkForProxy, isProxied } from "./proxied.ts";
import { closeAfter } from "./lingering-close.ts";

export interface AuthOptions {
  readonly token: string;
  /** Host names without ports. */
  readonly allowedHosts: readonly string[];
  readonly newId: () => string;
  /** If this is omitted, browser sessions are not accepted. */
  readonly login?: Pick<Login, "sessionOf">;
  /** If this is omitted, only the cluster's own token is accepted. */
  readonly bearers?: TokenAuthenticator;
  readonly taskTokens?: TaskTokens;
  readonly ownDatabase?: OwnDatabase | undefined;
  readonly refusals?: RefusalLog;
  /** The origins of the other masters. Defaults to none. */
  readonly others?: () => readonly string[];
}

/**
 * Returns the problem for a refused request. Otherwise `bearerOf(request)` returns the sender. The result is a promise
 * only if the check has to wait for the journal, and that promise never rejects. A socket passes its `access`, whereas
 * the access of a route is checked after routing (guard.ts).
 */
export type AuthCheck = (
  request: IncomingMessage,
  access?: Access,
) => Problem | undefined | Promise<Problem | undefined>;

export type OriginCheck = (request: IncomingMessage) => Problem | undefined;

const safeMethods = new Set(["GET", "HEAD", "OPTIONS"]);

export function createAuthCheck(options: AuthOptions): AuthCheck {
  const checkCaller = createOriginCheck(options);
  const token = Buffer.from(options.token);
  const admit = (request: IncomingMessage, found: Bearer | SkeinError, access?: Access) => {
    if (found instanceof SkeinError)
      return isLateLink(request, options) ? toProblem(found) : refuse(request, found, options);
    setBearer(request, found);
    const misplaced = isProxied(request) ? checkForProxy(request, found) : undefined;
    const refusal = misplaced ?? (access && checkAccess(found, access));
    return refusal && refuse(request, refusal, options, found.name);
  };
  const checkToken: AuthCheck = (request, access) => {
    const found = identify(request, token, options);
    if (found instanceof Promise) return found.then((late) => admit(request, late, access));
    return admit(request, found, access);
  };
  const { ownDatabase } = options;
  return (request, access) => {
    const outside = checkCaller(request);
    if (outside) return outside;
    const id = request.headers[databaseHeader];
    if (typeof id !== "string" || !ownDatabase || ownDatabase.knows(id))
      return checkToken(request, access);
    return ownDatabase.has(id).then(
      (isOwn) => (isOwn ? checkToken(request, access) : otherDatabase),
      (error: unknown) => toProblem(asRefusal(error)),
    );
  };
}

/** Creates a check of only Host and Origin, for requests that need no token. */
export function createOriginCheck(options: AuthOptions): OriginCheck {
  const hosts = new Set(options.allowedHosts.map((host) => host.toLowerCase()));
  const { others = () => [] } = options;
  return (request) => {
    const why = checkHost(request, hosts) ?? checkOrigin(request, others);
    return why && refuse(request, new SkeinError(why.code, why.message), options);
  };
}

/** A link opens in the background, so a short attempt may end first. That is not worth a warning. */
function isLateLink({ url, headers }: IncomingMessage, { taskTokens }: AuthOptions): boolean {
  return url === linkPath && taskTokens?.wasVerified(tokenOf(headers.authorization ?? "")) === true;
}

function refuse(
  request: IncomingMessage,
  error: SkeinError,
  options: AuthOptions,
  by?: string,
): Problem {
  const problem = { ...toProblem(error), instance: options.newId() };
  options.refusals?.request(request, problem, by);
  return problem;
}

interface Why {
  readonly code: "wrong_host" | "forbidden_origin";
  readonly message: string;
}

function checkHost(request: IncomingMessage, hosts: ReadonlySet<string>): Why | undefined {
  const { host } = request.headers;
  if (host !== undefined && hosts.has(hostname(host))) return undefined;
  if ("encrypted" in request.socket || isProxied(request)) return undefined;
  return {
    code: "wrong_host",
    message: `The Host header ${shown(host)} does not match any of this master's names.`,
  };
}

/** "[::1]:7420" and "[::1]" → "[::1]"; "localhost:7420" → "localhost". */
function hostname(host: string): string {
  return host.replace(/:\d{0,5}$/, "").toLowerCase();
}

function checkOrigin(request: IncomingMessage, others: () => readonly string[]): Why | undefined {
  const { origin, upgrade } = request.headers;
  const own = !isCrossOrigin(request);
  if (!own && upgrade === undefined && others().includes(String(origin))) return undefined;
  const site = request.headers["sec-fetch-site"];
  const unsafe = upgrade !== undefined || !safeMethods.has(request.method ?? "");
  if (own && !(unsafe && site === "cross-site")) return undefined;
  const from = origin === undefined ? "another site" : shown(origin);
  return { code: "forbidden_origin", message: `A web page from ${from} sent this request.` };
}

export function isCrossOrigin({ headers: { origin, host = "" } }: IncomingMessage): boolean {
  if (origin === undefined) return false;
  return !URL.canParse(origin) || new URL(origin).host !== host.toLowerCase();
}

type Identified = Bearer | SkeinError | Promise<Bearer | SkeinError>;

function identify(request: IncomingMessage, own: Uint8Array, options: AuthOptions): Identified {
  const { authorization } = request.headers;
  if (!authorization) return bySession(request, options);
  const text = tokenOf(authorization);
  // The token's length is not secret. Its characters are compared in constant time.
  const given = Buffer.from(text);
  if (given.length === own.length && timingSafeEqual(given, own)) return ownBearer;
  const { taskTokens } = options;
  const named = taskTokens ? taskTokens.parse(text) : parseToken(text);
  if (!named) return unknownToken();
  const { secret, taskToken } = named;
  if (!taskToken) return byHash(request, hashOfSecret(secret), options);
  if (!taskTokens) return unknownToken();
  return taskTokens.known(secret, taskToken) ?? taskTokens.find(secret, taskToken).catch(asRefusal);
}

function bySession(request: IncomingMessage, options: AuthOptions): Identified {
  const isSocket = request.headers.upgrade !== undefined;
  const session = isSocket ? undefined : options.login?.sessionOf(request);
  if (!session) return new SkeinError("unauthorized", "The request has no token.");
  const withSession = (found: Bearer | SkeinError) => {
    if (found instanceof SkeinError) return found;
    if (!options.bearers?.isLoggedOut(session)) return { ...found, session };
    const hint = "Run `skein ui` to log in again.";
    return new SkeinError("unauthorized", "This session was logged out.", { hint, ended: true });
  };
  const found = session.hash === undefined ? ownBearer : byHash(request, session.hash, options);
  return found instanceof Promise ? found.then(withSession) : withSession(found);
}

/** The lookup is by hash, so its timing reveals nothing about a secret. */
function byHash(
  { method, url }: IncomingMessage,
  hash: string,
  { bearers }: AuthOptions,
): Identified {
  if (!bearers) return unknownToken();
  const isJoin = method === routes.join.method && url === routes.join.path;
  return bearers.known(hash) ?? bearers.find(hash, isJoin).catch(asRefusal);
}

function asRefusal(cause: unknown): SkeinError {
  if (cause instanceof SkeinError) return cause;
  return new SkeinError("internal", "The master could not verify the token.", { cause });
}

export function tokenOf(authorization: string): string {
  return /^Bearer +(\S+)$/i.exec(authorization)?.[1] ?? "";
}

/**
 * Sets the CORS headers for another master's dashboard. Returns true if it answered a preflight request. Call
 * this only after the origin check has verified the origin.
 */
export function handleCors(request: IncomingMessage, response: ServerResponse): boolean {
  if (!isCrossOrigin(request)) return false;
  const { method, headers } = request;
  response.setHeader("vary", "origin");
  response.setHeader("access-control-allow-origin", String(headers.origin));
  response.setHeader("access-control-allow-credentials", "true");
  response.setHeader("access-control-expose-headers", exposed);
  if (method !== "OPTIONS" || headers["access-control-request-method"] === undefined) return false;
  response.setHeader("access-control-allow-methods", "GET, HEAD, POST, PUT, PATCH, DELETE");
  response.setHeader("access-control-allow-headers", asked);
  response.setHeader("access-control-max-age", "600");
  response.writeHead(204).end();
  return true;
}

const exposed =
  "etag, retry-after, skein-at, skein-attempt, skein-index, skein-log-missing, skein-term";
const asked = `accept, content-type, idempotency-key, if-none-match, last-event-id, ${pageKeyHeader}`;

function shown(text: string | undefined): string {
  return text === undefined ? "(none)" : JSON.stringify(text.slice(0, 200));
}

/** Refuses a request without reading its body. If there is a body, the connection is closed. */
export function turnAway(
  request: IncomingMessage,
  response: ServerResponse,
  problem: Problem,
): void {
  const { "content-length": length = "0", "transfer-encoding": chunked } = request.headers;
  if (length !== "0" || chunked !== undefined) closeAfter(response);
  if (problem === otherDatabase) response.setHeaders(otherDatabaseHeaders);
  if (problem.status === 401) response.setHeader("www-authenticate", 'Bearer realm="skein"');
  if (problem.status === 503) response.setHeader("retry-after", 1);
  response.setHeader("content-type", "application/problem+json");
  response.statusCode = problem.status;
  response.end(JSON.stringify(problem));
}

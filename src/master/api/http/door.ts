// The door decides which requests are admitted (D1). It runs before routing, so it also covers unknown routes
// and upgrades. It reads only headers: the body of a refused request is never read.
//
// 1. The Host header must be on the allow-list. This defeats DNS rebinding.
// 2. Requests from foreign web pages are refused, whatever credentials they carry. Another master's dashboard
//    is not foreign, because the journal lists its origin. Only those origins get CORS headers.
// 3. Every request, even a GET, needs the token or a browser session (both cookie and page key, see
//    login.ts). Upgrades and new login codes always need the token.
// 4. The only exceptions are the dashboard's files (dashboard.ts), login (login.ts) and the one-word probes
//    (probes.ts). They are matched by exact URL before anything is decoded, so no other spelling of a route
//    can pass as one of them.
//
// door.test.ts and login.test.ts cover requests forged by other sites and other ports of this host, rebound
// names, stolen and planted cookies, reused and expired codes, and alternative spellings of URLs.

import { timingSafeEqual } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { SkeinError, toProblem, type Problem } from "../../../protocol/errors.ts";
import { pageKeyHeader, type Login } from "./login.ts";

export interface DoorOptions {
  readonly token: string;
  /** Host names without ports. */
  readonly allowedHosts: readonly string[];
  readonly newId: () => string;
  /** If this is omitted, browser sessions are not accepted. */
  readonly login?: Pick<Login, "isOpen">;
  /** The origins of the other masters. Defaults to none. */
  readonly others?: () => readonly string[];
}

export type CheckDoor = (request: IncomingMessage) => Problem | undefined;

const safeMethods = new Set(["GET", "HEAD", "OPTIONS"]);

/** Creates the full check, which returns the problem for a refused request and otherwise undefined. */
export function createDoor(options: DoorOptions): CheckDoor {
  const checkPlace = createOuterDoor(options);
  const token = Buffer.from(options.token);
  const { login } = options;
  return (request) => {
    const outside = checkPlace(request);
    if (outside) return outside;
    const why = checkToken(request, token, login);
    return why && problemOf(why, options);
  };
}

/** Creates a check of only Host and Origin, for requests that need no token. */
export function createOuterDoor(options: DoorOptions): CheckDoor {
  const hosts = new Set(options.allowedHosts.map((host) => host.toLowerCase()));
  const { others = () => [] } = options;
  return (request) => {
    const why = checkHost(request, hosts) ?? checkOrigin(request, others);
    return why && problemOf(why, options);
  };
}

function problemOf({ code, message }: Why, { newId }: DoorOptions): Problem {
  return toProblem(new SkeinError(code, message, { instance: newId() }));
}

interface Why {
  readonly code: "wrong_host" | "forbidden_origin" | "unauthorized";
  readonly message: string;
}

function checkHost(request: IncomingMessage, hosts: ReadonlySet<string>): Why | undefined {
  const { host } = request.headers;
  if (host !== undefined && hosts.has(hostname(host))) return undefined;
  return {
    code: "wrong_host",
    message: `The Host header ${shown(host)} is not a name of this master.`,
  };
}

/** "[::1]:7420" and "[::1]" → "[::1]"; "localhost:7420" → "localhost". */
function hostname(host: string): string {
  return host.replace(/:\d{0,5}$/, "").toLowerCase();
}

function checkOrigin(request: IncomingMessage, others: () => readonly string[]): Why | undefined {
  const { origin, host = "", upgrade } = request.headers;
  const own = origin === undefined || originHost(origin) === host.toLowerCase();
  if (!own && upgrade === undefined && others().includes(origin)) return undefined;
  const site = request.headers["sec-fetch-site"];
  const unsafe = upgrade !== undefined || !safeMethods.has(request.method ?? "");
  if (own && !(unsafe && site === "cross-site")) return undefined;
  const from = origin === undefined ? "another site" : shown(origin);
  return { code: "forbidden_origin", message: `A web page from ${from} sent this request.` };
}

function originHost(origin: string): string | undefined {
  return URL.canParse(origin) ? new URL(origin).host : undefined;
}

function checkToken(
  request: IncomingMessage,
  token: Uint8Array,
  login: DoorOptions["login"],
): Why | undefined {
  const { authorization, upgrade } = request.headers;
  if (!authorization) {
    if (upgrade === undefined && login?.isOpen(request)) return undefined;
    return { code: "unauthorized", message: "The request carries no token." };
  }
  // The token's length is not secret. Its characters are compared in constant time.
  const given = Buffer.from(bearer.exec(authorization)?.[1] ?? "");
  if (given.length === token.length && timingSafeEqual(given, token)) return undefined;
  return { code: "unauthorized", message: "The request's token is not this cluster's." };
}

const bearer = /^Bearer +(\S+)$/i;

/**
 * Sets the CORS headers for another master's dashboard. Returns true if it answered a preflight request. Call
 * this only after the outer door has verified the origin.
 */
export function handleCors(
  { method, headers }: IncomingMessage,
  response: ServerResponse,
): boolean {
  const { origin, host = "" } = headers;
  if (origin === undefined || originHost(origin) === host.toLowerCase()) return false;
  response.setHeader("vary", "origin");
  response.setHeader("access-control-allow-origin", origin);
  response.setHeader("access-control-allow-credentials", "true");
  response.setHeader("access-control-expose-headers", exposed);
  if (method !== "OPTIONS" || headers["access-control-request-method"] === undefined) return false;
  response.setHeader("access-control-allow-methods", "GET, HEAD, POST, PUT, PATCH, DELETE");
  response.setHeader("access-control-allow-headers", asked);
  response.setHeader("access-control-max-age", "600");
  response.writeHead(204).end();
  return true;
}

const exposed = "etag, retry-after, skein-attempt, skein-index, skein-log-missing, skein-term";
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
  if (length !== "0" || chunked !== undefined) response.setHeader("connection", "close");
  if (problem.status === 401) response.setHeader("www-authenticate", 'Bearer realm="skein"');
  response.setHeader("content-type", "application/problem+json");
  response.statusCode = problem.status;
  response.end(JSON.stringify(problem));
}

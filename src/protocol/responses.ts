// Decides whether an HTTP response is a master's, for every caller (I22).
//
// A router can respond with any status: a redirect to its maintenance page, that page with 200, or a 404 while it has
// no instance. So the status proves nothing. Masters of every release add Skein-Index to the responses of all routes,
// and describe every error, even one from before routing, in a problem document whose type is Skein's.
//
// An application's mock sends neither, and was written when a status was enough. It differs from a router in that its
// responses have not passed through an HTTP server. Only the headers can show that, because a custom transport that
// wraps `fetch` passes on nothing else.
// So a router's JSON or plain text without any of those headers passes for a mock's, and with status 200 a call such as
// a cancel seems to have succeeded. An enqueue checks the body too.
//
// The tunnel's probe and the ports of workers have no Skein-Index, so their callers check a success by its text or hash.

import { fromProblem, isErrorCode, SkeinError, type ErrorCode, type Problem } from "./errors.ts";
import { wasPathDecoded } from "./old-messages.ts";

export interface Head {
  readonly status: number;
  header(name: string): string | null | undefined;
  /** Skein has read it from a socket, so it is not a mock's. */
  readonly isReceived?: boolean | undefined;
}

/** Servers and proxies add these automatically. Content-Length is not among them, because mock libraries add it too. */
const serverHeaders = ["date", "server", "via", "connection"];
const mockedCodes: Readonly<Record<number, ErrorCode>> = {
  401: "unauthorized",
  404: "not_found",
  421: "wrong_host",
  500: "internal",
  501: "internal",
};

/** To its caller, this is a failed connection. The request may have taken effect. */
export class ForeignResponse extends Error {
  readonly status: number;

  constructor(head: Head, body: string) {
    super(`a proxy or another program sent ${describeResponse(head, body)}`);
    this.status = head.status;
  }
}

export const foreignResponseHint =
  "Check the address, and any router in front of the masters. It must pass their responses unchanged, with all Skein-* headers.";

/** Whether a master has served the request. Otherwise, read the body and pass it to `refusalIn`. */
export function isSuccess(head: Head): boolean {
  return head.status < 300 && isFromMaster(head);
}

/** The one route that needs no token reveals no index, and signs its response instead (D22). */
export function isFromMaster(head: Head, body = ""): boolean {
  if (head.status >= 300) return problemIn(body) !== undefined;
  return Boolean(head.header("skein-index") ?? head.header("skein-signature")) || isMocked(head);
}

/** Some routers add no header of their own, so a redirect or an HTML page never counts as a mock's response. */
function isMocked(head: Head): boolean {
  if (head.isReceived || head.status < 200 || (head.status >= 300 && head.status < 400))
    return false;
  if (/html/i.test(head.header("content-type") ?? "")) return false;
  return !serverHeaders.some((name) => head.header(name));
}

/**
 * Returns the error that a mock means by a `code` without a `type`, or by a status alone. With `mayBeRouter`, a bare
 * status is left to `refusalIn`, because the mock may be imitating a router.
 */
export function mockedRefusal(
  head: Head,
  body: string,
  mayBeRouter: boolean,
): SkeinError | undefined {
  if (!isMocked(head) || problemIn(body)) return undefined;
  const { status } = head;
  const fields = fieldsIn(body);
  if (isErrorCode(String(fields.code))) return fromProblem(fields, retryAfterOf(head));
  if (mayBeRouter || status === 413 || status === 429 || status >= 502) return undefined;
  const code = mockedCodes[status] ?? "bad_request";
  return fromProblem({ code, detail: describeResponse(head, body) });
}

/**
 * Returns the error in a response that is not a success. It is a master's, or a router's limit on the size or the rate
 * of requests. `path` is that of the request.
 * @throws ForeignResponse for any other response
 */
export function refusalIn(head: Head, body: string, path = ""): SkeinError {
  if (!isFromMaster(head, body) && head.status !== 413 && head.status !== 429)
    throw new ForeignResponse(head, body);
  const error = errorIn(head, body) ?? routerLimit(head, body);
  if (!wasPathDecoded(error, path)) return error;
  const message = "A proxy has decoded %2F in the request's path, so the master found no route.";
  return new SkeinError("bad_request", message, {
    hint: "Make the proxy pass the path unchanged, or use ids and names without a slash. In nginx, write proxy_pass without a trailing slash.",
    cause: error,
  });
}

/** Returns the error that a master or a gateway has described, if the body is one. */
export function errorIn(head: Head, body: string): SkeinError | undefined {
  const problem = problemIn(body);
  return problem && fromProblem(problem, retryAfterOf(head));
}

/** A proxy may pass only the routes that it knows. The caller of a route that has an older substitute then uses that. */
export function asBlockedRoute(error: unknown): SkeinError | undefined {
  if (!(error instanceof ForeignResponse) || ![403, 404, 405].includes(error.status))
    return undefined;
  const message = `The route may be blocked: ${error.message}`;
  return new SkeinError("not_found", message, { hint: foreignResponseHint, cause: error });
}

/** The status, and the target of a redirect, the title of a page or the start of any other body. */
export function describeResponse(head: Head, body: string): string {
  // In a browser, a redirect has status 0.
  if (head.status === 0) return "a redirect";
  // The query of a login page may contain a secret.
  const target = head.header("location")?.split("?", 1)[0];
  const said = target ?? /<title>([^<]*)/i.exec(body)?.[1] ?? body;
  const excerpt = said.slice(0, 200).replace(/\s+/g, " ").trim();
  return `status ${head.status}${excerpt && `: ${excerpt}`}`;
}

/** Explains a 413 or a 429 that is not Skein's. */
export function routerLimit(head: Head, body: string): SkeinError {
  if (head.status === 429) {
    const detail = `A proxy in front of the master rejected the request with ${describeResponse(head, body)}`;
    const hint = "Retry later, or raise the proxy's rate limit.";
    return fromProblem({ code: "overloaded", detail, hint }, retryAfterOf(head));
  }
  const message =
    "A proxy in front of the master rejected the request body as too large (status 413).";
  return new SkeinError("too_large", message, {
    hint: "Raise the proxy's body limit to 20 MB. In nginx, that is client_max_body_size.",
  });
}

function retryAfterOf(head: Head): number | undefined {
  const seconds = Number(head.header("retry-after"));
  return Number.isFinite(seconds) && seconds > 0 ? seconds : undefined;
}

/** A router's error may be a problem document too, even with one of Skein's codes. */
function problemIn(body: string): Partial<Problem> | undefined {
  const problem = fieldsIn(body);
  return String(problem.type).startsWith("urn:skein:") ? problem : undefined;
}

/** The fields are checked where they are used: an unknown code becomes "internal". */
function fieldsIn(body: string): Partial<Problem> {
  try {
    return Object(JSON.parse(body));
  } catch {
    return {}; // It is a page, or was truncated.
  }
}

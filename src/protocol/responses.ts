// Decides whether an HTTP response came from a master or from an intermediary. Every caller uses this check (I22).
//
// A router can respond with any status: a redirect to its maintenance page, that page with 200, or a 404 while it has
// no instance. So the status proves nothing. Masters add Skein-Index to the responses of all routes,
// and describe every error, even one from before routing, in a problem document whose type is Skein's.
//
// The tunnel's probe and the ports of workers have no Skein-Index, so their callers check a success by its text or hash.

import { fromProblem, SkeinError, type Problem } from "./errors.ts";

export interface Head {
  readonly status: number;
  header(name: string): string | null | undefined;
}

/**
 * A response that did not come from a master. Callers treat it as a failed connection, because the request may have taken
 * effect.
 */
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

/** The only route that needs no token does not reveal the index. It signs its response instead (D22). */
export function isFromMaster(head: Head, body = ""): boolean {
  if (head.status >= 300) return problemIn(body) !== undefined;
  return Boolean(head.header("skein-index") ?? head.header("skein-signature"));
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

/**
 * A proxy may forward only the routes that it knows. If it blocks a route that has a simpler substitute, the caller falls
 * back to the substitute.
 */
export function asBlockedRoute(error: unknown): SkeinError | undefined {
  if (!(error instanceof ForeignResponse) || ![403, 404, 405].includes(error.status))
    return undefined;
  const message = `The route may be blocked: ${error.message}`;
  return new SkeinError("not_found", message, { hint: foreignResponseHint, cause: error });
}

/** Describes a response by its status, followed by a redirect's target, a page's title or the start of any other body. */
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
  try {
    // The other fields are checked where they are used: an unknown code becomes "internal".
    const problem: Partial<Problem> = Object(JSON.parse(body));
    return String(problem.type).startsWith("urn:skein:") ? problem : undefined;
  } catch {
    return undefined; // It is a page, or was truncated.
  }
}

/** A client matches this text to detect that a proxy has rewritten a path, so masters must not change it. */
export const noRouteText = "There is no route";

/** Masters quote the first 200 characters of the path that has reached them. */
function wasPathDecoded(error: SkeinError, path: string): boolean {
  const hasEncodedSlash = (text: string) => /^[^?]*%2F/i.test(text);
  const { message } = error;
  return (
    message.startsWith(noRouteText) &&
    hasEncodedSlash(path.slice(0, 200)) &&
    !hasEncodedSlash(message)
  );
}

// Sends API errors as problem documents (RFC 9457), with the request's id and never with a stack trace.
// Unexpected errors are logged under the same id.

import type { FastifyReply, FastifyRequest } from "fastify";
import type { ServerResponse } from "node:http";
import { resendHeader } from "../../../lib/http/request.ts";
import { isFull, SkeinError, toProblem } from "../../../protocol/errors.ts";
import type { ErrorCode, Problem } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { routes } from "../../../protocol/routes.ts";
import { sizeText } from "../../../text/format.ts";
import { bearerOf } from "../../access/bearer.ts";
import { adviceOnEngine, journalFailure } from "../../masters/leading/known-leader.ts";
import type { Master } from "../../wiring/parts.ts";
import { closeAfter } from "./lingering-close.ts";
import { isProxied } from "./proxied.ts";

/** The part of a request that exists on a link too. */
export type BareRequest = Pick<
  FastifyRequest,
  "id" | "method" | "url" | "headers" | "query" | "raw" | "protocol"
>;

export const problemType = "application/problem+json";

export function sendProblem(reply: FastifyReply, error: SkeinError, status?: number): FastifyReply {
  const problem = problemOf(error, reply.request.id);
  const seconds = retryAfterOf(problem.status, error.details.retryAfter);
  if (seconds !== undefined) reply.header("retry-after", seconds);
  return reply
    .code(status ?? problem.status)
    .header("content-type", problemType)
    // Send bytes. For a string, Fastify would add a charset, which this media type does not have.
    .send(Buffer.from(JSON.stringify(status === undefined ? problem : { ...problem, status })));
}

/** Sends a problem on a response that Fastify does not manage. */
export function sendRawProblem(
  response: ServerResponse,
  error: SkeinError,
  instance: string,
): void {
  const problem = problemOf(isProxied(response.req) ? withoutLeader(error) : error, instance);
  const { retryAfter = 1 } = error.details;
  // If another instance can serve the request, a client has nothing to wait for.
  if (problem.status === 503 && !response.hasHeader(resendHeader)) {
    response.setHeader("retry-after", Math.max(1, Math.ceil(retryAfter)));
  }
  response.writeHead(problem.status, { "content-type": problemType });
  response.end(JSON.stringify(problem));
}

/** The value of a problem's Retry-After header, if it has one. */
export function retryAfterOf(status: number, seconds: number | undefined): number | undefined {
  if (seconds === undefined) return status === 503 ? 1 : undefined;
  return Math.max(1, Math.ceil(seconds));
}

/** Fastify's error handler. */
export function createErrorHandler(master: Master) {
  return (error: unknown, request: FastifyRequest, reply: FastifyReply): void => {
    // The rest of the body may still arrive, and would be misread as the next request.
    if (!request.raw.complete) closeAfter(reply.raw);
    sendProblem(reply, explainFailure(master, toSkeinError(error, request) ?? error, request));
  };
}

/** Logs the failure of an admitted request if it is unexpected or a refusal, and returns the error for the client. */
export function explainFailure(master: Master, error: unknown, request: BareRequest): SkeinError {
  const known = error instanceof SkeinError ? error : undefined;
  if (known?.code === "ambiguous" && bearerOf(request.raw).scope) return ambiguousForApp();
  if (!known || known.kind.status === 500) {
    const { id: requestId, method, url } = request;
    master.log.error("request failed", { requestId, method, url, error: known?.cause ?? error });
  }
  if (known?.code === "forbidden" || known?.code === "unauthorized") {
    const refused = { code: known.code, detail: known.message, instance: request.id };
    master.refusals.request(request.raw, refused, bearerOf(request.raw).name);
  }
  const failure = known
    ? withEngineAdvice(master, blockedIfFull(master, request, known))
    : new SkeinError("internal", "The master failed to process the request.");
  const told = withCodeAdvice(master, failure);
  // The client of a proxy cannot reach the leader's own address.
  if (isProxied(request.raw)) return withoutLeader(told);
  // Plain HTTP comes from this machine, so that client can reach a leader here on loopback too.
  return request.protocol === "http" ? withLeaderAt(master.nearest, told) : told;
}

/** Lists no matches, because they may be the jobs of other apps (D18). */
export function ambiguousForApp(): SkeinError {
  return new SkeinError("ambiguous", "The prefix is ambiguous: it matches several jobs.");
}

/**
 * If a running task's request was refused for lack of capacity, returns an error that makes the task wait and retry
 * (D12).
 */
export function blockedIfFull(
  { loop, health, memory }: Pick<Master, "loop" | "health" | "memory">,
  request: BareRequest,
  error: SkeinError,
): SkeinError {
  // Any other overload may last until the caller itself has ended.
  const isCongested = loop.inboxBytes >= limits.inboxBytesMax || memory.isCongested();
  const taskToken =
    isFull(error) || (error.code === "overloaded" && isCongested)
      ? bearerOf(request.raw).taskToken
      : undefined;
  return taskToken ? loop.peek((state) => health.blocked.block(state, taskToken, error)) : error;
}

const ofJournal: ReadonlySet<ErrorCode> = new Set(["stalled", "not_leading", "outcome_unknown"]);

/**
 * Adds the journal's failure and its remedy to the errors that it causes. On the last surviving machine of three, for
 * example, the usual hints of these errors do not help.
 */
export function withEngineAdvice(
  master: Pick<Master, "journal" | "loop" | "leadership">,
  error: SkeinError,
): SkeinError {
  const { code, details } = error;
  if (!ofJournal.has(code)) return error;
  const failure = journalFailure(master);
  const advice = failure?.todo ?? adviceOnEngine(master);
  if (advice === undefined) return error;
  const isSaid = !failure || error.message.includes(failure.text);
  const message = isSaid ? error.message : `${error.message} ${failure.text}`;
  // A change whose outcome is unknown must still be repeated with its key.
  return new SkeinError(code, message, {
    ...details,
    hint: code === "outcome_unknown" ? `${error.hint} ${advice}` : advice,
  });
}

/** A master whose code files are missing fails in many ways, and none of them is a bug to report. */
function withCodeAdvice({ code }: Pick<Master, "code">, error: SkeinError): SkeinError {
  if (error.kind.status !== 500 || !code?.hasChanged()) return error;
  const message = `${error.message} The master's code was deleted or changed while it was running.`;
  const hint = code.isLaunched
    ? "Run `skein master --ensure` in the current release, or wait until the application has replaced the master. Then try again."
    : "Restart the master from a complete installation, and try again.";
  return new SkeinError(error.code, message, { ...error.details, hint });
}

function withLeaderAt(nearest: (address: string) => string, error: SkeinError): SkeinError {
  const { code, message, hint, details } = error;
  if (details.leader === undefined) return error;
  return new SkeinError(code, message, { ...details, hint, leader: nearest(details.leader) });
}

function withoutLeader({ code, message, hint, details }: SkeinError): SkeinError {
  const { leader: _, ...rest } = details;
  return new SkeinError(code, message, { ...rest, hint });
}

export function problemOf(error: SkeinError, instance: string): Problem {
  const { code, message, hint, details } = error;
  return toProblem(new SkeinError(code, message, { ...details, hint, instance }));
}

const inputLimit = `An input can have at most ${sizeText(limits.enqueueInputBytesMax)} as JSON.`;
const eventLimit = `An event can have at most ${sizeText(limits.jobEventBytesMax)} as JSON.`;
/** These limits are reported for the value that the caller has passed, because the caller never sees the request's body. */
const valueLimits = new Map<string | undefined, string>([
  [routes.enqueue.path, inputLimit],
  [routes.setSchedule.path, inputLimit],
  [routes.sendEvent.path, eventLimit],
  [routes.sendNamedEvent.path, eventLimit],
]);

export function bodyTooLarge(bytesMax: number, path?: string): SkeinError {
  const message = `The body exceeds this route's limit of ${bytesMax} bytes.`;
  if (path === routes.setService.path) {
    const hint = "Put large values in files, and deploy them with --dir.";
    return new SkeinError("too_large", message, { hint });
  }
  const valueLimit = valueLimits.get(path);
  if (valueLimit === undefined) return new SkeinError("too_large", message);
  return new SkeinError("too_large", `${message} ${valueLimit}`, {
    hint: "Store larger data elsewhere, and pass a reference to it. Send large values in separate requests.",
    final: true,
  });
}

/** Translates Fastify's errors. Returns undefined for an unexpected error. */
function toSkeinError(error: unknown, request: FastifyRequest): SkeinError | undefined {
  if (error instanceof SkeinError) return error;
  if (!(error instanceof Error)) return undefined;
  // Whatever was reading the body rethrows the error of a connection that closed, which is no failure of the master.
  if (error === request.raw.errored)
    return new SkeinError("bad_request", "The connection closed before the request was complete.");
  const { code, statusCode } = error as Error & { code?: string; statusCode?: number };
  if (code === "FST_ERR_CTP_INVALID_MEDIA_TYPE") {
    return new SkeinError("unsupported_media", "The request's content type is not supported.");
  }
  if (statusCode === undefined || statusCode >= 500) return undefined;
  return new SkeinError("bad_request", error.message);
}

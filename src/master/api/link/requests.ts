// Serves the requests of one link. Each passes the same checks as over HTTP, in the same order, and reaches the same
// handler, log and metrics. Only Node's HTTP parser and Fastify are left out.

import { IncomingMessage } from "node:http";
import { parse as parseQuery } from "node:querystring";
import { z } from "zod";
import { SkeinError, type Problem } from "../../../protocol/errors.ts";
import type { Route } from "../../../protocol/route.ts";
import { routes } from "../../../protocol/routes.ts";
import { jobPathPattern } from "../../../protocol/routes/link.ts";
import type { JobRoute, LinkedRoute, RequestHead } from "../../../protocol/routes/link.ts";
import { bearerOf, type Bearer } from "../../access/bearer.ts";
import type { AuthCheck } from "../http/auth.ts";
import { bodyBytesMax, bodyOf, parse, runHandler, runOnce, tooLate } from "../http/bind.ts";
import type { LineSink } from "../http/body-stream.ts";
import { confirmLead } from "../http/final-answers.ts";
import { answered, JsonText, type ApiContext, type Handlers } from "../http/handler.ts";
import type { LinkedCall, LinkedHandler } from "../http/handler.ts";
import { bodyTooLarge, explainFailure, problemOf, problemType } from "../http/problems.ts";
import { retryAfterOf, type BareRequest } from "../http/problems.ts";
import { checkQueryNames } from "../http/query-names.ts";
import { MemoryClaim } from "../http/request-memory.ts";
import { parseBody, parseJson } from "../http/validation.ts";
import { isPublic } from "../http/proxied.ts";
import { pulseHeaders, whenDeposed } from "../http/stream-response.ts";
import { withPulses } from "../jobs/end-stream.ts";
import type { LinkAuth } from "./link-auth.ts";
import type { LinkResponse } from "./link-response.ts";

export interface LinkedRequest extends Omit<RequestHead, "method" | "sameToken"> {
  readonly name: LinkedRoute;
  readonly query: string | undefined;
  readonly body: Uint8Array;
}

export interface RequestsOptions {
  readonly context: ApiContext;
  readonly handlers: Handlers;
  readonly checkAuth: AuthCheck;
  readonly newId: () => string;
  readonly answerMs: number;
}

/** A request whose turn has come. */
export interface Turn {
  readonly linked: LinkedRequest;
  readonly response: LinkResponse;
  /** The link's reason not to handle the request. */
  readonly refusal: SkeinError | undefined;
  /** Called when the request has passed the auth check. */
  readonly onAdmitted: () => void;
  readonly onQueued: () => void;
}

const stepsBody = z.compile(routes.attemptSteps.body);
const waitBody = z.compile(routes.waitJobs.body);

/** It always ends the response, because an error is a response too. */
export async function serveRequest(
  options: RequestsOptions,
  auth: LinkAuth,
  turn: Turn,
): Promise<void> {
  const { context, answerMs } = options;
  const { linked, response } = turn;
  const { name, headers } = linked;
  const { authorization } = headers;
  const raw = auth.known(name, authorization) ?? (await auth.check(name, authorization));
  if (!(raw instanceof IncomingMessage)) return endWithProblem(response, raw, {});
  turn.onAdmitted();
  const request = requestOf(raw, linked, options.newId());
  const fail = (thrown: unknown) => {
    const error = explainFailure(context.master, thrown, request);
    const problem = problemOf(error, request.id);
    endWithProblem(response, problem, context.reads.headers(), error.details.retryAfter);
  };
  const timeOutAfter = (ms: number) =>
    context.clock.after(ms, () => fail(tooLate(request.method, ms)));
  let cancel = timeOutAfter(answerMs);
  const cancelTimeout = () => cancel();
  const extendTimeout = (ms: number) => {
    cancel();
    cancel = timeOutAfter(answerMs + ms);
  };
  const claim = new MemoryClaim(context.memory);
  try {
    if (turn.refusal) throw turn.refusal;
    checkQueryNames(routes[name], request.query);
    if (linked.body.length > bodyBytesMax(name)) throw bodyTooLarge(bodyBytesMax(name));
    claim.holdBody(linked.body.length);
    const bearer = bearerOf(raw);
    const checking = context.reads.checkSeen(request, linked.body.length);
    if (checking) await checking;
    const answer = await handle(options, turn, {
      request,
      bearer,
      claim,
      cancelTimeout,
      extendTimeout,
    });
    endWithJson(context, response, answer);
  } catch (thrown) {
    fail(thrown);
  } finally {
    claim.release();
    cancelTimeout();
  }
}

function requestOf(raw: IncomingMessage, linked: LinkedRequest, id: string): BareRequest {
  const [{ method }, { path: url }] = [routes[linked.name], linked];
  const query = linked.query === undefined ? {} : parseQuery(linked.query);
  const protocol = "encrypted" in raw.socket ? "https" : "http";
  return { id, method, url, headers: linked.headers, query, raw, protocol };
}

interface Admitted {
  readonly request: BareRequest;
  readonly bearer: Bearer;
  readonly claim: MemoryClaim;
  readonly cancelTimeout: () => void;
  readonly extendTimeout: (ms: number) => void;
}

function handle(
  options: RequestsOptions,
  { linked: { name, query: queryText, body: bytes }, response, onQueued }: Turn,
  { request, bearer, claim, cancelTimeout, extendTimeout }: Admitted,
): Promise<unknown> {
  const { context, handlers } = options;
  const params = undefined;
  const respond = (answer: unknown) => endWithJson(context, response, answer);
  const beginWait = (route: WaitingRoute) => {
    const stop = () => response.stop();
    const query = waitQueryOf(route, queryText, request);
    if (bearer.party !== "master") response.onStop(context.requests.watch(bearer, stop));
    if (isPublic(request.raw)) response.onStop(whenDeposed(context, stop));
    return query;
  };
  switch (name) {
    case "enqueue": {
      const [query, body] = [undefined, undefined];
      const call = { bearer, params, query, body, bytes, claim, request, onQueued, respond };
      return runHandler(context, handlers, name, call, () => handlers[name](context, call));
    }
    case "attemptSteps": {
      const body = parseBody(stepsBody, parseJson(bytes, claim));
      const query = queryText === undefined ? {} : beginWait(name);
      if (query.wait) extendTimeout(query.wait);
      const call = { bearer, params, query, body, bytes, claim, request, respond, poll: response };
      return runHandler(context, handlers, name, call, () => handlers[name](context, call));
    }
    case "waitJobs": {
      const query = beginWait(name);
      const body = parseBody(waitBody, parseJson(bytes, claim));
      const streamLines = (produce: Produce) => {
        cancelTimeout();
        return endWithLines(context, response, produce);
      };
      const call = { bearer, params, query, body, bytes, claim, request, streamLines };
      return runHandler(context, handlers, name, call, () => handlers[name](context, call));
    }
    case "namedJob":
    case "changeNamedJob":
    case "cancelNamedJob":
    case "sendNamedEvent":
    case "jobCounts":
    case "jobs":
      return handleForJob(options, name, { bearer, bytes, claim, request });
  }
}

async function handleForJob(
  { context, handlers }: RequestsOptions,
  name: JobRoute,
  given: Pick<LinkedCall<JobRoute>, "bearer" | "bytes" | "claim" | "request">,
): Promise<unknown> {
  const { request, bytes, claim } = given;
  // The patterns of the paths admit only strong reads.
  const { strong: _, atLeast: index = 0, ...own } = Object(request.query);
  const atLeast = Number(index);
  if (atLeast > context.master.loop.durableIndex)
    await context.reads.ready({ strong: true, atLeast });
  context.reads.checkArchive(request.url);
  const route: Route = routes[name];
  const params = parse(route.params, paramsOf(request.url), "The address");
  const query = parse(route.query, own, "The query");
  // The casts are safe: `call` was validated by the same table entry that types the handler.
  const call = {
    ...given,
    params,
    query,
    body: bodyOf(name, bytes, claim),
  } as LinkedCall<JobRoute>;
  const serve = () => (handlers[name] as LinkedHandler<JobRoute>)(context, call);
  const run = async () => runHandler(context, handlers, name, call, serve);
  return request.method === "GET"
    ? whileConfirming(context, run)
    : runOnce(context, name, call, run);
}

/** A strong read (L5) that runs while the journal confirms the lead, instead of afterwards. */
async function whileConfirming(context: ApiContext, read: () => Promise<unknown>) {
  const confirmed = confirmLead(
    context,
    context.master.loop.peek(({ term }) => term),
  );
  const answer = read();
  // The refusal of a master that no longer leads takes precedence.
  answer.catch(() => {});
  await confirmed;
  return answer;
}

function paramsOf(path: string): Record<string, string> {
  const [, task = "", id = "", , name] = jobPathPattern.exec(path) ?? [];
  try {
    const params = { task: decodeURIComponent(task), id: decodeURIComponent(id) };
    return name === undefined ? params : { ...params, name: decodeURIComponent(name) };
  } catch (cause) {
    throw new SkeinError("bad_request", "The address has an invalid escape sequence.", { cause });
  }
}

type WaitingRoute = "attemptSteps" | "waitJobs";
type WaitQuery = Readonly<{ wait?: number }>;

/** Nearly all requests of a route have the same query. */
const lastQueries = new Map<WaitingRoute, { text: string | undefined; query: WaitQuery }>();

function waitQueryOf(route: WaitingRoute, text: string | undefined, request: BareRequest) {
  const last = lastQueries.get(route);
  if (last && last.text === text) return last.query;
  // The cast is safe, because the route's schema has validated the query.
  const query = parse(routes[route].query, request.query, "The query") as WaitQuery;
  lastQueries.set(route, { text, query });
  return query;
}

function endWithJson({ reads }: ApiContext, response: LinkResponse, answer: unknown): void {
  if (response.isEnded) return;
  const headers = reads.headers();
  headers["content-type"] = "application/json";
  if (answer instanceof JsonText)
    response.end({ status: answer.status ?? 200, headers }, String(answer.text));
  else response.end({ status: 200, headers }, JSON.stringify(answer));
}

type Produce = (sink: LineSink) => Promise<void>;

async function endWithLines(
  context: ApiContext,
  response: LinkResponse,
  produce: Produce,
): Promise<typeof answered> {
  const head = { status: 200, headers: Object.assign(context.reads.headers(), pulseHeaders) };
  head.headers["content-type"] = "application/x-ndjson";
  response.end(head, await response.stream(head, (sink) => produce(withPulses(context, sink))));
  return answered;
}

function endWithProblem(
  response: LinkResponse,
  problem: Problem,
  headers: Record<string, string>,
  retryAfter?: number,
): void {
  const { status } = problem;
  const seconds = retryAfterOf(status, retryAfter);
  if (seconds !== undefined) headers["retry-after"] = String(seconds);
  headers["content-type"] = problemType;
  response.end({ status, headers }, JSON.stringify(problem));
}

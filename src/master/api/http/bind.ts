// Binds the route table to its handlers, and validates each request against its route's schemas.

import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { z } from "zod";
import type { Clock } from "../../../lib/clock.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { waitQuery } from "../../../protocol/routes/time-queries.ts";
import { limits } from "../../../protocol/limits.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import type { Route } from "../../../protocol/route.ts";
import { readQuery, routes, type ReadQuery, type RouteName } from "../../../protocol/routes.ts";
import { receiptsHeader } from "../../../protocol/headers/own-headers.ts";
import { jobRouteOf, linkedRoutes, linkHeader } from "../../../protocol/routes/link.ts";
import { may } from "../../../protocol/access/may.ts";
import { bearerOf, isAmong, type Access } from "../../access/bearer.ts";
import { sentKeyOf, type Try } from "../resends/receipts.ts";
import { checkNotRefused } from "./failing-journal.ts";
import { asLeader, dependsOnState } from "./final-answers.ts";
import { chosenFields, isUnchanged, preferredWaitMs, withFields } from "./get-response.ts";
import { acts, recordingRoutes, type Router } from "./guard.ts";
import { answered, JsonText, rawRoutes } from "./handler.ts";
import type { ApiContext, Call, GuardedCall, Handler, Handlers } from "./handler.ts";
import { checkQueryNames } from "./query-names.ts";
import { askedPointInTime, looksBack } from "./reads.ts";
import { readBody } from "./request-body.ts";
import { MemoryClaim } from "./request-memory.ts";
import { parseBody, parseJson, schemaError } from "./validation.ts";

const jsonType = "application/json; charset=utf-8";

export interface BindOptions {
  readonly router: Router;
  readonly submitBytesMax: number;
  /** A request times out after this long, plus any wait that it asked for (P6). */
  readonly answerMs: number;
}

/** These routes have no timeout, because their duration depends on the amount of data. */
const unbounded = new Set<RouteName>([
  "putPayload",
  "postPayload",
  "checkUpload",
  "keep",
  "save",
  "retryJob",
  "cancelJobs",
  "releaseJobs",
  "retryJobs",
  "deleteJob",
  "deleteJobs",
  "eraseTenant",
  // The point-in-time process has a timeout of its own.
  "whatIf",
  "incidents",
  "report",
]);

const submits = new Set<RouteName>(["submit", "submitJobs", "enqueue"]);

/** Every route but a GET runs `asLeader`, unless it is listed here. */
const unconfirmed = new Set<RouteName>([
  // These routes confirm leadership themselves.
  ...submits,
  "keep",
  "namedResults",
  "poolBeat",
  "gatewayBeat",
  // These only read, or change nothing in the journal.
  "probe",
  "waitJobs",
  "findCached",
  "whatIf",
  "loginCode",
  "pushLogs",
  "putPayload",
  "postPayload",
  "checkUpload",
  "putSmallPayloads",
  // These concern the sender's own attempt. An attempt that a deposed leader sees as ended has ended for its successor
  // too.
  "attemptSteps",
  "waits",
  "save",
  // Its answer comes from a master that no longer leads.
  "stepDown",
]);

/** Every other route that runs `asLeader` has receipts. These recognize a resend by the state alone. */
const withoutReceipts = new Set<RouteName>([
  // Their wait ends when the connection closes, so a resend must do its own waiting.
  "setService",
  "removeService",
  // Its caller repeats it to learn what has happened since.
  "eraseTenant",
  // A spent invitation passes the auth check, so the handler must see every try.
  "join",
]);

const bytesMax: Partial<Record<RouteName, number>> = {
  declareTasks: limits.manifestBytesMax + limits.requestBodyBytesMax,
  submitJobs: limits.groupBytesMax,
  enqueue: limits.enqueueBytesMax,
  namedResults: limits.groupBytesMax,
  waitJobs: limits.groupBytesMax,
  part: limits.partBytesMax,
  // A client may escape each character of an event as six. A slot's values are JSON inside JSON.
  sendEvent: 6 * limits.jobEventBytesMax,
  sendNamedEvent: 6 * limits.jobEventBytesMax,
  attemptSteps: 6 * limits.partBytesMax,
  putSmallPayloads: 2 * limits.smallPayloadsMax * limits.blobBytesAbove,
  setService: limits.deployBytesMax,
  setSchedule: limits.enqueueBytesMax,
  gatewayBeat: limits.beatBytesMax,
  probe: limits.probeBytesMax + limits.requestBodyBytesMax,
};

/** How deep in a route's body the user's values begin. */
const valueLevels: Partial<Record<RouteName, number>> = {
  sendEvent: 1,
  sendNamedEvent: 1,
  setSchedule: 2,
};

export function bindRoutes(
  app: FastifyInstance,
  context: ApiContext,
  handlers: Handlers,
  { router, submitBytesMax, answerMs }: BindOptions,
): void {
  addParsers(app, context);
  app.addHook("onSend", (request, reply, _payload, done) => {
    reply.headers(context.reads.headers()).header(receiptsHeader, "1");
    if (offersLink(request, reply)) reply.header(linkHeader, "1");
    done();
  });
  // The cast is safe: the table's keys are the route names.
  for (const name of Object.keys(routes) as RouteName[]) {
    const route: Route = routes[name];
    router.route(accessTo(name), {
      method: route.method,
      // The router needs a literal colon doubled, as in jobs:cancel.
      url: route.path.replace(/(?<!\/):/g, "::"),
      // HEAD is pointless for a stream, which has no known length.
      exposeHeadRoute:
        route.method === "GET" &&
        (route.gives === undefined || name === "payload" || name === "kept"),
      bodyLimit: name === "submit" ? submitBytesMax : bodyBytesMax(name),
      onRequest: checkType(route),
      handler: unbounded.has(name)
        ? (request, reply) => handle(context, handlers, name, request, reply)
        : (request, reply) =>
            bounded(
              context.clock,
              handle(context, handlers, name, request, reply),
              request,
              reply,
              answerMs,
            ),
    });
  }
}

/** A viewer may read a job, but may not open a link. */
function offersLink({ method, url, raw }: FastifyRequest, { statusCode }: FastifyReply): boolean {
  if (linkedRoutes.has(url)) return true;
  return (
    statusCode < 300 && Boolean(jobRouteOf(url, method)) && isAmong(bearerOf(raw), may.produce)
  );
}

export function accessTo(name: RouteName): Access {
  const { may }: Route = routes[name];
  return { may, act: acts[name] ?? "do this", recordsSteps: recordingRoutes.has(name) };
}

export function bodyBytesMax(name: Exclude<RouteName, "submit">): number {
  return bytesMax[name] ?? limits.requestBodyBytesMax;
}

/** Keeps bodies as bytes, so that each route can parse its own. */
function addParsers(app: FastifyInstance, { memory }: ApiContext): void {
  app.removeAllContentTypeParsers();
  for (const type of ["application/json", "application/x-ndjson"]) {
    app.addContentTypeParser(type, (request, _stream, done) => readBody(memory, request, done));
  }
  app.addContentTypeParser("application/octet-stream", (_request, _stream, done) =>
    done(null, undefined),
  );
}

function checkType(route: Route) {
  const takes = route.takes ?? (route.body === undefined ? [] : ["application/json"]);
  const takesAny = takes.includes("*/*");
  return (request: FastifyRequest, _reply: FastifyReply, done: (error?: Error) => void): void => {
    if (takesAny) {
      // This keeps Fastify from reading the body. The handler finds the real type in `headersDistinct`.
      request.raw.headers["content-type"] = "application/octet-stream";
      return done();
    }
    const { "content-type": type, "content-length": length = "0" } = request.headers;
    if (type !== undefined && takes.includes(type)) return done();
    const hasBody = length !== "0" || request.headers["transfer-encoding"] !== undefined;
    if (!hasBody && type === undefined) return done();
    const plain = type?.split(";", 1)[0]?.trim().toLowerCase() ?? "none";
    if (takes.includes(plain) || (!hasBody && takes.length === 0)) return done();
    const wanted = takes.length === 0 ? "no body" : takes.join(" or ");
    const message = `This route expects ${wanted}, not ${JSON.stringify(plain)}.`;
    done(new SkeinError("unsupported_media", message, { hint: `Send ${wanted}.` }));
  };
}

function handle(
  context: ApiContext,
  handlers: Handlers,
  name: RouteName,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<unknown> {
  const claim = new MemoryClaim(context.memory);
  return serveRoute(context, handlers, name, { request, reply, claim }).finally(() =>
    claim.release(),
  );
}

async function serveRoute(
  context: ApiContext,
  handlers: Handlers,
  name: RouteName,
  { request, reply, claim }: Pick<Call<RouteName>, "request" | "reply" | "claim">,
): Promise<unknown> {
  const route: Route = routes[name];
  const pointInTime = askedPointInTime(name, request, reply);
  checkQueryNames(route, request.query);
  const bytes = request.body instanceof Uint8Array ? request.body : new Uint8Array(0);
  claim.holdBody(bytes.length);
  const checking = context.reads.checkSeen(request, bytes.length);
  if (checking) await checking;
  if (route.method === "GET") {
    const wanted = parse(readQuery, request.query, "The query") as ReadQuery;
    await context.reads.ready(wanted);
  }
  context.reads.checkArchive(route.path);
  const query = parse(route.query, ownQuery(route, request, reply), "The query");
  const fields = chosenFields(route, query);
  const call = {
    bearer: bearerOf(request.raw),
    params: parse(route.params, request.params, "The address"),
    query,
    body: bodyOf(name, bytes, claim),
    bytes,
    claim,
    request,
    reply,
  };
  // The casts are safe: `call` was validated by the same table entry that types the handler.
  const typed = call as Call<RouteName>;
  const serve = () =>
    pointInTime
      ? handlers.atPointInTime(context, pointInTime, typed)
      : (handlers[name] as Handler<RouteName>)(context, typed);
  const run = () => runHandler(context, handlers, name, call, serve);
  const answer = await runOnce(context, name, typed, run);
  if (answer === answered) return reply;
  const status = answer instanceof JsonText ? answer.status : undefined;
  reply.code(status ?? route.status ?? 200).header("content-type", jsonType);
  const text =
    answer instanceof JsonText ? answer.text : JSON.stringify(withFields(answer, fields));
  return route.method === "GET" && isUnchanged(request, reply, text) ? reply.send() : text;
}

export function bodyOf(name: RouteName, bytes: Uint8Array, claim: MemoryClaim): unknown {
  const { body }: Route = routes[name];
  if (!body || rawRoutes.some((raw) => raw === name)) return undefined;
  return parseBody(body, parseJson(bytes, claim, valueLevels[name]));
}

export function hasReceipts(name: RouteName): boolean {
  return routes[name].method !== "GET" && !unconfirmed.has(name) && !withoutReceipts.has(name);
}

/** Calls `run`, unless an earlier try of the request has left a receipt (K16). */
export function runOnce(
  { receipts }: ApiContext,
  name: RouteName,
  call: Try,
  run: () => Promise<unknown>,
): Promise<unknown> {
  if (!sentKeyOf(call) || !hasReceipts(name)) return run();
  const respond = async () => JSON.stringify(await run());
  return receipts.once(call, respond, dependsOnState).then((text) => new JsonText(text));
}

/** Calls `serve` under the rules that apply to a valid request, whether it came over HTTP or on a link. */
export function runHandler(
  context: ApiContext,
  handlers: Handlers,
  name: RouteName,
  call: GuardedCall & Pick<Call<RouteName>, "bearer" | "bytes">,
  serve: () => Promise<unknown>,
): Promise<unknown> {
  const { scope } = call.bearer;
  const run = () => {
    context.reads.hearWitness(call.request);
    const guarding = scope && handlers.guardScope(context, scope, name, call);
    return guarding ? guarding.then(serve) : serve();
  };
  const isChange = routes[name].method !== "GET" && !unconfirmed.has(name);
  if (isChange || submits.has(name)) checkNotRefused(context.master);
  return isChange ? asLeader(context, run, call.bytes.length) : run();
}

/** Returns the query without `atLeast`, `strong` and `at`. `Prefer: wait` fills in a missing `wait`. */
function ownQuery(route: Route, request: FastifyRequest, reply: FastifyReply): unknown {
  const { atLeast: _, strong: __, at: ___, ...query } = request.query as Record<string, unknown>;
  const ms = preferredWaitMs(request);
  if (ms === undefined || query["wait"] !== undefined || !takesWait(route)) return query;
  reply.header("preference-applied", `wait=${ms / 1_000}`);
  return { ...query, wait: ms };
}

function takesWait(route: Route): boolean {
  // Here `wait` changes the format of the answer, which a preference must not do.
  if (route === routes.submitJobs) return false;
  const { query } = route;
  return query instanceof z.ZodObject && "wait" in query.shape;
}

/** Times out a request that waits for the journal. A stream that has started is not affected. */
function bounded(
  clock: Clock,
  answer: Promise<unknown>,
  request: FastifyRequest,
  reply: FastifyReply,
  answerMs: number,
): Promise<unknown> {
  const { wait } = request.query as { wait?: string };
  const waitMs = wait === undefined ? preferredWaitMs(request) : waitQuery.safeParse(wait).data;
  const pastMs = looksBack(request) ? pastLimits.pastTurnMs + pastLimits.pastAnswerMs : 0;
  const ms = answerMs + (waitMs || 0) + pastMs;
  return new Promise((resolve, reject) => {
    const cancel = clock.after(ms, () => {
      if (!reply.sent) reject(tooLate(request.method, ms));
    });
    answer.then(resolve, reject).finally(cancel);
  });
}

export function tooLate(method: string, ms: number): SkeinError {
  const seconds = Math.ceil(ms / 1_000);
  const details = { retryAfter: 1 };
  return method === "GET" || method === "HEAD"
    ? new SkeinError("stalled", `The master did not finish this read within ${seconds} s.`, {
        ...details,
        hint: "Retry, and check the master's load, its disk and the journal.",
      })
    : new SkeinError(
        "outcome_unknown",
        `The outcome is still unknown after ${seconds} s.`,
        details,
      );
}

export function parse(schema: z.ZodType | undefined, value: unknown, what: string): unknown {
  if (!schema) return undefined;
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  throw schemaError("bad_request", what, parsed.error);
}

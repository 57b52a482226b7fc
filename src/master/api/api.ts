// The HTTP API of a master. A request passes the auth check (http/auth.ts), is validated (http/bind.ts), and goes
// to its route's handler (handlers.ts). Imports between the folders run in one direction:
//
//   link, point-in-time → cluster, events, logs, charts, tokens → services → data, tasks → jobs → http
//
// - No request is handled, and no body is read, before the auth check has admitted it.
// - Every route says which roles may use it (http/guard.ts).
// - A response reports only durable state: handlers reach the state through `ask` and `readState`.
// - Every error is a problem document with the request's id. Unexpected errors are also logged.

import type { FastifyInstance } from "fastify";
import type { RequestListener, Server } from "node:http";
import { loginPath } from "../../protocol/access/browser-session.ts";
import { SkeinError, type Problem } from "../../protocol/errors.ts";
import { sessionPath } from "../../protocol/messages.ts";
import { noRouteText } from "../../protocol/responses.ts";
import { TokenAuthenticator } from "../access/bearers.ts";
import { DerivedTokens } from "../access/derived-tokens.ts";
import { DerivedRoute } from "./tokens/derived.ts";
import { serveLogout } from "./tokens/logout.ts";
import { IncompleteMessages } from "../access/sockets/incomplete-messages.ts";
import { JournalEnd } from "../access/journal-end.ts";
import { TaskTokens } from "../access/task-tokens.ts";
import type { Master } from "../wiring/parts.ts";
import { fastify } from "./bundled-fastify.ts";
import { bindMetrics } from "./cluster/metrics.ts";
import { Overview } from "./cluster/overview.ts";
import { bindPeerRoutes } from "./cluster/peer-files.ts";
import { EventStreams } from "./events/streams.ts";
import { createHandlers } from "./handlers.ts";
import { bindRoutes } from "./http/bind.ts";
import { addCompression } from "./http/compression.ts";
import { Dashboard } from "./http/dashboard.ts";
import { createAuthCheck, createOriginCheck, handleCors, turnAway } from "./http/auth.ts";
import type { AuthCheck, OriginCheck } from "./http/auth.ts";
import { Forwarder } from "./http/forwarder.ts";
import { createRouter } from "./http/guard.ts";
import type { ApiContext } from "./http/handler.ts";
import { Receipts } from "./resends/receipts.ts";
import { IdLocks } from "./http/id-locks.ts";
import { Searches } from "./http/searches.ts";
import { Login } from "./http/login.ts";
import { serveMounted } from "./http/mounted.ts";
import { noteRouted } from "./http/not-leading.ts";
import { OpenRequests } from "./http/open-requests.ts";
import { PackageDownload } from "./http/package-download.ts";
import { PoisonedBodies } from "./http/poisoned-bodies.ts";
import { createProbes, type AnswerProbe } from "./http/probes.ts";
import { createErrorHandler, sendProblem } from "./http/problems.ts";
import { isProxied, noSessionHere } from "./http/proxied.ts";
import { Reads } from "./http/reads.ts";
import { clientErrorHandler, closeServer, createHttpServer } from "./http/server.ts";
import { TokenRequests } from "./http/token-requests.ts";
import { ClientWatch } from "./jobs/client-watch.ts";
import { LinkServer } from "./link/link-server.ts";
import { bindPeerLogRoutes } from "./logs/peer-logs.ts";
import { openErasures } from "./erasure/erase-tenant.ts";
import { openOutbox } from "./named/outbox.ts";

export interface Api {
  /** The server is not listening yet. The caller handles upgrades, after calling `checkAuth`. */
  readonly server: Server;
  readonly checkAuth: AuthCheck;
  /** The caller passes it the upgrades of its path, and closes it before it cuts the sockets. */
  readonly links: LinkServer;
  readonly incompleteMessages: IncompleteMessages;
  /** Every route behind the auth check, as "METHOD /path". */
  readonly routes: readonly string[];
  /** Ends streams and long polls, and closes the server. */
  close(): Promise<void>;
}

/** A backstop. The loop itself normally reports an unknown outcome after 5 s. */
const answerMsDefault = 12_000;
export interface ApiOptions {
  readonly answerMs?: number;
  /** The folder of the built dashboard. */
  readonly dashboardDir?: string;
  /** The master presents the certificate of --cert to clients that do not ask for the cluster's own. */
  readonly hasOwnCertificate?: boolean;
}

export function createApi(master: Master, options: ApiOptions = {}): Api {
  const { answerMs = answerMsDefault } = options;
  const newId = requestIds(master.identity.incarnation);
  const { token, settings, refusals, clock } = master;
  const overview = new Overview(master, clock);
  const streams = new EventStreams(master, () => overview.brief());
  const watch = new ClientWatch({ master, clock });
  const login = loginOf(master);
  const others = () => otherOrigins(master);
  const journalEnd = new JournalEnd(master, clock);
  const derived = new DerivedTokens(token);
  const bearers = authenticatorOf(master, derived, journalEnd);
  const taskTokens = passesOf(master, journalEnd);
  const { allowedHosts } = settings;
  const auth = { token, allowedHosts, newId, login, bearers, taskTokens, refusals, others };
  const checkAuth = createAuthCheck({ ...auth, ownDatabase: master.ownDatabase });
  const dashboard = dashboardOf(master, options.dashboardDir);
  const context: ApiContext = {
    master,
    clock,
    login,
    watch,
    bearers,
    taskTokens,
    journalEnd,
    requests: new TokenRequests(master, clock, taskTokens, derived),
    open: new OpenRequests(),
    memory: { budget: master.memory, bodyBytes: 0, parsedBytes: 0 },
    poisoned: new PoisonedBodies(clock),
    idLocks: new IdLocks(),
    resultCopies: new Map(),
    receipts: new Receipts(clock),
    searches: new Searches(),
    reads: new Reads(master, clock),
    hasOwnCertificate: options.hasOwnCertificate ?? false,
  };
  openOutbox(context);
  openErasures(context);
  const checkOrigin = createOriginCheck(auth);
  const answerProbe = createProbes(master);
  const download = new PackageDownload({ version: master.version, clock, log: master.log });
  const forwarder = new Forwarder(master, newId);
  const front = { forwarder, checkOrigin, checkAuth, answerProbe, login, download, dashboard };
  const app = createApp(master, { ...front, claims: new DerivedRoute(context), context }, newId);
  // A submit must fit into one batch together with the other decisions of its turn.
  const submitBytesMax = Math.floor(master.journal.batchBytesMax * 0.75);
  addCompression(app);
  const router = createRouter(app, context.requests);
  bindMetrics(app, router, context);
  const handlers = createHandlers(master.version, overview, streams);
  bindRoutes(app, context, handlers, { router, submitBytesMax, answerMs });
  bindPeerRoutes(router, context);
  bindPeerLogRoutes(router, context);
  return {
    server: app.server,
    checkAuth,
    links: new LinkServer({ context, handlers, checkAuth, newId, answerMs }),
    incompleteMessages: new IncompleteMessages(master.memory, master.log),
    routes: router.all,
    async close() {
      for (const part of [master.outbox, master.erasures, watch, streams]) part?.stop();
      context.open.close();
      await closeServer(app.server);
      context.requests.stop();
      await app.close();
    },
  };
}

function loginOf({ token, clock, identity, loop }: Master): Login {
  const mayHaveOlderMasters = () => loop.peek(({ featureLevel }) => featureLevel < 12);
  return new Login({ token, clock, addresses: () => identity.addresses, mayHaveOlderMasters });
}

function passesOf(master: Master, journalEnd: JournalEnd): TaskTokens {
  const { token, loop, clock, health, journal } = master;
  const hasOutbox = journal.engine === "postgres";
  return new TaskTokens(token, { loop, clock, journalEnd, blocked: health.blocked, hasOutbox });
}

function requestIds(incarnation: string): () => string {
  let count = 0;
  return () => `${incarnation.slice(0, 8)}-${(++count).toString(36)}`;
}

function dashboardOf(master: Master, dir: ApiOptions["dashboardDir"]): Dashboard {
  const takesTokens = () => master.loop.peek(({ pin, tokens }) => Boolean(pin) || tokens.size > 0);
  return new Dashboard({ dir, others: () => otherOrigins(master), takesTokens });
}

/** The origins that serve the other masters' dashboards. */
function otherOrigins({ loop, identity }: Master): readonly string[] {
  return loop.peek(({ masters: all }) =>
    [...all.values()]
      .filter(({ id }) => id !== identity.id)
      .flatMap(({ addresses }) => addresses)
      .flatMap((address) => (URL.canParse(address) ? new URL(address).origin : [])),
  );
}

interface RequestHooks {
  readonly forwarder: Forwarder;
  readonly checkOrigin: OriginCheck;
  readonly checkAuth: AuthCheck;
  readonly answerProbe: AnswerProbe;
  readonly login: Login;
  readonly claims: DerivedRoute;
  readonly download: PackageDownload;
  readonly dashboard: Dashboard;
  readonly context: ApiContext;
}

/** Checks Host and Origin, and serves the paths that need no token. Returns true if it responded. */
function answerBeforeAuth(
  master: Master,
  front: RequestHooks,
  newId: () => string,
  ...[request, response]: Parameters<RequestListener>
): boolean {
  const { forwarder, checkOrigin, answerProbe, login, claims, download, dashboard } = front;
  forwarder.recognize(request);
  const outside = checkOrigin(request);
  if (outside) {
    turnAway(request, response, outside);
    return true;
  }
  response.setHeader("x-content-type-options", "nosniff");
  if (answerProbe(request, response, false)) return true;
  if (handleCors(request, response)) return true;
  if (download.serve(request, response)) return true;
  if (request.url === loginPath && request.method === "POST" && forwarder.isForLeader(request)) {
    forwarder.forward(response, () => login.serve(request, response, newId));
    return true;
  }
  if (serveLogout(front.context, forwarder, newId, request, response)) return true;
  const claim = claims.claimOf(request);
  if (claim) {
    noteRouted(master, request);
    const serve = () => claims.serve(claim, response, newId);
    if (forwarder.isForLeader(request)) forwarder.forward(response, serve);
    else serve();
    return true;
  }
  return dashboard.serve(request, response) || login.serve(request, response, newId);
}

function createApp(master: Master, front: RequestHooks, newId: () => string): FastifyInstance {
  const app = fastify({
    serverFactory: (handle) => {
      let ready = false;
      const listener: RequestListener = (request, response) => {
        if (answerBeforeAuth(master, front, newId, request, response)) return;
        const verdict = front.checkAuth(request);
        if (!(verdict instanceof Promise)) return enter(verdict, request, response);
        void verdict.then((problem) => {
          // A stream would never notice that its client left during the wait.
          if (!request.destroyed) enter(problem, request, response);
        });
      };
      const enter = (
        problem: Problem | undefined,
        ...[request, response]: Parameters<RequestListener>
      ) => {
        if (problem) return turnAway(request, response, problem);
        if (front.answerProbe(request, response, true)) return;
        noteRouted(master, request);
        if (!front.forwarder.isForLeader(request)) return route(request, response);
        front.forwarder.forward(response, () => route(request, response));
      };
      const route: RequestListener = (request, response) => {
        if (serveMounted(front.context, front.dashboard, request, response)) return;
        if (ready) return handle(request, response);
        whenReady().then(() => handle(request, response), logFailure);
      };
      const logFailure = (error: unknown) => master.log.error("the API failed to start", { error });
      const whenReady = async () => {
        await app.ready();
        ready = true;
      };
      return createHttpServer(listener);
    },
    genReqId: newId,
    // The routes' own schemas validate queries and bodies. Fastify's compilers would only slow the start.
    schemaController: {
      compilersFactory: { buildValidator: noCompiler, buildSerializer: noCompiler },
    },
    routerOptions: { maxParamLength: 4_096 },
    frameworkErrors: (error, _request, reply) => {
      sendProblem(reply, new SkeinError("bad_request", error.message.slice(0, 300)));
    },
    clientErrorHandler,
  });
  app.setErrorHandler(createErrorHandler(master));
  app.setNotFoundHandler((request, reply) => {
    if (request.url === sessionPath && isProxied(request.raw))
      return sendProblem(reply, noSessionHere(request.raw));
    const message = `${noRouteText} ${request.method} ${request.url.slice(0, 200)}.`;
    const hint = "GET /v1/openapi.json lists all routes.";
    return sendProblem(reply, new SkeinError("not_found", message, { hint }));
  });
  return app;
}

function noCompiler(): never {
  throw new TypeError("a route must not pass a schema to Fastify");
}

function authenticatorOf(master: Master, derived: DerivedTokens, journalEnd: JournalEnd) {
  const { loop, clock, retentionClock } = master;
  const isExpected = (hash: string) => master.expectedTokens?.has(hash) ?? false;
  return new TokenAuthenticator({ loop, derived, clock, journalEnd, retentionClock, isExpected });
}

// The HTTP API of a master. A request passes the door (http/door.ts), is validated (http/bind.ts), and goes
// to its route's handler (handlers.ts). Imports between the folders run in one direction:
//
//   cluster, events, logs, pictures → tasks → jobs → http
//
// - No request is handled, and no body is read, before the door has admitted it.
// - A response reports only durable state: handlers reach the state through `ask` and `look`.
// - Every error is a problem document with the request's id. Unexpected errors are also logged.

import { fastify, type FastifyInstance } from "fastify";
import type { RequestListener, Server } from "node:http";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { Master } from "../parts.ts";
import { bindMetrics } from "./cluster/metrics.ts";
import { Overview } from "./cluster/overview.ts";
import { bindPeerRoutes } from "./cluster/peer-files.ts";
import { EventStreams } from "./events/streams.ts";
import { createHandlers } from "./handlers.ts";
import { bindRoutes } from "./http/bind.ts";
import { addCompression } from "./http/compression.ts";
import { Dashboard } from "./http/dashboard.ts";
import { createDoor, createOuterDoor, handleCors, turnAway, type CheckDoor } from "./http/door.ts";
import type { ApiContext } from "./http/handler.ts";
import { Login } from "./http/login.ts";
import { OpenRequests } from "./http/open-requests.ts";
import { PoisonedBodies } from "./http/poisoned-bodies.ts";
import { createProbes, type AnswerProbe } from "./http/probes.ts";
import { createErrorHandler, sendProblem } from "./http/problems.ts";
import { Reads } from "./http/reads.ts";
import { clientErrorHandler, closeServer, createHttpServer } from "./http/server.ts";
import { ClientWatch } from "./jobs/client-watch.ts";
import { bindPeerLogRoutes } from "./logs/peer-logs.ts";

export interface Api {
  /** The server is not listening yet. The caller handles upgrades, after calling `checkDoor`. */
  readonly server: Server;
  readonly checkDoor: CheckDoor;
  /** Ends streams and long polls, and closes the server. */
  close(): Promise<void>;
}

/** A backstop. The loop itself normally reports an unknown outcome after 5 s. */
const answerMsDefault = 12_000;
export interface ApiOptions {
  readonly clock?: Clock;
  readonly answerMs?: number;
  /** The folder of the built dashboard. */
  readonly dashboardDir?: string;
}

export function createApi(master: Master, options: ApiOptions = {}): Api {
  const { clock = systemClock, answerMs = answerMsDefault } = options;
  const newId = requestIds(master.identity.incarnation);
  const { token, settings } = master;
  const overview = new Overview(master, clock);
  const streams = new EventStreams(master, () => overview.brief());
  const watch = new ClientWatch({ master, clock });
  const login = new Login({ token, clock });
  const others = () => otherOrigins(master);
  const door = { token, allowedHosts: settings.allowedHosts, newId, login, others };
  const checkDoor = counted(createDoor(door), master);
  const dashboard = new Dashboard({ dir: options.dashboardDir, others });
  const context: ApiContext = {
    master,
    clock,
    login,
    watch,
    open: new OpenRequests(),
    poisoned: new PoisonedBodies(clock),
    reads: new Reads(master, clock),
  };
  const checkOuter = counted(createOuterDoor(door), master);
  const answerProbe = createProbes(master);
  const app = createApp(master, { checkOuter, checkDoor, answerProbe, login, dashboard }, newId);
  // A submit must fit into one batch together with the other decisions of its turn.
  const submitBytesMax = Math.floor(master.journal.batchBytesMax * 0.75);
  addCompression(app);
  bindMetrics(app, context);
  const handlers = createHandlers(master.version, overview, streams);
  bindRoutes(app, context, handlers, { submitBytesMax, answerMs });
  bindPeerRoutes(app, context);
  bindPeerLogRoutes(app, context);
  const { server } = app;
  return {
    server,
    checkDoor,
    async close() {
      watch.stop();
      streams.stop();
      context.open.close();
      await closeServer(server);
      await app.close();
    },
  };
}

function requestIds(incarnation: string): () => string {
  let count = 0;
  return () => `${incarnation.slice(0, 8)}-${(++count).toString(36)}`;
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

interface Front {
  readonly checkOuter: CheckDoor;
  readonly checkDoor: CheckDoor;
  readonly answerProbe: AnswerProbe;
  readonly login: Login;
  readonly dashboard: Dashboard;
}

/** Runs the checks of door.ts and serves the paths that bypass routing. Returns true if it responded. */
function answerAtDoor(
  { checkOuter, checkDoor, answerProbe, login, dashboard }: Front,
  newId: () => string,
  ...[request, response]: Parameters<RequestListener>
): boolean {
  const outside = checkOuter(request);
  if (outside) {
    turnAway(request, response, outside);
    return true;
  }
  response.setHeader("x-content-type-options", "nosniff");
  if (answerProbe(request, response, false)) return true;
  if (handleCors(request, response)) return true;
  if (dashboard.serve(request, response) || login.serve(request, response, newId)) return true;
  const problem = checkDoor(request);
  if (!problem) return answerProbe(request, response, true);
  turnAway(request, response, problem);
  return true;
}

/** Wraps a check so that its refusals are counted in the metrics. */
function counted(check: CheckDoor, { metrics }: Master): CheckDoor {
  return (request) => {
    const problem = check(request);
    if (problem) metrics.turnedAway(problem.code);
    return problem;
  };
}

function createApp(master: Master, front: Front, newId: () => string): FastifyInstance {
  const app = fastify({
    serverFactory: (handle) => {
      let ready = false;
      const listener: RequestListener = (request, response) => {
        if (answerAtDoor(front, newId, request, response)) return;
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
    // The routes' own schemas validate queries and bodies.
    routerOptions: { maxParamLength: 256 },
    frameworkErrors: (error, _request, reply) => {
      sendProblem(reply, new SkeinError("bad_request", error.message.slice(0, 300)));
    },
    clientErrorHandler,
  });
  app.setErrorHandler(createErrorHandler(master.log, master.nearest));
  app.setNotFoundHandler((request, reply) => {
    const message = `There is no route ${request.method} ${request.url.slice(0, 200)}.`;
    const hint = "GET /v1/openapi.json lists all routes.";
    return sendProblem(reply, new SkeinError("not_found", message, { hint }));
  });
  return app;
}

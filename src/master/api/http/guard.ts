// Checks the bearer's role on every route, before the body is read (D7). Routes are added only through the
// `Router`, whose type demands their roles.

import type { FastifyInstance, onRequestHookHandler, RouteOptions } from "fastify";
import type { RouteName } from "../../../protocol/routes.ts";
import { bearerOf, checkAccess, type Access } from "../../access/bearer.ts";
import type { TokenRequests } from "./token-requests.ts";

type Guarded = Omit<RouteOptions, "onRequest"> & { readonly onRequest?: onRequestHookHandler };

export interface Router {
  route(access: Access, options: Guarded): void;
  get(url: string, access: Access, handler: RouteOptions["handler"]): void;
  /** Each route as "METHOD /path". */
  readonly all: readonly string[];
}

export function createRouter(app: FastifyInstance, requests: TokenRequests): Router {
  const all: string[] = [];
  app.addHook("onRoute", ({ method, url, config = {} }) => {
    if (!("access" in config)) throw new Error(`route ${url} does not declare who may use it`);
    all.push(`${String(method)} ${url.replace("::", ":")}`);
  });
  const route: Router["route"] = (access, options) => {
    const guard: onRequestHookHandler = (request, reply, done) => {
      const bearer = bearerOf(request.raw);
      const refusal = checkAccess(bearer, access);
      // Invitations are not tracked: they keep no request open, and a repeated join uses an invitation that is already
      // spent.
      const mayEnd = bearer.session || (bearer.party !== "master" && bearer.party !== "invitation");
      if (!refusal && mayEnd) requests.add(bearer, reply.raw);
      done(refusal);
    };
    const onRequest = options.onRequest ? [guard, options.onRequest] : guard;
    app.route({ ...options, config: { access }, onRequest });
  };
  return {
    all,
    route,
    get: (url, access, handler) => route(access, { method: "GET", url, handler }),
  };
}

/** The routes with which an attempt records a step and stores its value. */
export const recordingRoutes: ReadonlySet<RouteName> = new Set([
  "attemptSteps",
  "putPayload",
  "postPayload",
  "checkUpload",
  "putSmallPayloads",
]);

/** How a `forbidden` error describes each route that some role may not use. */
export const acts: Partial<Record<RouteName, string>> = {
  submit: "submit a job",
  submitJobs: "submit jobs",
  enqueue: "enqueue jobs",
  cancelNamedJob: "cancel a job",
  retryNamedJob: "retry a job",
  changeNamedJob: "change a job",
  changeJob: "change a job",
  sendEvent: "send an event to a job",
  sendNamedEvent: "send an event to a job",
  attemptSteps: "record steps without an attempt's task token",
  part: "add inputs to a job",
  close: "close a job",
  earlierTasks: "resume a map",
  cancelJob: "cancel a job",
  retryJob: "retry a job",
  cancelJobs: "cancel jobs",
  retryJobs: "retry jobs",
  releaseJobs: "release jobs",
  deleteJob: "delete a job",
  deleteJobs: "delete jobs",
  eraseTenant: "erase a tenant",
  cancelTask: "cancel a task",
  retryTask: "retry a task",
  markTask: "set a task's outcome",
  abandonTask: "abandon an attempt",
  waits: "report that its attempt is waiting",
  passed: "report that its attempt continues past a failed child",
  findCached: "query the cache as a worker",
  pushLogs: "send logs",
  putPayload: "upload",
  postPayload: "upload",
  checkUpload: "upload",
  putSmallPayloads: "upload",
  keep: "store a value",
  saved: "read its task's checkpoint",
  save: "save a checkpoint",
  removeName: "remove a name",
  freeResults: "free a job's results",
  cordonWorker: "cordon a worker",
  forgetWorker: "remove a worker",
  declareTasks: "declare tasks",
  removeApp: "remove an app",
  resumeLimit: "resume a limit",
  unsubscribe: "end a subscription",
  drainWorker: "drain a worker",
  poolBeat: "scale a pool",
  beginDrill: "run a drill",
  endDrill: "end a drill",
  acknowledgeLoss: "acknowledge lost commits",
  stepDown: "make the leader step down",
  setQueue: "change a queue",
  setService: "deploy or change a service",
  removeService: "remove a service",
  setSchedule: "set a schedule",
  pauseSchedule: "pause or resume a schedule",
  removeSchedule: "remove a schedule",
  runSchedule: "run a schedule",
  setHook: "set a hook",
  pauseHook: "pause or resume a hook",
  removeHook: "remove a hook",
  hookWork: "read the work of a hook's job",
  undoWork: "read the original task of an undo",
  gateways: "call services",
  gatewayBeat: "act as a gateway",
  join: "be used to join",
  loginCode: "open the dashboard",
  leave: "revoke its own token",
  endTokens: "revoke tokens",
  tokens: "list tokens",
  makeToken: "invite workers, and only an admin can create other tokens",
};

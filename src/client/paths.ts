// The method and path of each route, repeated here so that clients do not need a schema library. The types
// tie each line to the route table, so a changed or missing route is a compile error.

import type { eventStreamType, outcomeStreamType, RouteName, routes } from "../protocol/routes.ts";

type Routes = typeof routes;
type Address<Name extends RouteName> = readonly [
  method: Routes[Name]["method"],
  path: Routes[Name]["path"],
];

/** The producer's bundle has only these paths, and leaves out the whole table. */
export const producerPaths: { readonly [Name in ProducerRoute]: Routes[Name]["path"] } = {
  version: "/v1/version",
  enqueue: "/v1/enqueue",
  namedJob: "/v1/tasks/:task/jobs/:id",
  waitJobs: "/v1/jobs:wait",
  deleteJob: "/v1/jobs/:job",
  jobs: "/v1/jobs",
  jobCounts: "/v1/jobs:counts",
  followJobs: "/v1/jobs:follow",
  cancelJobs: "/v1/jobs:cancel",
  retryJobs: "/v1/jobs:retry",
  deleteJobs: "/v1/jobs:delete",
  eraseTenant: "/v1/tenants:erase",
  queue: "/v1/queues/:queue",
  schedules: "/v1/schedules",
  subscriptions: "/v1/subscriptions",
};
type ProducerRoute =
  | "version"
  | "enqueue"
  | "namedJob"
  | "waitJobs"
  | "deleteJob"
  | "jobs"
  | "jobCounts"
  | "followJobs"
  | "cancelJobs"
  | "retryJobs"
  | "deleteJobs"
  | "eraseTenant"
  | "queue"
  | "subscriptions"
  | "schedules";

/** The method and the path of every route of the HTTP API, by name. */
export const addresses: { readonly [Name in RouteName]: Address<Name> } = {
  version: ["GET", "/v1/version"],
  probe: ["POST", "/v1/probe"],
  openapi: ["GET", "/v1/openapi.json"],
  reference: ["GET", "/v1/reference"],
  status: ["GET", "/v1/status"],
  submit: ["POST", "/v1/jobs"],
  submitJobs: ["POST", "/v1/jobs:submit"],
  waitJobs: ["POST", "/v1/jobs:wait"],
  enqueue: ["POST", "/v1/enqueue"],
  namedJob: ["GET", "/v1/tasks/:task/jobs/:id"],
  namedResult: ["GET", "/v1/tasks/:task/jobs/:id/result"],
  namedResults: ["POST", "/v1/results"],
  cancelNamedJob: ["POST", "/v1/tasks/:task/jobs/:id/cancel"],
  retryNamedJob: ["POST", "/v1/tasks/:task/jobs/:id/retry"],
  changeNamedJob: ["PATCH", "/v1/tasks/:task/jobs/:id"],
  changeJob: ["PATCH", "/v1/jobs/:job"],
  part: ["PUT", "/v1/jobs/:job/parts/:part"],
  close: ["POST", "/v1/jobs/:job/close"],
  jobs: ["GET", "/v1/jobs"],
  jobCounts: ["GET", "/v1/jobs:counts"],
  jobErrors: ["GET", "/v1/jobs:errors"],
  job: ["GET", "/v1/jobs/:job"],
  jobUse: ["GET", "/v1/jobs/:job/use"],
  cancelJob: ["POST", "/v1/jobs/:job/cancel"],
  retryJob: ["POST", "/v1/jobs/:job/retry"],
  deleteJob: ["DELETE", "/v1/jobs/:job"],
  deleteJobs: ["POST", "/v1/jobs:delete"],
  eraseTenant: ["POST", "/v1/tenants:erase"],
  cancelJobs: ["POST", "/v1/jobs:cancel"],
  retryJobs: ["POST", "/v1/jobs:retry"],
  releaseJobs: ["POST", "/v1/jobs:release"],
  jobAttempts: ["GET", "/v1/jobs/:job/attempts"],
  outcomes: ["GET", "/v1/jobs/:job/outcomes"],
  results: ["GET", "/v1/jobs/:job/results"],
  tasks: ["GET", "/v1/jobs/:job/tasks"],
  findTasks: ["GET", "/v1/tasks"],
  task: ["GET", "/v1/jobs/:job/tasks/:task"],
  taskImage: ["GET", "/v1/jobs/:job/tasks/:task/image"],
  cancelTask: ["POST", "/v1/jobs/:job/tasks/:task/cancel"],
  markTask: ["POST", "/v1/jobs/:job/tasks/:task/mark"],
  abandonTask: ["POST", "/v1/jobs/:job/tasks/:task/abandon"],
  retryTask: ["POST", "/v1/jobs/:job/tasks/:task/retry"],
  waits: ["PUT", "/v1/attempt/waits/:job"],
  passed: ["POST", "/v1/attempt/passed"],
  steps: ["GET", "/v1/jobs/:job/steps"],
  sendEvent: ["POST", "/v1/jobs/:job/events/:name"],
  sendNamedEvent: ["POST", "/v1/tasks/:task/jobs/:id/events/:name"],
  attemptSteps: ["POST", "/v1/attempt/steps"],
  undoWork: ["GET", "/v1/attempt/undo"],
  why: ["GET", "/v1/jobs/:job/tasks/:task/why"],
  logs: ["GET", "/v1/jobs/:job/tasks/:task/logs"],
  jobLogs: ["GET", "/v1/jobs/:job/logs"],
  taskStream: ["GET", "/v1/jobs/:job/tasks/:task/stream"],
  namedStream: ["GET", "/v1/tasks/:task/jobs/:id/stream"],
  followJobs: ["GET", "/v1/jobs:follow"],
  pushLogs: ["POST", "/v1/worker-logs"],
  putPayload: ["PUT", "/v1/payloads/:hash"],
  payload: ["GET", "/v1/payloads/:hash"],
  postPayload: ["POST", "/v1/payloads"],
  earlierTasks: ["POST", "/v1/jobs:earlier"],
  findCached: ["POST", "/v1/cache:find"],
  putSmallPayloads: ["POST", "/v1/payloads:small"],
  smallPayloads: ["GET", "/v1/payloads:small"],
  checkUpload: ["POST", "/v1/payloads:check"],
  payloadCopies: ["GET", "/v1/payloads/:hash/copies"],
  blobs: ["GET", "/v1/blobs"],
  names: ["GET", "/v1/data"],
  kept: ["GET", "/v1/data/:name"],
  nameInfo: ["GET", "/v1/data/:name/info"],
  keep: ["PUT", "/v1/data/:name"],
  saved: ["GET", "/v1/attempt/saves"],
  save: ["PUT", "/v1/attempt/saves/:step"],
  removeName: ["DELETE", "/v1/data/:name"],
  services: ["GET", "/v1/services"],
  service: ["GET", "/v1/services/:service"],
  serviceWhy: ["GET", "/v1/services/:service/why"],
  setService: ["PATCH", "/v1/services/:service"],
  removeService: ["DELETE", "/v1/services/:service"],
  whatIf: ["POST", "/v1/what-if"],
  apps: ["GET", "/v1/apps"],
  appActivity: ["GET", "/v1/apps:activity"],
  declareTasks: ["POST", "/v1/apps/:app/tasks"],
  removeApp: ["DELETE", "/v1/apps/:app"],
  subscriptions: ["GET", "/v1/subscriptions"],
  unsubscribe: ["DELETE", "/v1/subscriptions/:topic/:task"],
  limits: ["GET", "/v1/limits"],
  resumeLimit: ["DELETE", "/v1/limits/:limit/pauses"],
  schedules: ["GET", "/v1/schedules"],
  schedule: ["GET", "/v1/schedules/:schedule"],
  setSchedule: ["PUT", "/v1/schedules/:schedule"],
  pauseSchedule: ["PATCH", "/v1/schedules/:schedule"],
  removeSchedule: ["DELETE", "/v1/schedules/:schedule"],
  runSchedule: ["POST", "/v1/schedules/:schedule/run"],
  hooks: ["GET", "/v1/hooks"],
  hook: ["GET", "/v1/hooks/:hook"],
  setHook: ["PUT", "/v1/hooks/:hook"],
  pauseHook: ["PATCH", "/v1/hooks/:hook"],
  removeHook: ["DELETE", "/v1/hooks/:hook"],
  hookWork: ["GET", "/v1/attempt/hook"],
  gateways: ["GET", "/v1/gateways"],
  gatewayBeat: ["POST", "/v1/gateways/:gateway"],
  freeResults: ["DELETE", "/v1/jobs/:job/results"],
  loginCode: ["POST", "/v1/login-codes"],
  workers: ["GET", "/v1/workers"],
  worker: ["GET", "/v1/workers/:worker"],
  workerAttempts: ["GET", "/v1/workers/:worker/attempts"],
  cordonWorker: ["POST", "/v1/workers/:worker/cordon"],
  forgetWorker: ["DELETE", "/v1/workers/:worker"],
  demand: ["GET", "/v1/demand"],
  poolBeat: ["POST", "/v1/pools/:pool"],
  beginDrill: ["PUT", "/v1/drills/:drill"],
  endDrill: ["DELETE", "/v1/drills/:drill"],
  drainWorker: ["POST", "/v1/workers/:worker/drain"],
  masters: ["GET", "/v1/masters"],
  stepDown: ["POST", "/v1/masters/step-down"],
  events: ["GET", "/v1/events"],
  incidents: ["GET", "/v1/incidents"],
  loss: ["GET", "/v1/losses/:batch"],
  acknowledgeLoss: ["POST", "/v1/losses/:batch/acknowledge"],
  report: ["GET", "/v1/report"],
  queues: ["GET", "/v1/queues"],
  queueActivity: ["GET", "/v1/queues:activity"],
  overview: ["GET", "/v1/overview"],
  series: ["GET", "/v1/series"],
  stream: ["GET", "/v1/jobs/:job/stream"],
  grid: ["GET", "/v1/jobs/:job/grid"],
  errors: ["GET", "/v1/jobs/:job/errors"],
  graph: ["GET", "/v1/jobs/:job/graph"],
  queue: ["GET", "/v1/queues/:queue"],
  setQueue: ["PATCH", "/v1/queues/:queue"],
  whoami: ["GET", "/v1/whoami"],
  join: ["POST", "/v1/join"],
  leave: ["POST", "/v1/leave"],
  tokens: ["GET", "/v1/tokens"],
  makeToken: ["POST", "/v1/tokens"],
  endTokens: ["DELETE", "/v1/tokens/:name"],
};

export const outcomesType: typeof outcomeStreamType = "application/vnd.skein.outcomes";

export const eventsType: typeof eventStreamType = "text/event-stream";

type Value = string | number | boolean | undefined;
/** The routes' schemas allow only a `Value`, but their input types say `unknown` wherever they coerce. */
export type Values = Readonly<Record<string, unknown>>;

/** Builds a route's path and query string. Undefined query values are omitted. */
export function pathOf(name: RouteName, params: Values = {}, query: Values = {}): string {
  let path: string = addresses[name][1];
  if (path.includes("/:")) {
    path = path.replace(
      /\/:([a-z]+)/g,
      (_, key: string) => `/${encodeURIComponent(String((params[key] as Value) ?? ""))}`,
    );
  }
  return path + queryText(query);
}

export function queryText(query: Values): string {
  let text = "";
  for (const key of Object.keys(query)) {
    const value = query[key] as Value;
    if (value !== undefined)
      text += `${text ? "&" : "?"}${key}=${encodeURIComponent(String(value))}`;
  }
  return text;
}

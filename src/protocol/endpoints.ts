// The name, method and path of every route of the HTTP API, and what else a client must know to call it.
//
// Clients load this table, so it uses no schema library. routes.ts adds the roles and schemas under the same names, and
// client/route-methods.ts derives the client's methods from it.

import { producerPaths } from "./producer-paths.ts";

export interface Endpoint extends CallTraits {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  /** A segment such as `:job` is a parameter. */
  readonly path: string;
}

interface CallTraits {
  /** The query parameters, if the client's method takes them as an argument. They must be those of the schema. */
  readonly query?: readonly string[];
  /** With `?wait=MS`, the master holds the request for up to that long. */
  readonly isLongPoll?: true;
  /** The extra time that a master may need for the response. */
  readonly workMs?: number;
  /**
   * The idempotency key of a change, which is random by default (K16). A "numbered" one counts the requests of its
   * client (K8). A route needs "none" if it only reads, or if its body identifies a resend.
   */
  readonly key?: "none" | "numbered";
}

/** A bulk change may have millions of jobs. */
export const bulkMs = 24 * 3_600_000;
/** For a master to read its history: `pastTurnMs` and `pastAnswerMs`. */
const historyMs = 130_000;
const page = ["limit", "cursor", "filter", "fields"] as const;

export const endpoints = {
  version: endpoint("GET", producerPaths.version),
  probe: endpoint("POST", "/v1/probe", { key: "none" }),
  openapi: endpoint("GET", "/v1/openapi.json"),
  reference: endpoint("GET", "/v1/reference"),
  status: endpoint("GET", "/v1/status"),
  submit: endpoint("POST", "/v1/jobs", { key: "none" }),
  submitJobs: endpoint("POST", "/v1/jobs:submit", { key: "none" }),
  waitJobs: endpoint("POST", producerPaths.waitJobs),
  enqueue: endpoint("POST", producerPaths.enqueue),
  namedJob: endpoint("GET", producerPaths.namedJob, { isLongPoll: true }),
  namedResult: endpoint("GET", "/v1/tasks/:task/jobs/:id/result", { isLongPoll: true }),
  namedResults: endpoint("POST", "/v1/results", { isLongPoll: true, key: "none" }),
  cancelNamedJob: endpoint("POST", "/v1/tasks/:task/jobs/:id/cancel"),
  retryNamedJob: endpoint("POST", "/v1/tasks/:task/jobs/:id/retry", { key: "numbered" }),
  changeNamedJob: endpoint("PATCH", "/v1/tasks/:task/jobs/:id", { key: "numbered" }),
  changeJob: endpoint("PATCH", "/v1/jobs/:job", { key: "numbered" }),
  part: endpoint("PUT", "/v1/jobs/:job/parts/:part", { key: "none" }),
  close: endpoint("POST", "/v1/jobs/:job/close", { key: "none" }),
  jobs: endpoint("GET", producerPaths.jobs, { query: [...page, "sort", "preview", "values"] }),
  jobCounts: endpoint("GET", producerPaths.jobCounts, { query: ["filter", "phases"] }),
  jobErrors: endpoint("GET", "/v1/jobs:errors", { query: ["filter"] }),
  job: endpoint("GET", "/v1/jobs/:job"),
  jobUse: endpoint("GET", "/v1/jobs/:job/use"),
  cancelJob: endpoint("POST", "/v1/jobs/:job/cancel"),
  retryJob: endpoint("POST", "/v1/jobs/:job/retry"),
  deleteJob: endpoint("DELETE", producerPaths.deleteJob),
  deleteJobs: endpoint("POST", producerPaths.deleteJobs, { workMs: bulkMs }),
  eraseTenant: endpoint("POST", producerPaths.eraseTenant, { workMs: bulkMs }),
  cancelJobs: endpoint("POST", producerPaths.cancelJobs, { workMs: bulkMs }),
  retryJobs: endpoint("POST", producerPaths.retryJobs, { workMs: bulkMs, key: "numbered" }),
  releaseJobs: endpoint("POST", "/v1/jobs:release", { workMs: bulkMs }),
  jobAttempts: endpoint("GET", "/v1/jobs/:job/attempts", { query: page }),
  outcomes: endpoint("GET", "/v1/jobs/:job/outcomes"),
  results: endpoint("GET", "/v1/jobs/:job/results"),
  tasks: endpoint("GET", "/v1/jobs/:job/tasks", { query: [...page, "from", "inputs"] }),
  findTasks: endpoint("GET", "/v1/tasks", { query: page }),
  task: endpoint("GET", "/v1/jobs/:job/tasks/:task"),
  taskImage: endpoint("GET", "/v1/jobs/:job/tasks/:task/image"),
  cancelTask: endpoint("POST", "/v1/jobs/:job/tasks/:task/cancel"),
  markTask: endpoint("POST", "/v1/jobs/:job/tasks/:task/mark"),
  abandonTask: endpoint("POST", "/v1/jobs/:job/tasks/:task/abandon"),
  retryTask: endpoint("POST", "/v1/jobs/:job/tasks/:task/retry"),
  waits: endpoint("PUT", "/v1/attempt/waits/:job", { key: "none" }),
  passed: endpoint("POST", "/v1/attempt/passed"),
  steps: endpoint("GET", "/v1/jobs/:job/steps"),
  sendEvent: endpoint("POST", "/v1/jobs/:job/events/:name"),
  sendNamedEvent: endpoint("POST", "/v1/tasks/:task/jobs/:id/events/:name"),
  attemptSteps: endpoint("POST", "/v1/attempt/steps", { key: "none" }),
  undoWork: endpoint("GET", "/v1/attempt/undo"),
  why: endpoint("GET", "/v1/jobs/:job/tasks/:task/why"),
  logs: endpoint("GET", "/v1/jobs/:job/tasks/:task/logs"),
  jobLogs: endpoint("GET", "/v1/jobs/:job/logs", { query: [...page, "grep", "since", "stream"] }),
  taskStream: endpoint("GET", "/v1/jobs/:job/tasks/:task/stream"),
  namedStream: endpoint("GET", "/v1/tasks/:task/jobs/:id/stream"),
  followJobs: endpoint("GET", producerPaths.followJobs),
  pushLogs: endpoint("POST", "/v1/worker-logs"),
  putPayload: endpoint("PUT", "/v1/payloads/:hash"),
  payload: endpoint("GET", "/v1/payloads/:hash"),
  postPayload: endpoint("POST", "/v1/payloads"),
  earlierTasks: endpoint("POST", "/v1/jobs:earlier"),
  findCached: endpoint("POST", "/v1/cache:find"),
  putSmallPayloads: endpoint("POST", "/v1/payloads:small", { key: "none" }),
  smallPayloads: endpoint("GET", "/v1/payloads:small"),
  checkUpload: endpoint("POST", "/v1/payloads:check", { key: "none" }),
  payloadCopies: endpoint("GET", "/v1/payloads/:hash/copies"),
  blobs: endpoint("GET", "/v1/blobs"),
  names: endpoint("GET", "/v1/data", { query: ["limit", "cursor", "fields", "prefix"] }),
  kept: endpoint("GET", "/v1/data/:name"),
  nameInfo: endpoint("GET", "/v1/data/:name/info"),
  keep: endpoint("PUT", "/v1/data/:name"),
  saved: endpoint("GET", "/v1/attempt/saves"),
  save: endpoint("PUT", "/v1/attempt/saves/:step", { key: "none" }),
  removeName: endpoint("DELETE", "/v1/data/:name"),
  services: endpoint("GET", "/v1/services", { isLongPoll: true }),
  service: endpoint("GET", "/v1/services/:service"),
  serviceWhy: endpoint("GET", "/v1/services/:service/why"),
  setService: endpoint("PATCH", "/v1/services/:service", { isLongPoll: true, key: "numbered" }),
  removeService: endpoint("DELETE", "/v1/services/:service", { isLongPoll: true, key: "numbered" }),
  whatIf: endpoint("POST", "/v1/what-if"),
  apps: endpoint("GET", "/v1/apps"),
  appActivity: endpoint("GET", "/v1/apps:activity", { query: ["app", "span", "limit"] }),
  declareTasks: endpoint("POST", "/v1/apps/:app/tasks"),
  removeApp: endpoint("DELETE", "/v1/apps/:app"),
  subscriptions: endpoint("GET", producerPaths.subscriptions),
  unsubscribe: endpoint("DELETE", "/v1/subscriptions/:topic/:task"),
  limits: endpoint("GET", "/v1/limits"),
  resumeLimit: endpoint("DELETE", "/v1/limits/:limit/pauses"),
  schedules: endpoint("GET", producerPaths.schedules, { query: ["limit", "cursor", "prefix"] }),
  schedule: endpoint("GET", "/v1/schedules/:schedule"),
  setSchedule: endpoint("PUT", "/v1/schedules/:schedule"),
  pauseSchedule: endpoint("PATCH", "/v1/schedules/:schedule"),
  removeSchedule: endpoint("DELETE", "/v1/schedules/:schedule"),
  runSchedule: endpoint("POST", "/v1/schedules/:schedule/run"),
  hooks: endpoint("GET", "/v1/hooks"),
  hook: endpoint("GET", "/v1/hooks/:hook"),
  setHook: endpoint("PUT", "/v1/hooks/:hook", { key: "numbered" }),
  pauseHook: endpoint("PATCH", "/v1/hooks/:hook", { key: "numbered" }),
  removeHook: endpoint("DELETE", "/v1/hooks/:hook", { key: "numbered" }),
  hookWork: endpoint("GET", "/v1/attempt/hook"),
  gateways: endpoint("GET", "/v1/gateways", { isLongPoll: true }),
  gatewayBeat: endpoint("POST", "/v1/gateways/:gateway", { isLongPoll: true, key: "none" }),
  freeResults: endpoint("DELETE", "/v1/jobs/:job/results"),
  loginCode: endpoint("POST", "/v1/login-codes"),
  workers: endpoint("GET", "/v1/workers", { query: page }),
  worker: endpoint("GET", "/v1/workers/:worker"),
  workerAttempts: endpoint("GET", "/v1/workers/:worker/attempts", { query: page }),
  cordonWorker: endpoint("POST", "/v1/workers/:worker/cordon"),
  forgetWorker: endpoint("DELETE", "/v1/workers/:worker"),
  demand: endpoint("GET", "/v1/demand", {
    query: ["pool", "max", "cpus", "memory", "amounts", "labels"],
  }),
  poolBeat: endpoint("POST", "/v1/pools/:pool", { key: "none" }),
  beginDrill: endpoint("PUT", "/v1/drills/:drill"),
  endDrill: endpoint("DELETE", "/v1/drills/:drill"),
  drainWorker: endpoint("POST", "/v1/workers/:worker/drain"),
  masters: endpoint("GET", "/v1/masters"),
  stepDown: endpoint("POST", "/v1/masters/step-down"),
  events: endpoint("GET", "/v1/events"),
  incidents: endpoint("GET", "/v1/incidents", { query: ["since", "until"], workMs: historyMs }),
  loss: endpoint("GET", "/v1/losses/:batch", { query: ["after", "queue"] }),
  acknowledgeLoss: endpoint("POST", "/v1/losses/:batch/acknowledge"),
  report: endpoint("GET", "/v1/report", {
    query: ["since", "until", "incident"],
    workMs: historyMs,
  }),
  queues: endpoint("GET", "/v1/queues", { query: page }),
  queueActivity: endpoint("GET", "/v1/queues:activity", { query: ["queues", "span"] }),
  overview: endpoint("GET", "/v1/overview"),
  series: endpoint("GET", "/v1/series", { query: ["span"] }),
  stream: endpoint("GET", "/v1/jobs/:job/stream", { query: ["from", "to", "bars"] }),
  grid: endpoint("GET", "/v1/jobs/:job/grid", { query: ["cells"] }),
  errors: endpoint("GET", "/v1/jobs/:job/errors"),
  graph: endpoint("GET", "/v1/jobs/:job/graph"),
  queue: endpoint("GET", producerPaths.queue),
  setQueue: endpoint("PATCH", "/v1/queues/:queue"),
  whoami: endpoint("GET", "/v1/whoami"),
  join: endpoint("POST", "/v1/join"),
  leave: endpoint("POST", "/v1/leave"),
  tokens: endpoint("GET", "/v1/tokens"),
  makeToken: endpoint("POST", "/v1/tokens"),
  endTokens: endpoint("DELETE", "/v1/tokens/:name"),
};

export type Endpoints = typeof endpoints;
export type RouteName = keyof Endpoints;

/** The parameters of a path, in order: ["job", "task"] for /v1/jobs/:job/tasks/:task. */
export type PathParams<Path> = Path extends `${string}/:${infer Rest}`
  ? Rest extends `${infer Name}/${infer More}`
    ? [Name, ...PathParams<`/${More}`>]
    : [Rest]
  : [];

function endpoint<
  Method extends Endpoint["method"],
  Path extends string,
  const Traits extends CallTraits = object,
>(method: Method, path: Path, traits?: Traits) {
  // Without traits, the spread adds nothing, and neither does their default type.
  return { method, path, ...traits } as Readonly<{ method: Method; path: Path }> & Traits;
}

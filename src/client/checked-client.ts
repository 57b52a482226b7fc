// The client that programs get, which checks the arguments of its calls. Skein's own code uses the plain one, because it
// passes wider options on, and keeps state by a client's identity.

import { checked } from "../protocol/calls/check-call.ts";
import {
  atOnce,
  booleans,
  names,
  orScalar,
  type AnySignatures,
  type Names,
  type Signatures,
} from "../protocol/calls/signature.ts";
import type { PresentClient } from "./client.ts";
import type { LinesSubmit } from "./job-calls.ts";

type Call = (...given: never) => unknown;

/** Returns a view, so that a call which a test replaces on it is also replaced for the connection that owns it. */
export function checkedClient<T extends object>(client: T): T {
  const calls = new WeakMap<Call, Call>();
  const replaced = new Set<string | symbol>();
  return new Proxy(client, {
    get(_, name) {
      const member: Call = Object(client)[name];
      const signature =
        typeof name === "string" && Object.hasOwn(signatures, name) && signatures[name];
      if (!signature || !member || replaced.has(name)) return member;
      if (!calls.has(member)) calls.set(member, checked(`client.${name}`, signature, member));
      return calls.get(member);
    },
    defineProperty(_, name, member) {
      replaced.add(name);
      return Reflect.defineProperty(client, name, member);
    },
  });
}

const call = { ...names("signal", "retryMs"), ...booleans("strong") };
const read = { ...call, at: true } as const;
const waiting = { ...call, waitMs: true } as const;
const ranged = { ...call, range: names("from", "to") };
const page = names("limit", "cursor", "filter", "fields");
/** A master ignores unknown fields here, because the gateway may be newer. */
const gatewayBeat = {
  ...names("incarnation", "n", "uptimeMs", "journalId", "have", "port", "advertise", "listens"),
  ...names("pin", "network", "state"),
  calls: "record",
  progressing: "json",
  services: "record",
} as const;
const linesSubmit = { head: "json", lines: true } as const satisfies Names<LinesSubmit>;
const submitted = (submit: object) => ("head" in submit ? linesSubmit : "json");

const signatures: AnySignatures = {
  abandonTask: ["scalar", "scalar", call],
  acknowledgeLoss: ["scalar", { ...call, ...names("queue"), ...booleans("retries") }],
  appActivity: [names("app", "span", "limit"), call],
  apps: [call],
  attemptSteps: ["json", call],
  beginDrill: ["scalar", "json", call],
  blobs: [call],
  cancelJob: ["scalar", "json", call],
  cancelJobs: ["json", call],
  cancelNamedJob: ["scalar", "scalar", "json", call],
  cancelTask: ["scalar", "scalar", "json", call],
  changeJob: ["scalar", "json", call],
  changeNamedJob: ["scalar", "scalar", "json", call],
  checkUpload: ["json", call],
  close: ["scalar", "json", call],
  cordonWorker: ["scalar", "json", call],
  createToken: ["json", call],
  deleteJob: ["scalar", call],
  deleteJobs: ["json", call],
  eraseTenant: ["json", call],
  demand: [names("pool", "max", "cpus", "memory", "amounts", "labels"), call],
  drainWorker: ["scalar", "json", call],
  earlierTasks: ["json", call],
  endDrill: ["scalar", call],
  enqueue: ["json", call],
  errors: ["scalar", call],
  eventList: [{ ...page, ...names("topics", "after", "journal") }, call],
  events: atOnce({ ...call, after: true, topics: "list" }),
  findTasks: [page, read],
  followJobs: atOnce({ ...call, ...names("tenant", "since", "app", "after") }),
  forgetWorker: ["scalar", { ...call, force: "boolean" }],
  freeResults: ["scalar", call],
  gatewayBeat: ["scalar", gatewayBeat, waiting],
  gateways: [waiting],
  graph: ["scalar", call],
  grid: ["scalar", names("cells"), call],
  hook: ["scalar", call],
  hookWork: [call],
  hooks: [call],
  incidents: [names("since", "until"), call],
  job: ["scalar", { ...read, ...names("waitMs"), ...booleans("deletion", "kept") }],
  jobAttempts: ["scalar", page, call],
  jobCounts: [{ ...names("filter"), ...booleans("phases") }, call],
  jobErrors: [names("filter"), call],
  jobLogs: ["scalar", { ...page, ...names("grep", "since", "stream") }, call],
  jobUse: ["scalar", call],
  jobs: [{ ...page, ...names("sort"), ...booleans("preview", "values") }, read],
  join: [names("hash", "name", "on"), call],
  keep: ["scalar", "scalar", { ...call, forMs: true, replace: "boolean" }],
  kept: ["scalar", call],
  leave: [call],
  loginCode: [call],
  logs: atOnce("scalar", "scalar", {
    ...call,
    ...names("attempt", "stream", "from", "grep", "tail", "since", "step"),
    ...booleans("follow", "unmasked"),
  }),
  loss: ["scalar", names("after", "queue"), call],
  makeToken: ["json", call],
  markTask: ["scalar", "scalar", "json", call],
  masters: [call],
  nameInfo: ["scalar", call],
  namedJob: ["scalar", "scalar", waiting],
  namedResult: ["scalar", "scalar", waiting],
  namedResults: ["json", waiting],
  namedStream: atOnce("scalar", "scalar", { ...call, ...names("after", "onEnd") }),
  names: [names("limit", "cursor", "fields", "prefix"), call],
  openapi: [call],
  outcomes: atOnce("scalar", { ...call, ...names("after"), ...booleans("follow", "unlessParked") }),
  overview: [call],
  part: ["scalar", "scalar", "scalar", { ...call, payloads: "list", first: true }],
  passed: ["data", call],
  pauseHook: ["scalar", "json", call],
  pauseSchedule: ["scalar", "json", call],
  payload: ["scalar", ranged],
  payloadCopies: ["scalar", call],
  payloadStream: atOnce("scalar", ranged),
  poolBeat: ["scalar", "json", call],
  probe: ["json", call],
  putPayload: ["scalar", "data", { ...call, bundle: "boolean" }],
  putSmallPayloads: ["data", call],
  queue: ["scalar", read],
  queueActivity: [names("queues", "span"), call],
  queues: [page, read],
  releaseJobs: ["json", call],
  removeApp: ["scalar", call],
  limits: [call],
  resumeLimit: ["scalar", call],
  subscriptions: [call],
  unsubscribe: ["scalar", "scalar", call],
  removeHook: ["scalar", call],
  removeName: ["scalar", call],
  removeSchedule: ["scalar", call],
  removeService: ["scalar", waiting],
  report: [names("since", "until", "incident"), call],
  request: [
    { ...names("method", "path", "body", "key", "waitMs", "callMs", "order"), streams: "boolean" },
    call,
  ],
  results: atOnce("scalar", { ...call, ...names("from"), ...booleans("follow") }),
  retryJob: [
    "scalar",
    {
      ...call,
      ...names("from", "later"),
      ...booleans("fromStart", "again", "force", "unlessSuperseded", "dryRun"),
    },
  ],
  retryJobs: ["json", call],
  retryNamedJob: ["scalar", "scalar", "json", call],
  retryTask: ["scalar", "scalar", { ...call, ...booleans("force") }],
  revokeTokens: ["scalar", call],
  runSchedule: ["scalar", "json", call],
  save: ["scalar", "scalar", call],
  saved: [call],
  schedule: ["scalar", read],
  schedules: [names("limit", "cursor", "prefix"), read],
  sendEvent: ["scalar", "scalar", "json", call],
  sendNamedEvent: ["data", "scalar", "json", call],
  series: [names("span"), call],
  service: ["scalar", read],
  serviceWhy: ["scalar", read],
  services: [{ ...read, waitMs: true }],
  setHook: ["scalar", "json", call],
  setQueue: ["scalar", "json", call],
  setSchedule: ["scalar", "json", call],
  setService: ["scalar", "json", waiting],
  smallPayloads: ["data", call],
  status: [read],
  stepDown: ["json", call],
  steps: ["scalar", { ...call, task: true }],
  stream: ["scalar", names("from", "to", "bars"), call],
  submit: [
    submitted,
    {
      ...call,
      ...names("waitMs", "ifClientGone", "step", "requestKey", "traceparent"),
      ...booleans("cancelOnAbort"),
    },
  ],
  submitGroup: atOnce("json", { ...call, ...names("waitMs", "callMs", "step") }),
  submitJobs: ["json", call],
  task: ["scalar", "scalar", read],
  taskImage: ["scalar", "scalar", call],
  taskStream: atOnce("scalar", "scalar", { ...call, ...names("after", "onEnd") }),
  tasks: ["scalar", { ...page, ...names("from"), ...booleans("inputs") }, read],
  tokens: [booleans("all"), call],
  undoWork: [call],
  upload: [{ ...names("open", "hash", "size"), ...booleans("once") }, call],
  version: [call],
  waitForVersion: ["scalar", "scalar", waiting],
  waitJobs: atOnce(
    {
      jobs: [orScalar({ ...names("job", "pass", "task", "id"), ...booleans("waits") })],
      takeOver: "boolean",
    },
    { ...call, ...names("waitMs", "callMs", "step") },
  ),
  waits: ["scalar", call],
  whatIf: ["json", call],
  whoami: [call],
  why: ["scalar", "scalar", { ...read, waited: "boolean" }],
  worker: ["scalar", read],
  workerAttempts: ["scalar", page, call],
  workers: [page, read],
} as const satisfies Signatures<PresentClient>;

// Maps HTTP requests and client methods to API operations.

import { createClient } from "../src/client/client.ts";
import type { Client } from "../src/client/index.ts";
import { firstBeat } from "../src/master/controllers/services/services.fixture.ts";
import { routes, type RouteName } from "../src/protocol/routes.ts";

const patterns = Object.entries(routes).map(([name, { method, path }]) => {
  const pattern = path.replaceAll(/\/:[a-z]+/g, "/[^/]+");
  return [name as RouteName, new RegExp(`^${method} ${pattern}$`)] as const;
});

/** Looks a request up in the route table. Returns undefined if no route matches. */
export function operationOf(method: string, url: string): RouteName | undefined {
  const asked = `${method} ${new URL(url, "http://m").pathname}`;
  return patterns.find(([, pattern]) => pattern.test(asked))?.[0];
}

/** Returns the operation that each client method requests. */
export async function operationsByCall(): Promise<ReadonlyMap<string, RouteName | undefined>> {
  const found = new Map<string, RouteName | undefined>();
  let calling = "";
  const client = createClient({
    masters: ["http://m"],
    token: "t",
    retryMs: 0,
    transport: async ({ method, url }) => {
      found.set(calling, operationOf(method, url));
      throw new Error("no master here");
    },
  });
  for (const [name, call] of Object.entries(callsOf(client))) {
    calling = name;
    await call().catch(() => {});
  }
  return found;
}

const hash = "a".repeat(64);
const poolBeat = { command: "c", on: "atlas", min: 0, max: 1, amounts: {} };
const first = (stream: AsyncIterable<unknown>) => stream[Symbol.asyncIterator]().next();

/** One call for each client method. A missing method is a compile error. */
function callsOf(
  client: Client,
): Readonly<
  Record<Exclude<keyof Client, "clientId" | "hasPass" | "request">, () => Promise<unknown>>
> {
  return {
    version: () => client.version(),
    probe: () => client.probe({ answerBytes: 8 }),
    status: () => client.status(),
    openapi: () => client.openapi(),
    submit: () => client.submit({ spec: { task: "t", code: { kind: "command", argv: ["x"] } } }),
    submitJobs: () => client.submitJobs({ submits: [] }),
    submitGroup: () => first(client.submitGroup({ specs: [], members: [] })),
    waitJobs: () => first(client.waitJobs({ jobs: [] })),
    ...namedCallsOf(client),
    part: () => client.part("4f2a", 0, "1\n"),
    close: () => client.close("4f2a"),
    jobs: () => client.jobs({ filter: "state:failed" }),
    job: () => client.job("4f2a"),
    cancelJob: () => client.cancelJob("4f2a"),
    retryJob: () => client.retryJob("4f2a"),
    deleteJob: () => client.deleteJob("4f2a"),
    ...bulkCallsOf(client),
    jobLogs: () => client.jobLogs("4f2a"),
    taskStream: () => first(client.taskStream("4f2a", 0)),
    followJobs: () => first(client.followJobs({ tenant: "acme" })),
    namedStream: () => first(client.namedStream("order", "7")),
    jobAttempts: () => client.jobAttempts("4f2a"),
    findTasks: () => client.findTasks({ filter: "state:failed" }),
    outcomes: () => first(client.outcomes("4f2a")),
    results: () => first(client.results("4f2a")),
    ...taskCallsOf(client),
    waits: () => client.waits("4f2a"),
    passed: () => client.passed(["4f2a"]),
    why: () => client.why("4f2a", 0),
    logs: () => first(client.logs("4f2a", 0)),
    ...dataCallsOf(client),
    ...serviceCallsOf(client),
    eventList: () => client.eventList(),
    // This stream reconnects until it is aborted.
    events: () => first(client.events({ signal: AbortSignal.timeout(100) })),
    ...workerCallsOf(client),
    beginDrill: () => client.beginDrill("4f2a91c0d1e2f3a4", { argv: ["true"] }),
    endDrill: () => client.endDrill("4f2a91c0d1e2f3a4"),
    masters: () => client.masters(),
    loss: () => client.loss(1),
    acknowledgeLoss: () => client.acknowledgeLoss(1),
    stepDown: () => client.stepDown({}),
    loginCode: () => client.loginCode(),
    overview: () => client.overview(),
    series: () => client.series({ span: "24h" }),
    stream: () => client.stream("4f2a", { bars: 10 }),
    grid: () => client.grid("4f2a", { cells: 10 }),
    errors: () => client.errors("4f2a"),
    graph: () => client.graph("4f2a"),
    queue: () => client.queue("film"),
    jobCounts: () => client.jobCounts(),
    earlierTasks: () =>
      client.earlierTasks({ spec: { task: "echo", code: { kind: "command", argv: ["echo"] } } }),
    jobUse: () => client.jobUse("4f2a"),
    jobErrors: () => client.jobErrors(),
    queueActivity: () => client.queueActivity(),
    queues: () => client.queues(),
    ...tokenCallsOf(client),
    setQueue: () => client.setQueue("film", { paused: true }),
  };
}

function bulkCallsOf(client: Client) {
  return {
    eraseTenant: () => client.eraseTenant({ tenant: "acme" }),
    deleteJobs: () => client.deleteJobs({ filter: "state:failed" }),
    cancelJobs: () => client.cancelJobs({ filter: "state:ready" }),
    retryJobs: () => client.retryJobs({ filter: "state:failed" }),
    releaseJobs: () => client.releaseJobs({ filter: "state:parked" }),
  };
}

function workerCallsOf(client: Client) {
  return {
    workers: () => client.workers(),
    worker: () => client.worker("w1"),
    workerAttempts: () => client.workerAttempts("w1"),
    cordonWorker: () => client.cordonWorker("w1"),
    forgetWorker: () => client.forgetWorker("w1"),
    drainWorker: () => client.drainWorker("w1"),
    demand: () => client.demand({ pool: "gpu", cpus: "500m" }),
    poolBeat: () => client.poolBeat("gpu", poolBeat),
  };
}

function namedCallsOf(client: Client) {
  return {
    declareTasks: () => client.request({ method: "POST", path: "/v1/apps/shop/tasks" }),
    removeApp: () => client.removeApp("shop"),
    limits: () => client.limits(),
    resumeLimit: () => client.resumeLimit("openai"),
    subscriptions: () => client.subscriptions(),
    unsubscribe: () => client.unsubscribe("order.paid", "bill"),
    enqueue: () => client.enqueue({ jobs: [] }),
    namedJob: () => client.namedJob("order", "7"),
    namedResult: () => client.namedResult("order", "7"),
    namedResults: () => client.namedResults({ jobs: [] }),
    cancelNamedJob: () => client.cancelNamedJob("order", "7"),
    retryNamedJob: () => client.retryNamedJob("order", "7"),
    changeNamedJob: () => client.changeNamedJob("order", "7", { at: "now" }),
    changeJob: () => client.changeJob("4f2a", { priority: 1 }),
  };
}

function tokenCallsOf(client: Client) {
  return {
    whoami: () => client.whoami(),
    join: () => client.join({ hash, on: "atlas" }),
    leave: () => client.leave(),
    tokens: () => client.tokens(),
    makeToken: () => client.makeToken({ hash, name: "ci", role: "submitter" }),
    revokeTokens: () => client.revokeTokens("ci"),
    createToken: () => client.createToken({ name: "ci", role: "submitter" }),
  };
}

function taskCallsOf(client: Client) {
  return {
    tasks: () => client.tasks("4f2a"),
    task: () => client.task("4f2a", 0),
    cancelTask: () => client.cancelTask("4f2a", 0),
    markTask: () => client.markTask("4f2a", 0, { state: "failed" }),
    abandonTask: () => client.abandonTask("4f2a", 0),
    retryTask: () => client.retryTask("4f2a", 0),
  };
}

function dataCallsOf(client: Client) {
  return {
    putPayload: () => client.putPayload(hash, new Uint8Array(1)),
    payload: () => client.payload(hash),
    payloadStream: () => first(client.payloadStream(hash)),
    putSmallPayloads: async () => client.putSmallPayloads?.([""]),
    smallPayloads: async () => client.smallPayloads?.([hash]),
    checkUpload: () => client.checkUpload({ hash }),
    upload: () => client.upload({ size: 0, open: async function* () {} }),
    taskImage: () => client.taskImage("4f2a", 0),
    payloadCopies: () => client.payloadCopies(hash),
    blobs: () => client.blobs(),
    names: () => client.names(),
    kept: () => client.kept("genome"),
    nameInfo: () => client.nameInfo("genome"),
    keep: () => client.keep("genome", "1"),
    save: () => client.save(1, "1"),
    saved: () => client.saved(),
    steps: () => client.steps("4f2a"),
    sendEvent: () => client.sendEvent("4f2a", "paid", { value: 1 }),
    sendNamedEvent: () => client.sendNamedEvent({ task: "order", id: "7" }, "paid"),
    attemptSteps: () => client.attemptSteps({ after: 0 }),
    undoWork: () => client.undoWork(),
    removeName: () => client.removeName("genome"),
    freeResults: () => client.freeResults("4f2a"),
  };
}

function serviceCallsOf(client: Client) {
  return {
    services: () => client.services(),
    service: () => client.service("web"),
    serviceWhy: () => client.serviceWhy("web"),
    setService: () => client.setService("web", { restart: true }),
    waitForVersion: () => client.waitForVersion("web", 1),
    removeService: () => client.removeService("web"),
    whatIf: () => client.whatIf({ workers: 1 }),
    apps: () => client.apps(),
    appActivity: () => client.appActivity(),
    schedules: () => client.schedules(),
    schedule: () => client.schedule("nightly"),
    setSchedule: () =>
      client.setSchedule("nightly", {
        everyMs: 1_000,
        spec: { task: "t", code: { kind: "command", argv: ["x"] } },
      }),
    pauseSchedule: () => client.pauseSchedule("nightly", { paused: true }),
    removeSchedule: () => client.removeSchedule("nightly"),
    runSchedule: () => client.runSchedule("nightly"),
    hooks: () => client.hooks(),
    hook: () => client.hook("refund"),
    setHook: () => client.setHook("refund", { on: ["job.failed"], task: "refund" }),
    pauseHook: () => client.pauseHook("refund", { paused: true }),
    removeHook: () => client.removeHook("refund"),
    hookWork: () => client.hookWork(),
    gateways: () => client.gateways(),
    incidents: () => client.incidents(),
    report: () => client.report(),
    gatewayBeat: () => client.gatewayBeat("gw", firstBeat),
  };
}

// The fake cluster's answers about services. It plays their gateway too.

import { networkId } from "../../lib/network-id.ts";
import type { GatewaysView } from "../../protocol/services/gateway-views.ts";
import type { ServiceChangeInput } from "../../protocol/services/service-routes.ts";
import type { ReplicaView, ServiceChangedView } from "../../protocol/services/service-views.ts";
import type {
  ServiceDetailView,
  ServiceVersionView,
} from "../../protocol/services/service-views.ts";
import type { ServiceWhyView } from "../../protocol/services/service-views.ts";
import { problem, type FakeRoutes } from "../fakes.fixture.ts";

const v3: ServiceVersionView = {
  number: 3,
  job: "5e030000d1e2f3a4",
  state: "current",
  failure: null,
  wasCurrent: true,
  by: "ana",
  created: "2026-11-19T12:00:00.000Z",
  command: "npm start",
  bundle: null,
  env: ["DATABASE_URL"],
  needs: { amounts: { memory: 2_048_000 }, required: {}, preferred: {} },
  concurrency: 100,
  timeoutMs: 60_000,
  startMs: 60_000,
  drainMs: 30_000,
  health: "/healthz",
  stopFirst: false,
};
const fresh = { by: "ci", wasCurrent: false, created: "2026-11-20T11:58:00.000Z" };
const failure = "it ended 3 times, last with `DATABASE_URL is not set`";
const v4: ServiceVersionView = {
  ...v3,
  ...fresh,
  number: 4,
  job: "5e040000d1e2f3a4",
  state: "failed",
  failure,
};
const v5: ServiceVersionView = {
  ...v3,
  ...fresh,
  number: 5,
  job: "5e050000d1e2f3a4",
  state: "next",
};

function replica({ number, job }: ServiceVersionView, task: number): ReplicaView {
  const since = "2026-11-20T11:59:00.000Z";
  const common = { worker: "w1", zone: null, since, ends: 0, lastEnd: null, calls: 4 };
  return { version: number, job, task, attempt: 1, state: "ready", ...common };
}

const calls = {
  perSecond: 1_240,
  failedPerSecond: 0.2,
  p50Ms: 0.8,
  p99Ms: 42,
  running: 8,
  waiting: 0,
  sockets: 0,
};

export const web: ServiceDetailView = {
  name: "web",
  state: "deploying",
  by: "ana",
  current: 3,
  next: 5,
  replicas: { min: 2, max: 10, wanted: 2, ready: 2 },
  routes: ["/", "web.localhost"],
  functions: [],
  calls,
  versions: [v5, v4, v3],
  replicaList: [
    replica(v5, 0),
    { ...replica(v5, 1), state: "waiting", worker: null, calls: null },
    replica(v3, 0),
  ],
  rollbackTo: 3,
  verdict: "web v5 is being deployed: 1 of 2 replicas is ready.",
  series: [],
};

const square: ServiceDetailView = {
  ...web,
  name: "square",
  state: "asleep",
  current: null,
  next: 1,
  replicas: { min: 0, max: 8, wanted: 0, ready: 0 },
  routes: [],
  functions: ["square"],
  calls: { ...calls, perSecond: 0, failedPerSecond: 0, p50Ms: null, p99Ms: null, running: 0 },
  versions: [{ ...v5, number: 1, command: null, bundle: "9c".repeat(32), env: [] }],
  replicaList: [],
  rollbackTo: null,
  verdict: "square v1 sleeps until somebody calls it.",
};

const webWhy: ServiceWhyView = {
  service: "web",
  state: "deploying",
  verdict: web.verdict,
  reasons: ["The next one waits for room: w1 has 1 GiB free (2 GiB needed)."],
  change: [{ text: "Stop the old version first.", command: "skein service set web --stop-first" }],
};

function changed(service: ServiceDetailView, version: number): ServiceChangedView {
  return { ...service, version, changed: true, done: true };
}

function linesOf(...texts: readonly string[]) {
  const items = texts.map((text, task) => ({ id: text, task, attempt: 1, stream: "stdout", text }));
  return () => ({ items, cursor: "end", nextCursor: null, lateMs: 0 });
}

const unknown = (name: string) => () =>
  problem("unknown_service", `Nothing here answers to "${name}". There are: square, web.`);

export function serviceRoutes(url: () => string): FakeRoutes {
  return {
    "GET /v1/services": () => ({ items: [square, web].map(summary) }),
    "GET /v1/services/web": () => web,
    "GET /v1/services/square": () => square,
    "GET /v1/services/what": unknown("what"),
    "GET /v1/services/web/why": () => webWhy,
    "PATCH /v1/services/square": () => changed(square, 1),
    "PATCH /v1/services/web": ({ body }) => {
      const { version = 5 }: ServiceChangeInput = JSON.parse(body);
      return changed({ ...web, state: "ready" }, version);
    },
    "PATCH /v1/services/api": ({ query }) =>
      !query.has("for")
        ? { ...changed(square, 1), name: "api", done: false }
        : {
            ...problem(
              "start_failed",
              "api v1 did not start: it ended 3 times, last with `Cannot find module`.",
            ),
            hint: "skein logs api --version 1",
            failure: "ended",
          },
    "DELETE /v1/services/web": () => ({ name: "web", done: true }),
    "DELETE /v1/services/what": unknown("what"),
    [`GET /v1/jobs/${v3.job}/logs`]: linesOf("GET /users 200"),
    [`GET /v1/jobs/${v4.job}/logs`]: linesOf("DATABASE_URL is not set"),
    [`GET /v1/jobs/${v5.job}/logs`]: linesOf("listening", "connecting to the database"),
    "GET /v1/gateways": (): GatewaysView => ({
      key: "key",
      items: [
        {
          id: "gw",
          localUrl: url(),
          network: networkId(),
          url: null,
          pin: null,
          upToDate: true,
          silentMs: 0,
        },
      ],
    }),
    "POST /": ({ body }) => (body === "null" ? unknown("web")() : String(Number(body) ** 2)),
    "GET /users": () => '[{"name":"Ana"}]',
    "GET /none": () => ({ code: "not_found" }),
  };
}

function summary(service: ServiceDetailView) {
  const {
    versions: _a,
    replicaList: _b,
    rollbackTo: _c,
    verdict: _d,
    series: _e,
    ...rest
  } = service;
  return rest;
}

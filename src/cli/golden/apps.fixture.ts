// The fake cluster's answers about apps.

import type { AppActivityView, AppView } from "../../client/index.ts";
import { noon, type FakeRoutes } from "../fakes.fixture.ts";

const before = (minutes: number) => new Date(Date.parse(noon) - minutes * 60_000).toISOString();

const order: AppView["tasks"][number] = {
  name: "order",
  version: "9c1e",
  offered: true,
  workers: 3,
  ready: 0,
  queue: "default",
  priority: 0,
  needs: { amounts: { cpu: 1_000 }, required: {}, preferred: {} },
  timeouts: { queuedMs: 0, runMs: 600_000, silenceMs: 0 },
  retry: { attempts: 5, backoffMs: 1_000, backoffMaxMs: 60_000, finalErrors: [] },
  concurrency: null,
  perSlot: 50,
};

const shop: AppView = {
  name: "shop",
  current: "9c1e",
  versions: [
    { version: "9c1e", workers: ["w1", "w2"], tasks: 1, seen: before(2), left: null },
    { version: "77b0", workers: ["w3"], tasks: 1, seen: before(90), left: null },
    { version: "3f2a", workers: [], tasks: 2, seen: before(3_000), left: before(85) },
  ],
  tasks: [
    order,
    { ...order, name: "resize", version: "3f2a", offered: false, workers: 0, ready: 12 },
  ],
};

const lately = (value: number) => [0, value];
// oxfmt-ignore
const idle = { ready: 0, running: 0, delayed: 0, retrying: 0, suspended: 0, held: 0, parked: 0, blocked: 0, open: 0 };

const sound: AppActivityView["items"][number] = {
  task: "order",
  app: "shop",
  failing: null,
  unfinished: { ...idle, ready: 12, suspended: 90 },
  enqueued: lately(30),
  succeeded: lately(9),
  failed: lately(0),
  attempts: lately(36),
  failedAttempts: lately(0),
  deferrals: lately(0),
  backlog: lately(12),
  wait: { p50: 0.4, p95: 1_800, points: lately(1_800) },
  run: { p50: 14, p95: 230, points: lately(230) },
};

const activity: AppActivityView = {
  from: Date.parse(before(15)),
  stepMs: 450_000,
  coveredMs: 900_000,
  items: [
    {
      ...sound,
      task: "charge",
      failing: { since: before(1), version: "9c1e", jobs: 20, failed: 14, retrying: 4 },
      unfinished: { ...idle, retrying: 4 },
      failed: lately(6),
      failedAttempts: lately(32),
      deferrals: lately(14),
      error: { job: "9b03d5aa11223344", text: "TypeError: the photo has no width" },
    },
    sound,
  ],
  total: { tasks: 2, failing: 1, attempts: lately(72), failedAttempts: lately(32) },
  deploys: [{ app: "shop", version: "9c1e", at: before(2) }],
  partial: null,
};

export const appRoutes: FakeRoutes = {
  "GET /v1/apps:activity": () => activity,
  "GET /v1/apps": () => ({ items: [shop] }),
  "GET /v1/limits": () => ({
    items: [
      {
        ...{ name: "customer", per: "tenant", concurrency: 3, rate: null },
        ...{ running: 14, used: 0, waiting: 2, pauses: 0, pausedUntil: null },
      },
      {
        ...{ name: "openai", per: "cluster", concurrency: null, rate: "1000000/1m" },
        ...{ running: 0, used: 912_400, waiting: 12_000, pauses: 1, pausedUntil: before(-2) },
      },
    ],
  }),
  "DELETE /v1/limits/openai/pauses": () => ({ name: "openai", resumed: 1 }),
  "GET /v1/subscriptions": () => ({
    items: (["active", "absent", "undeclared"] as const).map((state, n) => ({
      ...{ topic: "order.paid", task: ["bill", "index", "mail"][n] ?? "", app: "shop", state },
      ...{ since: before(60), unfinished: [3, 12_000, 0][n] ?? 0 },
    })),
  }),
  "DELETE /v1/subscriptions/order.paid/bill": () => ({ topic: "order.paid", task: "bill" }),
  "DELETE /v1/apps/shop": () => ({ name: "shop", removed: ["v1"] }),
};

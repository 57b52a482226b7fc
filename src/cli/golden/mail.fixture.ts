// The small jobs in the golden files. Only the queue "mail" and a search for a label's value have them.

import type { JobErrorsView, JobView, QueueActivityView } from "../../client/index.ts";
import { counts, fakeJob, noon, page, work, type FakeRoutes } from "../fakes.fixture.ts";

const full = {
  reason: "error",
  name: "SmtpError",
  message: "552 the mailbox is full",
  group: "3fa9c2d17b",
};
const late = {
  reason: "error",
  name: "Error",
  message: "no answer after 30 s",
  group: "91d07c5ae2",
};

const email = (order: number, more: Partial<JobView>): JobView =>
  fakeJob({
    id: `e3a1${order}00000000`,
    task: "email",
    queue: "mail",
    tasks: 1,
    labels: { order: `A-${order}`, customer: "c-17" },
    inputText: JSON.stringify({ to: "ada@example.com", template: "order-confirmation", order }),
    counts: counts({ succeeded: 1 }),
    ...more,
  });
const failed = email(1207, {
  state: "failed",
  counts: counts({ failed: 1 }),
  error: { task: 0, ...full },
});
const retrying = email(1208, {
  state: "running",
  phase: "retrying",
  ended: null,
  counts: counts({ backoff: 1 }),
  error: { task: 0, ...late },
});

const lists: Readonly<Record<string, object>> = {
  "queue:mail": page([retrying, failed, email(1206, {})], 3_000),
  "search:A-1207": page([failed]),
  "search:A-12": page([]),
};

const newest = { job: failed.id, task: 0, at: "2026-11-20T11:57:53.500Z" };
const messages = ["ada", "bo"].map(
  (to) => `SmtpError: 552 the mailbox of ${to}@example.com is full`,
);
const errors: JobErrorsView = {
  groups: [
    { ...full, messages, count: 21, filter: `error:${full.group}`, newest },
    { ...late, count: 9, filter: `error:${late.group}`, newest },
  ],
  total: 30,
  looked: 30,
  partial: null,
};

/** The jobs came in the last 100 seconds. */
const lately = (...steps: number[]) => [
  ...Array.from({ length: 90 - steps.length }, () => 0),
  ...steps,
];
const activity: QueueActivityView["items"][number] = {
  queue: "mail",
  totals: { unfinished: 1, succeeded: 2_969, failed: 30, cancelled: 0 },
  stillFailed: 30,
  from: Date.parse(noon) - 900_000,
  stepMs: 10_000,
  submitted: lately(2_000, 800, 100, 50, 20, 10, 10, 5, 3, 2),
  succeeded: lately(500, 500, 500, 500, 500, 400, 59, 5, 3, 2),
  failed: lately(0, 0, 0, 21, 0, 0, 9, 0, 0, 0),
  cancelled: lately(),
  backlog: lately(1_500, 1_800, 1_400, 929, 449, 59, 1, 1, 1, 1),
  ready: lately(1_500, 1_800, 1_400, 929, 449, 59, 0, 0, 0, 0),
};

const queue = {
  name: "mail",
  paused: true,
  pausedReason: "the server is moved",
  weight: 1_000,
  runningMax: 8,
  queuedMax: 0,
  waiting: 1,
  assigned: 0,
  jobs: 1,
  phases: work({ retrying: 1 }),
};

/** Adds the small jobs to the routes of world.fixture.ts. */
export function withMail(world: FakeRoutes): FakeRoutes {
  return {
    ...world,
    "GET /v1/jobs": (request) =>
      lists[request.query.get("filter") ?? ""] ?? world["GET /v1/jobs"]?.(request) ?? {},
    "GET /v1/jobs:errors": () => errors,
    "GET /v1/queues/mail": () => ({
      ...queue,
      by: "token",
      namespace: "default",
      used: {},
      ready: [],
    }),
    "GET /v1/queues:activity": () => ({ items: [activity], partial: null }),
  };
}

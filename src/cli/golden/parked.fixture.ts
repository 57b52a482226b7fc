// The parked jobs in the golden files. Only a list of that state has them.
//
//   9a4c0000  order, refused by two versions      9a4d0000  checkout, which waits for it

import type { BulkView, JobView, TaskDetailView, WhyView } from "../../client/index.ts";
import type { ParkedView } from "../../protocol/apps/parked-view.ts";
import { counts, fakeJob, fakeTask, page, type FakeRoutes } from "../fakes.fixture.ts";

const message = 'The replay did not reach the recorded step "charge", and began "charge-card".';
const hint = `If the step was renamed, declare that in the task:\n  changes: { renamed: { charge: "charge-card" } }`;
const parked: ParkedView = {
  tasks: 1,
  task: 0,
  error: { name: "SkeinError", code: "replay_diverged", message, hint },
  since: "2026-11-20T11:57:51.412Z",
  versions: ["v8", "v9"],
  stuck: true,
};
const waiting = {
  state: "running",
  ended: null,
  tasks: 1,
  counts: counts({ backoff: 1 }),
} as const;
const checkout = fakeJob({
  ...waiting,
  id: "9a4d000011112222",
  phase: "suspended",
  task: "checkout",
  attempts: 1,
  children: 1,
  suspended: { tasks: 1, task: 0, waits: [{ kind: "child", name: "order", until: null }] },
});
const order = fakeJob({
  ...waiting,
  id: "9a4c000011112222",
  phase: "parked",
  task: "order",
  attempts: 2,
  childOf: { job: checkout.id, task: 0 },
  parked,
});
const inState = { state: "backoff", phase: "parked", parked } as const;
const task = fakeTask({ ...inState, job: order.id, task: 0, reason: null });
const attempts = parked.versions.map((version, at) => ({
  attempt: at + 1,
  worker: "laptop",
  version,
  state: "given_back" as const,
  reason: "parked",
  charged: false,
  started: "2026-11-20T11:57:51.000Z",
  ended: parked.since,
  runMs: 412,
  log: null,
  error: { name: "SkeinError", message, hint },
}));
const verdict =
  "Its workflow was refused, so it is parked. It has not failed, and keeps its steps.";
const why: WhyView = {
  ...inState,
  task: `${order.id}/0`,
  verdict,
  reasons: [{ rule: "parked", text: verdict, workers: [] }],
  line: null,
  forecast: null,
  stuck: true,
  change: [
    {
      text: "If it needs no new version to continue, release it.",
      command: "skein job release 9a4c0000",
    },
  ],
  attempts: [],
};

interface Release {
  readonly filter?: string;
  readonly ids?: readonly string[];
  readonly dryRun: boolean;
}

function release({ filter, ids, dryRun }: Release): BulkView {
  const items = filter === "task:mail" ? [] : [{ id: order.id, ok: true }];
  const note = ids?.includes("4f2a") && { note: "Not parked: 4f2a91c0d1e2f3a4." };
  return { matched: items.length, done: dryRun ? 0 : items.length, dryRun, ...note, items };
}

/** Adds the parked jobs to the routes of world.fixture.ts. */
export function withParked(world: FakeRoutes): FakeRoutes {
  const ofJob = ({ id }: JobView, path: string, answer: object) =>
    [id, id.slice(0, 4)].map((name) => [`GET /v1/jobs/${name}${path}`, () => answer] as const);
  const lists: Readonly<Record<string, object>> = {
    "state:parked": page([{ ...order, childOf: undefined }]),
    [`label.flow=${checkout.id} state:parked`]: page([order]),
  };
  return {
    ...world,
    ...Object.fromEntries([
      ...ofJob(checkout, "", checkout),
      ...ofJob(order, "", order),
      ...ofJob(order, "/tasks", page([task])),
      ...ofJob(order, "/tasks/0", { ...task, input: 7, attempts } satisfies TaskDetailView),
      ...ofJob(order, "/tasks/0/why", why),
    ]),
    "GET /v1/jobs": (request) =>
      lists[request.query.get("filter") ?? ""] ?? world["GET /v1/jobs"]?.(request) ?? {},
    "POST /v1/jobs:release": ({ body }) => release(JSON.parse(body)),
  };
}

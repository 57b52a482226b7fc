// The flows in the golden files. Only a list of the queue "ci" has them.
//
//   b01d0000  build, sleeps while it waits for 1,240 children      a5c50000  upload, a child whose task 1 asks

import type { JobView, TaskDetailView } from "../../client/index.ts";
import { counts, fakeJob, fakeTask, page, type FakeRoutes } from "../fakes.fixture.ts";

const running = { state: "running", queue: "ci", ended: null } as const;
const build = fakeJob({
  ...running,
  id: "b01d000011112222",
  phase: "running",
  task: "build",
  tasks: 1,
  attempts: 1,
  counts: counts({ assigned: 1 }),
  asleep: 1,
  children: 1_240,
  unique: "ci/main",
  perSlot: 200,
  schedule: "nightly",
});
const upload = fakeJob({
  ...running,
  id: "a5c5000011112222",
  phase: "held",
  task: "upload",
  labels: { flow: build.id },
  after: [{ job: "4f2a91c0d1e2f3a4", mode: "all", on: "ended" }],
  tasks: 3,
  attempts: 3,
  counts: counts({ backoff: 1, succeeded: 2 }),
  childOf: { job: build.id, task: 0 },
  asks: { tasks: 1, until: "2026-11-27T11:57:53.000Z" },
});

const open = { reason: null, attempt: 1 } as const;
const sleeping = fakeTask({ ...open, job: build.id, task: 0, state: "assigned", asleep: true });
const held = fakeTask({
  ...open,
  job: upload.id,
  task: 1,
  state: "backoff",
  phase: "held",
  asks: true,
});
const heldTask: TaskDetailView = {
  ...held,
  input: "b.tgz",
  attempts: [
    {
      attempt: 1,
      worker: "laptop",
      state: "failed",
      reason: "error",
      charged: true,
      started: "2026-11-20T11:57:51.000Z",
      ended: "2026-11-20T11:57:51.412Z",
      runMs: 412,
      log: null,
      error: { name: "Error", message: "the registry is down" },
    },
  ],
};

const lists: Readonly<Record<string, object>> = {
  "queue:ci": page([upload, build], 1_241),
  "queue:ci child:false": page([build]),
  "parent:b01d": page([upload], 1_240),
  "parent:b01d child:false": page([]),
};

/** Adds the flows to the routes of world.fixture.ts. */
export function withFlows(world: FakeRoutes): FakeRoutes {
  const ofJob = ({ id }: JobView, path: string, answer: object) =>
    [id, id.slice(0, 4)].map((name) => [`GET /v1/jobs/${name}${path}`, () => answer] as const);
  const retried: JobView = { ...upload, phase: "ready", asks: undefined };
  return {
    ...world,
    ...Object.fromEntries([
      ...ofJob(build, "", build),
      ...ofJob(build, "/tasks", page([{ ...sleeping, worker: "laptop" }])),
      ...ofJob(upload, "", upload),
      ...ofJob(upload, "/tasks", page([{ ...held, message: "the registry is down" }])),
      ...ofJob(upload, "/tasks/1", heldTask),
      ...ofJob(upload, "/grid", { tasks: 3, perCell: 1, states: btoa("\x05\x02\x05") }),
    ]),
    "GET /v1/jobs": (request) =>
      lists[request.query.get("filter") ?? ""] ?? world["GET /v1/jobs"]?.(request) ?? {},
    "POST /v1/jobs": (request) =>
      request.body.includes('"overlap":"skip"')
        ? { ...build, isNew: false, skipped: true }
        : (world["POST /v1/jobs"]?.(request) ?? {}),
    "POST /v1/jobs/a5c5/tasks/1/retry": () => ({
      ...held,
      state: "ready",
      phase: undefined,
      asks: undefined,
    }),
    [`POST /v1/jobs/${upload.id}/retry`]: () => retried,
  };
}

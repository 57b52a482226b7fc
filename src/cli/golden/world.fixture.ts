// The fake cluster behind the golden files. It acknowledges changes but never applies them.
//
//   4f2a91c0  square, 1,000 tasks, all succeeded      77aa0011  render, 48 tasks, runs in the queue film
//   9b03d5aa  encode, one command, failed with 3      c0de00aa  train, waits for a gpu that no worker has

import type {
  GridView,
  JobView,
  ListedAttemptView,
  MasterView,
  QueueView,
  TaskDetailView,
  WhyView,
} from "../../client/index.ts";
import type { EventView, WorkerView } from "../../client/index.ts";
import { encodeLogRecord } from "../../protocol/log-record.ts";
import { endReasons } from "../../protocol/model.ts";
import type { Route } from "../../protocol/route.ts";
import { routes } from "../../protocol/routes.ts";
import { taskSchema } from "../../protocol/views.ts";
import { encodeOutcomes, type OutcomeItem } from "../../protocol/outcome-block.ts";
import { pictureStates } from "../../protocol/chart-states.ts";
import { encodeRecord } from "../../protocol/outcome-stream.ts";
import { fakeMaster, fakeOverview, fakeStatus, wellRoutes } from "../doctor/cluster.fixture.ts";
import { counts, fakeJob, fakeTask, fakeWorker, noon, page, problem } from "../fakes.fixture.ts";
import { work, type FakeRoutes } from "../fakes.fixture.ts";
import { healthyMachine } from "../doctor/machine.fixture.ts";
import type { MachineProbe } from "../doctor/machine.ts";
import { recoveryRound, type RecoveryRequest } from "./recovery.fixture.ts";
import { streamOf } from "./stream.fixture.ts";
import { smallFacts } from "../report/facts.fixture.ts";

const text = (value: string) => new TextEncoder().encode(value);
const json = (value: unknown) => text(JSON.stringify(value));

const square = fakeJob({ labels: { team: "film" } });
const render = fakeJob({
  id: "77aa00112233ffee",
  state: "running",
  phase: "running",
  task: "render-the-long-shot-of-geese-over-the-lake",
  queue: "film",
  priority: 10,
  tasks: 48,
  counts: counts({ ready: 30, assigned: 2, succeeded: 13, failed: 3 }),
  attempts: 19,
  attemptsLost: 1,
  ended: null,
});
const encode = fakeJob({
  id: "9b03d5aa11223344",
  state: "failed",
  task: "ffmpeg",
  kind: "command",
  command: "ffmpeg -i in.mov out.mp4",
  argv: ["ffmpeg", "-i", "in.mov", "out.mp4"],
  env: ["TOKEN"],
  tasks: 1,
  counts: counts({ failed: 1 }),
  attempts: 1,
  runMs: 412,
});
const train = fakeJob({
  id: "c0de00aa55667788",
  state: "waiting",
  phase: "ready",
  task: "train",
  tasks: 1,
  counts: counts({ ready: 1 }),
  attempts: 0,
  runMs: 0,
  started: null,
  ended: null,
});
const delayMs = 7 * 86_400_000;
const delayed = fakeJob({
  ...train,
  id: "de1a00aa55667788",
  phase: "delayed",
  counts: counts({ waiting: 1 }),
  delayMs,
  due: new Date(Date.parse(train.created) + delayMs).toISOString(),
});
const jobs = [train, render, encode, square];
/** The job returned to `skein map` and `skein run -- true`. */
const mapped = fakeJob({
  id: "5eed00aa11112222",
  state: "failed",
  tasks: 3,
  counts: counts({ succeeded: 2, failed: 1 }),
});
const ran = fakeJob({
  ...encode,
  id: "0ddba11d33334444",
  state: "succeeded",
  task: "true",
  command: "true",
  argv: ["true"],
  env: [],
});

type Attempt = TaskDetailView["attempts"][number];
const attempt = (more: Partial<Attempt>): Attempt => ({
  attempt: 1,
  worker: "laptop",
  state: "succeeded",
  reason: null,
  charged: true,
  started: "2026-11-20T11:57:51.000Z",
  ended: "2026-11-20T11:57:51.412Z",
  runMs: 412,
  log: { worker: "laptop", file: "x.log", length: 12 },
  error: null,
  ...more,
});

const stack =
  "RangeError: frame 17 is outside 1..16\n    at check (node_modules/frames/index.js:3:7)\n    at render (render.ts:12:9)";
const rangeError = { name: "RangeError", message: "frame 17 is outside 1..16", stack };
const exit3 = { name: "Error", message: "exit code 3", exitCode: 3, tail: "no such codec\n" };

const tasks: Readonly<Record<string, TaskDetailView>> = {
  "4f2a91c0d1e2f3a4/0": {
    ...fakeTask({ task: 0, state: "succeeded", reason: null, attempt: 1 }),
    attempts: [attempt({})],
    input: 1,
    result: 1,
  },
  "77aa00112233ffee/17": {
    ...fakeTask({ job: render.id, task: 17, name: `${render.id}/17` }),
    attempts: [
      attempt({ worker: "w3", state: "lost", reason: "worker_lost", charged: false, runMs: null }),
      attempt({ attempt: 2, state: "failed", reason: "error", error: rangeError }),
    ],
    input: { frame: 17 },
    error: rangeError,
  },
  "9b03d5aa11223344/0": {
    ...fakeTask({ job: encode.id, task: 0, name: `${encode.id}/0`, reason: "exit", attempt: 1 }),
    attempts: [attempt({ state: "failed", reason: "exit", error: exit3 })],
    command: "ffmpeg -i in.mov out.mp4",
    error: exit3,
  },
  "0ddba11d33334444/0": {
    ...fakeTask({ job: ran.id, task: 0, name: `${ran.id}/0`, state: "succeeded", reason: null }),
    attempt: 1,
    attempts: [attempt({})],
  },
  "c0de00aa55667788/0": {
    ...fakeTask({ job: train.id, task: 0, name: `${train.id}/0`, state: "ready", reason: null }),
    attempt: 0,
    attempts: [],
  },
};

/** Attempts as lists return them, with their job and task. */
const ranThere: readonly ListedAttemptView[] = [
  { job: train, task: 3, ...attempt({ worker: "gpu-1", runMs: 61_000 }) },
  {
    job: render,
    task: 17,
    ...attempt({ worker: "gpu-1", state: "failed", reason: "error", error: rangeError }),
  },
].map(({ job, error, ...rest }) => ({
  ...rest,
  job: job.id,
  name: `${job.id}/${rest.task}`,
  definition: job.task,
  message: error === null ? null : rangeError.message,
}));

const failure = "Its code threw an error: frame 17 is outside 1..16. It ran for 412 ms.";
const noReasons = { reasons: [], line: null, forecast: null, change: [], attempts: [] };
const whys: Readonly<Record<string, WhyView>> = {
  "4f2a91c0d1e2f3a4/0": {
    task: "4f2a91c0d1e2f3a4/0",
    state: "succeeded",
    verdict: "It has ended: it succeeded.",
    ...noReasons,
  },
  "77aa00112233ffee/17": {
    task: "77aa00112233ffee/17",
    state: "failed",
    verdict: "It has ended: its code threw an error: frame 17 is outside 1..16.",
    ...noReasons,
    attempts: [
      { attempt: 1, worker: "w3", text: "Its worker was lost: it fell silent for 15 s." },
      { attempt: 2, worker: "laptop", text: failure },
    ],
  },
  "9b03d5aa11223344/0": {
    task: "9b03d5aa11223344/0",
    state: "failed",
    verdict: "It has ended: its command exited with a code other than 0: exit code 3.",
    command: "ffmpeg -i in.mov out.mp4",
    ...noReasons,
    attempts: [
      {
        attempt: 1,
        worker: "laptop",
        text: "Its command exited with a code other than 0: exit code 3. It ran for 412 ms.",
      },
    ],
  },
  "c0de00aa55667788/0": {
    task: "c0de00aa55667788/0",
    state: "ready",
    verdict: "It waits for a worker with room: 2 workers are too small, 1 takes nothing new.",
    reasons: [
      { rule: "size", text: "needs 1 gpu, has 0 gpu in all", workers: ["laptop", "w2"] },
      { rule: "state", text: 'takes nothing new: "driver upgrade"', workers: ["gpu-1"] },
    ],
    line: { tasks: 0, jobs: 0, text: "Nothing is ahead of it." },
    forecast: { ms: null, text: "When it may start cannot be told: no worker can run it now." },
    change: [{ text: "Let gpu-1 accept tasks again.", command: "skein worker uncordon gpu-1" }],
    attempts: [],
  },
};

const gpuWorker = fakeWorker({
  id: "gpu-1",
  number: 2,
  hostname: "gpu-1",
  state: "draining",
  amounts: { cpu: 32_000, memory: 262_144_000, gpu: 4_000 },
  used: {},
  assigned: 0,
  ahead: 0,
  running: 0,
  labels: { rack: "b", zone: "eu-1" },
});
const lostWorker = fakeWorker({ id: "w3", number: 3, state: "lost", connected: false, used: {} });
const workers = (own: WorkerView) => [own, gpuWorker, { ...lostWorker, assigned: 0, running: 0 }];

const queue: QueueView = {
  name: "default",
  paused: false,
  pausedReason: null,
  weight: 1_000,
  runningMax: 0,
  queuedMax: 0,
  waiting: 1,
  assigned: 0,
  jobs: 1,
  phases: work({ ready: 1 }),
};
const film = {
  ...queue,
  name: "film",
  weight: 2_000,
  runningMax: 8,
  rate: { count: 100, perMs: 60_000 },
  waiting: 30,
  assigned: 2,
  phases: work({ running: 1 }, { ready: 30, running: 2 }),
};
const night = {
  ...queue,
  name: "night",
  paused: true,
  pausedReason: "the disk is full",
  waiting: 0,
  jobs: 0,
  phases: work({}),
};

const survives = "Can lose 1 of 2 masters, and no machine: all masters share one disk.";
const masters = (address: string): readonly MasterView[] => [
  fakeMaster({ address, term: 3, applied: 4_711, watermark: 4_700, snapshot: 4_000 }),
  fakeMaster({
    id: "m2",
    state: "standing by",
    address,
    term: null,
    applied: 4_709,
    lag: 2,
    clockMs: -1_432.2,
    since: null,
  }),
];

const event = (more: Partial<EventView>): EventView => ({
  id: "4711.0",
  at: noon,
  kind: "job.created",
  level: "info",
  text: "",
  ...more,
});
const events: readonly EventView[] = [
  event({ id: "4711.0", text: "Job c0de00aa (train) was submitted: 1 task.", job: train.id }),
  event({
    id: "4690.2",
    kind: "worker.lost",
    level: "warn",
    text: "Worker w3 is lost: it fell silent for 15 s.",
    worker: "w3",
  }),
];

const { error, exit } = endReasons;

/** A job's outcome stream: one block, then the end. */
function outcomes(job: JobView, items: readonly Partial<OutcomeItem>[]) {
  const rest = { attempt: 1, code: 0, micros: 412_000, logBytes: 3, value: json(null) };
  const block = encodeOutcomes(items.map((item, task) => ({ task, ...rest, ...item })));
  const state = job.state === "failed" ? 5 : 4;
  const body = Buffer.concat([
    encodeRecord({ kind: "block", at: { index: 9, n: 0 }, block }),
    encodeRecord({ kind: "end", at: { index: 9, n: 1 }, state }),
  ]);
  return { [`GET /v1/jobs/${job.id}/outcomes`]: () => body };
}

/** Every submit returns a job that has already ended. */
function submitted(body: string): JobView {
  const [head = ""] = body.split("\n");
  const { spec } = JSON.parse(head) as { readonly spec: { readonly code: { argv?: string[] } } };
  const [program] = spec.code.argv ?? [];
  return program === undefined ? mapped : program === "true" ? ran : encode;
}

/** One cell per task, sorted by state. */
function gridOf({ tasks: all, counts: by }: JobView): GridView {
  const states = Buffer.from(
    pictureStates.flatMap((state, n) =>
      Array.from({ length: by[state as "failed"] ?? 0 }, () => n),
    ),
  );
  return { tasks: all, perCell: 1, states: states.toString("base64") };
}

/** A job's routes, under both its full id and its prefix. */
function jobRoutes(job: JobView): FakeRoutes {
  const { errors, stream } = smallFacts();
  const all = Object.values(tasks).filter((task) => task.job === job.id);
  const rows = all.map((task) => taskSchema.parse(task));
  const ids = [job.id, job.id.slice(0, 8), job.id.slice(0, 4)];
  const more = (path: string, answer: FakeRoutes[string]) =>
    ids.map((id) => [`GET /v1/jobs/${id}${path}`, answer] as const);
  return Object.fromEntries([
    ...more("", ({ query }) => ({
      ...job,
      ...(query.has("deletion") && { deletion: { jobs: 3, runs: [] } }),
    })),
    ...more("/tasks", () => page(rows, Math.max(rows.length, job.tasks))),
    ...more("/grid", () => gridOf(job)),
    ...more("/errors", () => (job === render ? errors : { ...errors, groups: [] })),
    ...more("/stream", () => stream),
    ...all.flatMap(({ task, name }) => [
      ...more(`/tasks/${task}`, () => tasks[name] ?? {}),
      ...more(`/tasks/${task}/why`, () => whys[name] ?? {}),
      ...more(`/tasks/${task}/stream`, () => streamOf(job.id)),
      ...more(`/tasks/${task}/logs`, () =>
        Buffer.concat([
          encodeLogRecord("stdout", text("frame 17\n")),
          encodeLogRecord("stderr", text("no such codec\n")),
        ]),
      ),
    ]),
    [`GET /v1/jobs/${job.id}/results`, () => text('1\n@{"task":1,"state":"failed"}\n9\n')],
    [`DELETE /v1/jobs/${job.id}`, () => ({ id: job.id, jobs: 3, pending: 1 })],
    [`POST /v1/jobs/${job.id}/cancel`, () => ({ ...job, state: "cancelled" })],
    [`POST /v1/jobs/${job.id}/retry`, () => ({ ...train, retryOf: job.id })],
  ]);
}

const bulk = (body: string) => {
  const request = JSON.parse(body) as RecoveryRequest & { readonly recover?: true };
  if (request.recover) return recoveryRound(request);
  const { dryRun = false } = request;
  const items = [encode, render].map(({ id }) => ({ id, ok: true }));
  return { matched: 2, done: dryRun ? 0 : 2, dryRun, items };
};

/** Validates each fake response against its route's schema, so that it is one a master could send. */
function truthful(fakes: FakeRoutes): FakeRoutes {
  const table: readonly Route[] = Object.values(routes);
  const held = Object.entries(fakes).map(([name, answer]) => {
    const route = table.find(({ method, path }) => {
      const pattern = path.replace(/(?<=\/):[a-z]+(?=\/|$)/g, "[^/]+");
      return new RegExp(`^${method} ${pattern}$`).test(name);
    });
    if (!route) throw new Error(`${name} is no route`);
    const told: typeof answer = (request) => {
      const said = answer(request);
      const isProblem = typeof said === "object" && "hint" in said && "detail" in said;
      if (!isProblem && !(said instanceof Uint8Array)) route.answer?.parse(said);
      return said;
    };
    return [name, told] as const;
  });
  return Object.fromEntries(held);
}

const jobsRoutes: FakeRoutes = {
  "GET /v1/jobs": ({ query }) => {
    if (query.get("filter") === "colour:red") {
      const hint = "Fields here: state, queue, task, label.NAME, by, created, ended.";
      return { ...problem("invalid", 'filter: there is no field "colour" here.'), hint };
    }
    return page(jobs, 2_000);
  },
  "GET /v1/jobs/de1a": () => delayed,
  // The same job from a master of 0.7.0, which sends no phase.
  "GET /v1/jobs/01d0": () => ({ ...delayed, id: "01d000aa55667788", phase: undefined }),
  "GET /v1/jobs/beef": () => problem("not_found", "There is no job beef."),
  ...Object.assign({}, ...[...jobs, mapped, ran].map(jobRoutes)),
  "POST /v1/jobs": ({ body }) => submitted(body),
  [`POST /v1/jobs/${mapped.id}/close`]: () => mapped,
  ...outcomes(mapped, [
    { value: json(1) },
    { code: error.code, value: json(rangeError) },
    { value: json(9) },
  ]),
  ...outcomes(encode, [{ code: exit.code, value: json(exit3) }]),
  ...outcomes(ran, [{ value: json({ exitCode: 0, stdout: "", outputs: {} }) }]),
  "POST /v1/jobs:delete": ({ body }) => bulk(body),
  "POST /v1/jobs:cancel": ({ body }) => bulk(body),
  "POST /v1/jobs:retry": ({ body }) => bulk(body),
};

export function worldRoutes(url: () => string): FakeRoutes {
  const own = () => fakeWorker({ address: new URL(url()).host });
  return truthful({
    ...wellRoutes(url),
    "GET /v1/status": () =>
      fakeStatus({
        verdict: "Worker w3 is lost. 2 workers, 2 tasks running.",
        workers: { active: 1, suspect: 0, draining: 1, lost: 1 },
        slots: { cpu: 40, used: 2 },
        jobs: { unfinished: 2, finished: 2 },
        tasks: counts({ ready: 31, assigned: 2, succeeded: 1_013, failed: 4 }),
        phases: work({ ready: 1, running: 1 }, { ready: 31, running: 2 }),
        masters: { standingBy: ["m2"], away: [], unknown: [] },
        survives,
      }),
    "GET /v1/overview": () => fakeOverview(),
    ...jobsRoutes,
    "GET /v1/workers": () => page(workers(own())),
    "GET /v1/workers/gpu-1": () => ({
      ...gpuWorker,
      changed: noon,
      reason: null,
      exits: false,
      jobs: [],
    }),
    "GET /v1/workers/nobody": () => problem("not_found", "There is no worker nobody."),
    "GET /v1/workers/nobody/attempts": () => problem("not_found", "There is no worker nobody."),
    "GET /v1/workers/gpu-1/attempts": () => ({ items: ranThere, total: null, nextCursor: null }),
    ...taskChangeRoutes(),
    "POST /v1/workers/gpu-1/drain": () => gpuWorker,
    "POST /v1/workers/gpu-1/cordon": () => gpuWorker,
    "DELETE /v1/workers/w3": () => ({ id: "w3", done: true }),
    "POST /v1/workers/nobody/drain": () => problem("not_found", "There is no worker nobody."),
    "GET /v1/series": () => ({
      from: Date.parse(noon) - 40_000,
      stepMs: 10_000,
      succeeded: [0, 10, 40, 120],
      failed: [0, 0, 0, 3],
      waiting: [500, 400, 300, 31],
      ready: [500, 400, 300, 31],
      delayed: [0, 0, 0, 0],
      suspended: [0, 0, 0, 0],
      assigned: [8, 8, 8, 2],
      used: [8, 8, 8, 2],
      total: [8, 8, 8, 8],
      oldestWaitMs: [0, 0, 0, 1_200],
    }),
    "GET /v1/queues": () => page([queue, film, night]),
    "PATCH /v1/queues/film": () => film,
    "GET /v1/masters": () => ({
      items: masters(url()),
      term: 3,
      survives,
      storageParts: ["inode", "birth"],
    }),
    "POST /v1/masters/step-down": () => ({ id: "m1", to: "m2", term: 3, done: true }),
    "GET /v1/losses/all": () => ({ batch: 4711, items: [heldBack], next: null }),
    "POST /v1/losses/all/acknowledge": () => ({ batch: 4711, done: true }),
    "GET /v1/events": ({ query }) => {
      const fits = events.filter(({ worker }) => !query.get("filter") || worker === "w3");
      return page(fits, 120);
    },
    "POST /v1/login-codes": () => ({
      code: "used-once",
      url: `${url()}/login#used-once`,
      expires: "2026-11-20T12:01:00.000Z",
    }),
  });
}

/** A machine with exactly one problem. */
export const machine: MachineProbe = { ...healthyMachine, openFilesLimit: () => 1_024 };

const heldBack = {
  id: "4f2a91c07be3d816",
  task: "payout",
  queue: "pay",
  callerId: "order-7",
  isEarlier: false,
  steps: ["wire"],
  undo: false,
  otherLosses: [],
};

function taskChangeRoutes(): FakeRoutes {
  return {
    "POST /v1/jobs/77aa/tasks/17/mark": () => ({
      ...tasks["77aa00112233ffee/17"],
      state: "failed",
    }),
    "POST /v1/jobs/77aa/tasks/17/abandon": () => ({
      ...tasks["77aa00112233ffee/17"],
      abandoned: 2,
    }),
    "POST /v1/jobs/77aa00112233ffee/tasks/17/cancel": () => tasks["77aa00112233ffee/17"] ?? {},
  };
}

// Reads with `at`, through HTTP and the real point-in-time process. One cluster has a busy point in time, and then
// everything changes. The clock moves only when the test moves it, so that ages and countdowns can be compared.

import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { MemoryStore } from "../../../journal/memory.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons, isEndState } from "../../../protocol/model.ts";
import {
  isPointInTimeRoute,
  pointInTimeRoutes,
  type MomentRoute,
} from "../../../protocol/point-in-time/as-of.ts";
import { absentFields, absentOnceEnded } from "../../../protocol/point-in-time/historical-views.ts";
import type { Route } from "../../../protocol/route.ts";
import { routes } from "../../../protocol/routes.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { ApiWorld, commandSpec, type Answered } from "../api-world.fixture.ts";
import { openApi } from "../http/openapi.ts";
import {
  addWorker,
  becomeReady,
  FakeGateway,
  patch,
  server,
} from "../services/service-world.fixture.ts";
import { endName, holder, said, type Holder } from "../tokens/holders.fixture.ts";

type Json = Record<string, unknown>;

const secret = "hunter2-of-this-test";
const store = new MemoryStore();
let world: ApiWorld;
let jobs: Record<"done" | "mixed" | "paused" | "large" | "after" | "later", string>;
/** The busy point in time, and what each request answered then. */
let then: { batch: number; time: string; answers: Map<string, Json> };
let ana: Holder;

const pass = (ms: number) => world.clock.stall(ms);
const lastBatch = () => world.master.loop.durableIndex;
const withAt = (path: string, at: unknown) =>
  `${path}${path.includes("?") ? "&" : "?"}at=${String(at)}`;
const getThen = (path: string, who?: Holder) => world.get(withAt(path, then.batch), who);
const setQueue = (name: string, body: object) =>
  world.call("PATCH", `/v1/queues/${name}`, { body: JSON.stringify(body) });
const itemsOf = ({ json }: Pick<Answered, "json">) => json["items"] as Json[];

function requests(): Record<MomentRoute, string[]> {
  const { done, mixed, paused, large, after } = jobs;
  const tasks = [0, 1, 2, 3].map((task) => `/v1/jobs/${mixed}/tasks/${task}`);
  const waiting = [paused, large, after].map((job) => `/v1/jobs/${job}/tasks/0`);
  const filtered = (path: string, ...filters: string[]) => [
    path,
    ...filters.map((filter) => `${path}?filter=${encodeURIComponent(filter)}`),
  ];
  const ofJobs = [
    "state:succeeded",
    "state:unfinished !queue:night",
    "label.team=a",
    "child:false",
    "created>5s",
    "ended<1s",
  ];
  return {
    status: ["/v1/status"],
    jobs: [...filtered("/v1/jobs", ...ofJobs), "/v1/jobs?sort=created&fields=id,state"],
    job: [`/v1/jobs/${done}`, `/v1/jobs/${mixed.slice(0, 8)}`],
    tasks: filtered(`/v1/jobs/${mixed}/tasks`, "state:backoff", "state:assigned worker:w1"),
    findTasks: ["/v1/tasks?filter=state:ready,succeeded", "/v1/tasks?filter=worker:w1"],
    task: [...tasks, ...waiting],
    // A running master says more of an assigned task: whether its attempt has begun.
    why: [...tasks.slice(0, 2), ...waiting].map((path) => `${path}/why`),
    workers: filtered("/v1/workers", "state:active"),
    worker: ["/v1/workers/w1", "/v1/workers/w2"],
    queues: filtered("/v1/queues", "state:paused"),
    queue: ["/v1/queues/default", "/v1/queues/night"],
    services: ["/v1/services"],
    service: ["/v1/services/web"],
    serviceWhy: ["/v1/services/web/why"],
    schedules: ["/v1/schedules", "/v1/schedules?prefix=x"],
    schedule: ["/v1/schedules/nightly"],
  };
}

async function becomeBusy(): Promise<void> {
  const w1 = await addWorker(world, "w1");
  await patch(world, "web", { ...server, env: { TOKEN: secret } });
  await becomeReady(world);
  const code = { ...commandSpec.code, argv: ["echo", "{}"], env: { TOKEN: secret } };
  const schedule = { cron: "0 3 * * *", spec: { ...commandSpec, code } };
  await world.call("PUT", "/v1/schedules/nightly", { body: JSON.stringify(schedule) });
  await setQueue("night", { paused: true, pausedReason: "license server" });
  const done = await world.submit([1]);
  await world.work(w1, done);
  pass(6_000);
  const retry = { attempts: 2, backoffMs: 3_600_000, backoffMaxMs: 3_600_000 };
  const mixed = await world.submit(
    ["a", "b", "c", "d"],
    {},
    { code, retry, labels: { team: "a" } },
  );
  const error = Buffer.from(JSON.stringify({ name: "Error", message: "no luck" }));
  await world.report(w1, mixed, [
    { task: 0 },
    { task: 1, code: endReasons.error.code, value: error },
  ]);
  const paused = await world.submit([1, 2], {}, { queue: "night" });
  const large = await world.submit([1], {}, { needs: { amounts: { gpu: 2_000 } } });
  const after = await world.submit([1], {}, { after: [{ job: mixed }] });
  jobs = { done, mixed, paused, large, after, later: "" };
  pass(2_000);
  await addWorker(world, "w2");
  await world.post("/v1/workers/w2/cordon", { reason: "a loose cable" });
  // Only a running leader knows that no gateway runs, and would say so in its sentences.
  await new FakeGateway(world).catchUp();
}

async function changeEverything(): Promise<void> {
  pass(2_000);
  await world.post("/v1/workers/w2/cordon", { undo: true });
  for (const job of [jobs.mixed, jobs.large, jobs.paused])
    await world.post(`/v1/jobs/${job}/cancel`);
  await world.report(1, jobs.mixed, [{ task: 2 }, { task: 3 }]);
  await setQueue("night", { paused: false, weight: 7 });
  await addWorker(world, "w3");
  await patch(world, "web", { code: { kind: "command", argv: ["other"] } });
  await world.call("DELETE", "/v1/schedules/nightly");
  jobs.later = await world.submit([1], {}, { queue: "new" });
  pass(2_000);
}

beforeAll(async () => {
  world = await ApiWorld.open({}, "m1", store, { keepsHistory: true });
  // The workers have no sessions, so they would be lost as time passes.
  world.master.sessions.stop();
  ana = await holder(world, "viewer", "ana");
  await becomeBusy();
  const answers = new Map<string, Json>();
  const batch = lastBatch();
  for (const path of Object.values(requests()).flat()) {
    const answer = await world.get(path);
    expect(answer.status, `${path}: ${answer.text}`).toBe(200);
    answers.set(path, answer.json);
  }
  expect(lastBatch()).toBe(batch);
  then = { batch, time: new Date(world.clock.wall()).toISOString(), answers };
  await changeEverything();
});

afterAll(async () => {
  await world[Symbol.asyncDispose]();
});

/** Removes the fields that the table names. */
function withoutAbsent(route: MomentRoute, answer: Json): Json {
  const copy = structuredClone(answer);
  const remove = (value: unknown, [key = "", ...rest]: string[]): void => {
    if (Array.isArray(value)) return value.forEach((item) => remove(item, [key, ...rest]));
    if (rest.length === 0) delete (value as Json)[key];
    else remove((value as Json)[key], rest);
  };
  for (const path of absentFields[route]) remove(copy, path.split("."));
  if (!["tasks", "findTasks", "task", "why"].includes(route)) return copy;
  for (const task of (copy["items"] as Json[] | undefined) ?? [copy]) {
    if (isEndState(task["state"] as never)) for (const field of absentOnceEnded) delete task[field];
  }
  return copy;
}

describe("an answer about a point in time is the one that was given then, without the absent fields", () => {
  test.each(pointInTimeRoutes)("%s", async (route) => {
    let changed = 0;
    for (const path of requests()[route]) {
      const { json, headers } = await getThen(path);
      const { asOf, partial: _, ...view } = json;
      const { partial: __, ...given } = then.answers.get(path) ?? {};
      expect(view, path).toStrictEqual(withoutAbsent(route, given));
      expect(asOf).toEqual({ time: then.time, recorded: then.time, batch: then.batch });
      expect(headers["skein-at"]).toBe(then.time);
      if ((await world.get(path)).text !== JSON.stringify(then.answers.get(path))) changed++;
    }
    expect(changed, "answers that differ now").toBeGreaterThan(0);
  });
});

test("time goes on between batches", async () => {
  const at = new Date(Date.parse(then.time) + 1_500).toISOString();
  const { json } = await world.get(withAt("/v1/queues/night", at));
  expect(json).toMatchObject({ ready: [{ idleMs: 3_500 }], asOf: { time: at, batch: then.batch } });
});

test("an assigned task is not said to run or to be queued, and a filter by running finds it", async () => {
  const { json } = await getThen(`/v1/jobs/${jobs.mixed}/tasks/2/why`);
  expect(json).toMatchObject({
    state: "assigned",
    verdict: "It is running or queued on worker w1.",
    command: "echo c",
  });
  const running = await getThen(`/v1/jobs/${jobs.mixed}/tasks?filter=state:running`);
  expect(itemsOf(running).map(({ task }) => task)).toEqual([2, 3]);
  expect(running.json["partial"]).toContain("`running` means `assigned`");
  const byWorker = await getThen(`/v1/jobs/${jobs.mixed}/tasks?filter=worker:w1`);
  expect(byWorker.json["partial"]).toContain("omits tasks that had finished");
});

test("the pages of a list at a point in time add up to the list", async () => {
  const lists = [
    "/v1/jobs?",
    "/v1/jobs?sort=created&",
    `/v1/jobs/${jobs.mixed}/tasks?`,
    "/v1/tasks?filter=state:ready&",
    "/v1/workers?",
    "/v1/queues?",
  ];
  for (const list of lists) {
    const items: Json[] = [];
    for (let cursor: unknown = ""; typeof cursor === "string";) {
      const page = await getThen(`${list}limit=1${cursor && `&cursor=${cursor}`}`);
      items.push(...itemsOf(page));
      cursor = page.json["nextCursor"];
    }
    expect(items.length, list).toBeGreaterThan(1);
    expect(items, list).toEqual(itemsOf(await getThen(`${list}limit=100`)));
  }
});

test("no answer about a point in time has the value of a variable, sealed or not", async () => {
  const sealed = world.master.loop.peek(({ jobs: all }) =>
    [...all.values()].flatMap(({ spec }) => Object.values(spec.serves?.env ?? {})),
  );
  expect(sealed).not.toEqual([]);
  const version = itemsOf(await getThen("/v1/jobs?sort=created"))[0]?.["id"];
  const ofVersion = ["", "/tasks", "/tasks/0", "/tasks/0/why"].map(
    (rest) => `/v1/jobs/${String(version)}${rest}`,
  );
  for (const path of [...Object.values(requests()).flat(), ...ofVersion]) {
    const { status, text } = await getThen(path);
    expect(status).toBe(200);
    for (const value of [secret, ...sealed]) expect(text, path).not.toContain(value);
  }
});

test("the tokens of now decide who may look back", async () => {
  const bob = await holder(world, "viewer", "bob");
  expect((await getThen("/v1/status", bob)).status).toBe(200);
  expect((await getThen("/v1/status", ana)).status).toBe(200);
  await endName(world, "ana");
  expect((await getThen("/v1/status", ana)).status).toBe(401);
  const w1 = await holder(world, "worker", "w1");
  expect((await world.get("/v1/workers/w1", w1)).status).toBe(200);
  expect((await getThen("/v1/workers/w1", w1)).status).toBe(403);
});

test("every other route refuses a point in time, and changes nothing", async () => {
  const before = lastBatch();
  const others = Object.entries<Route>(routes).filter(([name]) => !isPointInTimeRoute(name));
  for (const [name, { method, path, may }] of others) {
    if (!may.includes("admin") && !may.includes("master")) continue;
    const answer = await world.call(method, withAt(path.replace(/\/:\w+/g, "/abcd"), then.batch));
    expect(said(answer), name).toMatch(/^400 .* does not support point-in-time queries\.$/);
    expect(answer.json["hint"]).toContain("/v1/status");
  }
  expect(lastBatch()).toBe(before);
});

test.each(["yesterday", "", "0", "1&at=2", "2026-02-30T10:00:00Z", "2026-11-17T14:03"])(
  "at=%s is not a point in time",
  async (at) => {
    expect(said(await world.get(withAt("/v1/status", at)))).toMatch(
      /^400 The query: at must be a /,
    );
  },
);

test.each([
  ["/v1/status?at=999999", "400 Batch 999999 is in the future"],
  ["/v1/status?at=2001-01-01T00:00:00Z", "410 The history on m1 begins"],
  ["/v1/jobs/abcd?at=1&wait=10", "400 A request for a past state cannot wait"],
  ["/v1/jobs?at=1&filter=stat:failed", "400 filter"],
  ["/v1/jobs?at=1&fields=nothing", "400 fields: unknown field"],
  ["/v1/workers/w3?at=1", ": There is no worker w3."],
  ["/v1/services/web?at=1", "404 As of "],
])("%s is refused in a way that a client can tell from an old master's", async (path, text) => {
  const answer = await world.get(path);
  expect(said(answer)).toContain(text);
  expect(answer.headers["skein-at"]).toBeDefined();
});

test("a standby answers for a point in time from its own history", async () => {
  await using standby = await ApiWorld.open({}, "m2", store, { keepsHistory: true });
  for (const path of ["/v1/status", "/v1/jobs", "/v1/services/web"]) {
    const answer = await standby.get(`${withAt(path, then.batch)}&atLeast=${then.batch}`);
    expect(answer.json).toEqual((await getThen(path)).json);
  }
});

test("the verdict has the alerts that were open, and says nothing twice", async () => {
  const open = (name: string, about: string, text: string, until: number | null = null) => {
    const alert = {
      name,
      about,
      text,
      level: "warn",
      hint: null,
      since: world.clock.wall(),
    } as const;
    return propose(world.master, { kind: "setAlert", alert, until });
  };
  await setQueue("slow", { paused: true });
  await world.submit([1, 2], {}, { queue: "slow" });
  await open("QueuePaused", "slow", 'Queue "slow" is paused, and 1 task waits in it.');
  await open("WorkerFailing", "w3", "Worker w3 failed 31 of 40 attempts.");
  const batch = lastBatch();
  await open("WorkerFailing", "w3", "Worker w3 failed 90 of 99 attempts.", world.clock.wall());
  const verdictAt = async (at: number) =>
    (await world.get(withAt("/v1/status", at))).json["verdict"];
  const paused = 'Queue "slow" is paused, and 2 tasks wait in it.';
  expect(await verdictAt(batch)).toBe(`Worker w3 failed 31 of 40 attempts. ${paused}`);
  expect(await verdictAt(lastBatch())).toBe(paused);
});

test("the OpenAPI document has `at` on exactly the routes that answer it", () => {
  type Operation = { operationId: string; parameters: { name: string }[] };
  const paths = openApi("1")["paths"] as Record<string, Record<string, Operation>>;
  const withMoments = Object.values(paths)
    .flatMap((methods) => Object.values(methods))
    .filter(({ parameters }) => parameters.some(({ name }) => name === "at"));
  expect(withMoments.map(({ operationId }) => operationId).toSorted()).toEqual(
    pointInTimeRoutes.toSorted(),
  );
});

describe("once the jobs of that point in time are retired", () => {
  beforeAll(async () => {
    for (let made = 0; made <= limits.finishedJobsMax; made += 50) {
      await Promise.all(Array.from({ length: 50 }, () => world.submit([])));
    }
    const isInState = (id: string) =>
      world.master.loop.peek(({ jobNumbers }) => jobNumbers.has(id));
    await vi.waitUntil(() => ![jobs.done, jobs.mixed, jobs.paused].some(isInState), 240_000);
  });

  test("a job that was not in memory is told apart: it had ended, came later, or never was", async () => {
    const ended = await world.get(withAt(`/v1/jobs/${jobs.done}/tasks/0`, lastBatch()));
    expect(said(ended)).toMatch(`404 Job ${jobs.done} had finished before 20`);
    expect(ended.json["hint"]).toContain(`skein job get ${jobs.done}`);
    const later = await getThen(`/v1/jobs/${jobs.later}`);
    expect(said(later)).toMatch(/^404 Job \w+ was submitted at 20.*, after the requested time\.$/);
    const never = "f".repeat(16);
    expect(said(await getThen(`/v1/jobs/${never}`))).toBe(
      `404 There was no job ${never} at ${then.time}.`,
    );
    expect((await getThen(`/v1/jobs/${jobs.done}`)).json).toMatchObject({ retired: false });
  });

  test("a list says so if it lacks jobs that had ended", async () => {
    const partialOf = async (path: string, at: number) =>
      (await world.get(withAt(path, at))).json["partial"];
    expect(await partialOf("/v1/jobs", lastBatch())).toContain("had recently finished");
    expect(await partialOf("/v1/jobs?filter=state:unfinished", lastBatch())).toBeUndefined();
    expect(await partialOf("/v1/jobs", then.batch)).toBeUndefined();
  });

  test("a task still says what it waited for, in all or up to a point in time", async () => {
    const why = (job: string, task: number) => `/v1/jobs/${job}/tasks/${task}/why?waited=true`;
    const paused = { rule: "paused", text: 'for the paused queue "night" to be resumed' };
    expect((await world.get(why(jobs.paused, 0))).json).toMatchObject({
      state: "cancelled",
      waited: { ms: 4_000, reasons: [{ ...paused, ms: 4_000 }] },
    });
    expect((await getThen(why(jobs.paused, 0))).json).toMatchObject({
      state: "ready",
      waited: { ms: 2_000, reasons: [{ ...paused, ms: 2_000 }] },
    });
    const waitedOf = async (job: string, task: number) =>
      (await world.get(why(job, task))).json["waited"];
    expect(await waitedOf(jobs.mixed, 1)).toMatchObject({ reasons: [{ rule: "backoff" }] });
    expect(await waitedOf(jobs.mixed, 2)).toEqual({ ms: 0, reasons: [] });
  });
});

import { hash } from "node:crypto";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { dropCallerId, jobOfCaller } from "../../../core/ids/caller-ids.ts";
import { outboxClient } from "../../../core/ids/outbox.ts";
import { MemoryStore } from "../../../journal/memory.ts";
import { generatedId } from "../../../protocol/apps/generated-id.ts";
import type { EnqueuedView } from "../../../protocol/routes/enqueue-routes.ts";
import type { Problem } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import { ApiWorld, commandSpec, settled, type Asked } from "../api-world.fixture.ts";
import { holder } from "../tokens/holders.fixture.ts";
import { noPhaseCounts } from "../../../core/jobs/phases.ts";

let store: MemoryStore;
let world: ApiWorld;
let w1 = 0;

beforeEach(async () => {
  store = new MemoryStore();
  world = await ApiWorld.open({}, "m1", store);
  const manifest = manifestOf(["order", { name: "mail", queue: "mail", priority: 3 }]);
  w1 = await world.register("w1", { cpu: 16_000 }, manifest);
});
afterEach(async () => {
  vi.restoreAllMocks();
  await world[Symbol.asyncDispose]();
});

type Item = EnqueuedView & { readonly problem?: Problem };

async function enqueue(...jobs: unknown[]): Promise<Item[]> {
  return (await world.post("/v1/enqueue", { jobs })).json["items"] as Item[];
}

async function order(id: string, more: object = {}): Promise<Item> {
  const [item] = await enqueue({ task: "order", id, input: 1, ...more });
  if (!item || item.problem) throw new Error(JSON.stringify(item));
  return item;
}

const pathOf = (id: string) => `/v1/tasks/order/jobs/${encodeURIComponent(id)}`;
const view = async (id: string) => (await world.get(pathOf(id))).json;
const patch = (path: string, body: object, asked: Asked = {}) =>
  world.call("PATCH", path, { body: JSON.stringify(body), ...asked });
const jobCount = () => world.master.loop.peek(({ totals }) => totals.submitted);
const error = JSON.stringify({ name: "Error", message: "no stock" });
const fail = (job: string) =>
  world.work(w1, job, () => ({ code: endReasons.error.code, text: error }));

/** As `retired` would do, but without waiting a day. */
function retire(job: string): void {
  world.master.loop.peek((state) => {
    for (const one of state.jobs.values()) dropCallerId(state, one);
  });
  world.retire(job);
}

test("jobs of several names are made in their order, with their definitions' options", async () => {
  const jobs = Array.from({ length: limits.enqueueJobsMax }, (_, i) => {
    return { task: i % 2 ? "mail" : "order", id: `j${i}`, delay: "1h" };
  });
  const items = await enqueue(...jobs);
  const made = world.master.loop.peek((state) => [...state.jobs.values()]);
  expect(made.map(({ id, callerId }) => ({ id: callerId, jobId: id, created: true }))).toEqual(
    items.map(({ id, jobId, created }) => ({ id, jobId, created })),
  );
  expect(made.map(({ callerId }) => callerId)).toEqual(jobs.map(({ id }) => id));
  expect(made[1]?.spec).toMatchObject({ queue: "mail", priority: 3 });
  expect(made.every((job) => job.spec === job.kind.spec)).toBe(true);
  expect((await world.post("/v1/enqueue", { jobs: [...jobs, {}] })).json["code"]).toBe("invalid");
});

test("a job without options has its own sender and the latest definition, not those of the job before", async () => {
  const web = await holder(world, "producer", "web");
  const specOf = async (id: string, asked: Asked = {}) => {
    await world.post("/v1/enqueue", { jobs: [{ task: "order", id }] }, asked);
    return world.master.loop.peek((state) => jobOfCaller(state, "order", id)?.spec);
  };
  const first = await specOf("a");
  expect(first?.by).not.toBe("web");
  expect(await specOf("b", web)).toMatchObject({ by: "web", priority: 0 });
  await world.register("w2", { cpu: 1_000 }, manifestOf([{ name: "order", priority: 5 }], "v2"));
  expect(await specOf("c", web)).toMatchObject({ by: "web", priority: 5 });
});

test("options are spelled as in the SDK, and null means not set", async () => {
  const { jobId: first } = await order("1", { queue: null, at: null, tenant: null });
  const options = {
    at: new Date(world.clock.wall() + 3_600_000).toISOString(),
    priority: 7,
    tenant: "acme",
    labels: { customer: "7" },
    retry: { attempts: 3, backoff: "5m" },
    concurrency: { key: "api", rate: "10/1s" },
    after: first,
  };
  const { jobId } = await order("2", options);
  const { at: due, labels } = options;
  expect(await view("2")).toMatchObject({ callerId: "2", due, priority: 7, labels });
  expect(
    world.master.loop.peek(({ jobs, jobNumbers }) => jobs.get(jobNumbers.get(jobId) ?? 0)?.spec),
  ).toMatchObject({
    tenant: "acme",
    code: { retry: { attempts: 3, backoffMs: 300_000 } },
    concurrency: { key: "api", rate: { count: 10, perMs: 1_000 } },
    after: [{ job: first, mode: "all" }],
  });
});

test("a bad member fails by itself, and says why", async () => {
  const deep = JSON.parse(`${"[".repeat(300)}${"]".repeat(300)}`) as unknown;
  const bad: [member: object, code: string, detail: RegExp][] = [
    [{ task: "odrer" }, "unknown_task", /Did you mean "order"/],
    [{ task: undefined }, "invalid", /task name is missing/],
    [{ id: "" }, "invalid", /is empty/],
    [{ id: "x".repeat(256) }, "invalid", /more than 255/],
    [{ id: ".." }, "invalid", /URL normalization/],
    [{ id: "a\ud83c" }, "invalid", /unpaired surrogate/],
    [{ id: 1.5 }, "invalid", /an integer/],
    [{ at: "2027-03-01T09:00:00" }, "invalid", /zone/],
    [{ at: 1_800_000_000 }, "invalid", /zone/],
    [{ at: "2999-03-01T09:00:00Z" }, "invalid", /5 years/],
    [{ delay: "2000d" }, "invalid", /5 years/],
    [{ delay: {} }, "invalid", /delay/],
    [{ at: "now", delay: "1s" }, "invalid", /both/],
    [{ priority: 5_000 }, "invalid", /priority must be at most/],
    [{ retry: 3 }, "invalid", /must be an object/],
    [{ retry: { finalErrors: 3 } }, "invalid", /wrong type/],
    [{ attempts: 3 }, "invalid", /Unknown option attempts/],
    [{ after: ["ffff"] }, "unknown_dependency", /ffff/],
    [{ input: "x".repeat(limits.enqueueInputBytesMax - 1) }, "too_large", /4.0 MiB/],
    [{ input: { $skein: "File" } }, "invalid", /\$skein/],
    [{ input: deep }, "invalid", /nested/],
  ];
  const members = bad.map(([member]) => ({ task: "order", ...member }));
  const items = await enqueue(...members, 7, { task: "order" });
  expect(items.slice(0, -2).map(({ problem }) => [problem?.code, problem?.detail])).toEqual(
    bad.map(([, code, detail]) => [code, expect.stringMatching(detail)]),
  );
  expect(items.slice(-2)).toMatchObject([{ problem: { code: "invalid" } }, { created: true }]);
  expect(jobCount()).toBe(1);
});

test("long numbers keep their digits in inputs and ids, and the largest inline input can be retried", async () => {
  const long = "12345678901234567890";
  const body = `{"jobs": [{"task": "order", "id": ${long}, "input": {"n": ${long}}}, {"task": "order", "id": 7}]}`;
  const { json } = await world.call("POST", "/v1/enqueue", { body });
  const [first, second] = json["items"] as Item[];
  expect([first?.id, second?.id]).toEqual([long, "7"]);
  await world.work(w1, first?.jobId ?? "");
  expect((await world.get(`${pathOf(long)}/result`)).text).toContain(`"result":{"n":${long}}`);
  const input = "x".repeat(limits.enqueueInlineBytesMax - 2);
  await fail((await order("big", { input })).jobId);
  const retried = (await world.post(`${pathOf("big")}/retry`)).json["id"] as string;
  expect(world.assigned(w1, retried)).toMatchObject([{ input: `"${input}"` }]);
});

test.each(["a/b", "a.b", "...", "100%", "%2F", "a b?c#d;e+f", "result", "🎉".repeat(255)])(
  "the id %s finds its job",
  async (id) => {
    const { jobId } = await order(id);
    expect(await view(id)).toMatchObject({ id: jobId, callerId: id });
  },
);

test("a job without an id is found by its own", async () => {
  const [item] = await enqueue({ task: "order" });
  expect(await view(item?.id ?? "")).toMatchObject({ id: item?.jobId });
  expect(await view("none")).toMatchObject({ code: "not_found" });
});

test("a repeat gets the first job, in one request, from the state and from the archive", async () => {
  const [first, twin] = await enqueue(
    ...[1, 1].map((input) => ({ task: "order", id: "7", input })),
  );
  const jobId = first?.jobId ?? "";
  expect(twin).toEqual({ ...first, created: false });
  await fail(jobId);
  const repeat = { id: "7", jobId, created: false, state: "failed" };
  expect(await order("7")).toEqual(repeat);
  retire(jobId);
  expect(await order("7")).toEqual(repeat);
  expect((await world.get(`${pathOf("7")}/result`)).json).toMatchObject({
    state: "failed",
    error: { message: "no stock" },
  });
  expect((await world.get("/metrics")).text).toContain('enqueued_total{outcome="repeated"} 3');
  expect(jobCount()).toBe(1);
});

test("only the ids that the filter may have seen need the archive, and get 503 without it", async () => {
  vi.spyOn(world.master.archive, "mayHave").mockImplementation(({ id }) => id.startsWith("old"));
  const asked = vi.spyOn(world.archive, "callerJobs").mockRejectedValue(new Error("disk"));
  const items = await enqueue(...["old 1", "new", "old 2"].map((id) => ({ task: "order", id })));
  expect(items.map(({ problem }) => problem?.status)).toEqual([503, undefined, 503]);
  expect(asked.mock.calls.map(([callers]) => callers.length)).toEqual([2]);
  const alone = await world.post("/v1/enqueue", { jobs: [{ task: "order", id: "old 1" }] });
  expect([alone.status, jobCount()]).toEqual([503, 1]);
});

test("no job is created for an id while another master may have the batches that the archive is missing", async () => {
  await order("known");
  world.archive.skipTo(world.archive.added + 1);
  const gaps = vi.spyOn(world.master.repair, "gaps", "get");
  gaps.mockReturnValue({ missing: world.archive.lacks, repair: "pending" });
  const items = await enqueue(
    ...["known", "7", undefined].map((id) => ({ task: "order", id, input: 1 })),
  );
  expect(items.map(({ problem }) => problem?.status)).toEqual([undefined, 503, undefined]);
  gaps.mockReturnValue({ missing: world.archive.lacks, repair: "impossible" });
  expect(await order("7")).toMatchObject({ created: true });
});

test("an id that was generated after the archive's gap does not wait for the repair", async () => {
  const generate = () => generatedId(world.clock.wall(), "f".repeat(32));
  const before = generate();
  world.archive.skipTo(world.archive.added + 1);
  const gaps = { missing: world.archive.lacks, repair: "pending" } as const;
  vi.spyOn(world.master.repair, "gaps", "get").mockReturnValue(gaps);
  world.clock.skipWall(1_000);
  await enqueue({ task: "order" });
  await enqueue({ task: "order" });
  const byFastClock = generate();
  world.clock.skipWall(10_000);
  const ids = [before, byFastClock, generate(), hash("md5", "order 7")];
  const items = await enqueue(...ids.map((id) => ({ task: "order", id })));
  expect(items.map(({ problem }) => problem?.status)).toEqual([503, 503, undefined, 503]);
});

test("a cluster that has never used the outbox reads an ended job without depending on it", async () => {
  const [drained, seesReuse] = [vi.fn(async () => {}), vi.fn(async () => false)];
  const ids = [generatedId(world.clock.wall(), "f".repeat(32)), "7"];
  for (const id of ids) {
    await order(id, { delay: "1h" });
    await world.post(`${pathOf(id)}/cancel`, {});
  }
  Object.assign(world.master, { committedJobs: { drained, seesReuse } });
  for (const id of ids) expect(await view(id)).toMatchObject({ state: "cancelled" });
  expect(seesReuse).toHaveBeenCalledExactlyOnceWith({ task: "order", id: "7" });
  expect(drained).not.toHaveBeenCalled();
  world.master.loop.peek(({ clients }) =>
    vi.spyOn(clients, "has").mockImplementation((client) => client === outboxClient),
  );
  for (const id of ids) await view(id);
  expect(drained).toHaveBeenCalledTimes(2);
});

test("a cancel by filter does not wait for the outbox while storage is full", async () => {
  const catchUp = vi.fn(async () => {});
  Object.assign(world.master, { committedJobs: { catchUp } });
  const cancel = () => world.post("/v1/jobs:cancel", { filter: "task:order" });
  await cancel();
  world.usage.share = 0.9999;
  expect((await cancel()).status).toBe(200);
  expect(catchUp).toHaveBeenCalledOnce();
});

test("a second request for an id waits while the first reads the archive", async () => {
  const read = world.archive.callerJobs.bind(world.archive);
  let answer = () => {};
  const late = new Promise<void>((resolve) => (answer = resolve));
  const asked = vi.spyOn(world.archive, "callerJobs").mockImplementationOnce(async (callers) => {
    const [found] = await Promise.all([read(callers), late]);
    return found;
  });
  const first = order("7");
  await expect.poll(() => asked.mock.calls.length).toBe(1);
  const second = order("7");
  await order("another");
  await settled();
  expect(jobCount()).toBe(1);
  answer();
  expect(await second).toEqual({ ...(await first), created: false, state: "running" });
});

test("a deleted job frees its id at once, although its attempt still runs", async () => {
  const { jobId } = await order("7");
  expect((await world.call("DELETE", `/v1/jobs/${jobId}`)).json).toMatchObject({ pending: 1 });
  expect(await view("7")).toMatchObject({ code: "not_found" });
  expect((await world.post(`/v1/jobs/${jobId}/retry`)).status).toBe(404);
  expect(await order("7")).toMatchObject({ created: true });
});

test("a standby reads a job by its id, and sends changes to the leader", async () => {
  const { jobId } = await order("7");
  await using standby = await ApiWorld.open({}, "m2", store);
  expect((await standby.get(pathOf("7"))).json).toMatchObject({ id: jobId });
  const answers = await Promise.all([
    standby.post("/v1/enqueue", { jobs: [{ task: "order", id: "7" }] }),
    standby.post(`${pathOf("8")}/cancel`),
  ]);
  expect(answers.map(({ json }) => json["code"])).toEqual(["not_leading", "not_leading"]);
});

test("a leader that does not know of its successor calls no job missing, deleted or enqueued", async () => {
  await order("7");
  const head = await world.journal.head();
  vi.spyOn(world.journal, "head").mockResolvedValue({ ...head, term: head.term + 1 });
  const answers = await Promise.all([
    world.post(`${pathOf("8")}/events/paid`, {}),
    world.call("DELETE", "/v1/jobs/0123456789abcdef"),
    world.post("/v1/enqueue", { jobs: [{ task: "order", id: "7" }] }),
  ]);
  expect(answers.map(({ json }) => json["code"])).toEqual(Array(3).fill("not_leading"));
});

test("a producer waits for a result, cancels, and changes a job, whoever sent it", async () => {
  const web = await holder(world, "producer", "web");
  const { jobId } = await order("7", { delay: "1d" });
  expect((await world.get(`${pathOf("7")}/result`, web)).json).toEqual({ jobId, state: "waiting" });
  const waiting = world.get(`${pathOf("7")}/result?wait=10000`, web);
  expect((await patch(pathOf("7"), { at: "now", priority: 4 }, web)).json).toMatchObject({
    id: jobId,
    priority: 4,
  });
  expect((await patch(`/v1/jobs/${jobId}`, { priority: 5 }, web)).status).toBe(409);
  await world.work(w1, jobId);
  expect((await waiting).json).toEqual({ jobId, state: "succeeded", result: 1 });
  await order("8", { delay: "1d" });
  expect((await patch(pathOf("8"), {}, web)).json["code"]).toBe("invalid");
  expect((await world.post(`${pathOf("8")}/cancel`, {}, web)).json["state"]).toBe("cancelled");
});

test.each([false, true])("a job is retried once, now, by any route (retired: %s)", async (gone) => {
  const { jobId: old } = await order("7", { delay: "1d" });
  await world.post(`/v1/jobs/${old}/cancel`);
  if (gone) retire(old);
  const paths = [`/v1/jobs/${old}/retry`, `${pathOf("7")}/retry`];
  const retries = await Promise.all(
    [...paths, ...paths].map((path) => world.post(path, { force: true })),
  );
  const { id, counts } = await view("7");
  expect(retries.map(({ json }) => json["id"])).toEqual([id, id, id, id]);
  expect([jobCount(), counts]).toMatchObject([2, { assigned: 1 }]);
  expect((await world.get(`/v1/jobs/${old}`)).json).toMatchObject({ retriedBy: id });
  expect(await order("7")).toMatchObject({ jobId: id, created: false });
  const bulk = await world.post("/v1/jobs:retry", { filter: "callerId:7", dryRun: true });
  expect(bulk.json).toMatchObject({ matched: 0 });
});

test("a resent retry does not retry its own job, if that has failed meanwhile", async () => {
  await fail((await order("7")).jobId);
  const retry = async (key: string) => {
    const headers = { "idempotency-key": key };
    return (await world.post(`${pathOf("7")}/retry`, {}, { headers })).json["id"] as string;
  };
  const first = await retry("a");
  await fail(first);
  expect(await retry("a")).toBe(first);
  expect(await retry("b")).not.toBe(first);
});

test("a job that has succeeded runs again only on request", async () => {
  const { jobId } = await order("7");
  await world.work(w1, jobId);
  expect((await world.post(`${pathOf("7")}/retry`)).json["hint"]).toContain("--again");
  const { json } = await world.post(`${pathOf("7")}/retry`, { again: true });
  expect(json).toMatchObject({ retryOf: jobId, callerId: "7", state: "running" });
});

test("a repeat gets its job from the state or the archive, although the job that it came after is deleted", async () => {
  const { jobId: after } = await order("1");
  const { jobId } = await order("2", { after });
  await world.work(w1, after);
  await world.work(w1, jobId);
  await world.call("DELETE", `/v1/jobs/${after}`);
  await expect
    .poll(() => enqueue({ task: "order", after }))
    .toMatchObject([{ problem: { code: "unknown_dependency" } }]);
  expect(await order("2", { after })).toMatchObject({ jobId, created: false });
  retire(jobId);
  expect(await order("2", { after })).toMatchObject({ jobId, created: false });
});

/** Each returns the request to send. The retry's job has been cancelled while it waited for the upstream job. */
const dependents = {
  "an enqueue": async (job: string) => ["/v1/enqueue", { jobs: [{ task: "order", after: [job] }] }],
  "a submit": async (job: string) => [
    "/v1/jobs",
    { spec: { ...commandSpec, after: [{ job }] }, inputs: [1] },
  ],
  "a retry": async (job: string) => {
    await order("2", { after: [job] });
    await world.post(`${pathOf("2")}/cancel`, {});
    return [`${pathOf("2")}/retry`, { force: true }];
  },
} satisfies Record<string, (job: string) => Promise<[string, object]>>;

test.each(Object.entries(dependents))(
  "%s may come after a job that ends and retires between its lookup and its decision",
  async (_, prepare) => {
    const { jobId } = await order("1");
    const [path, body] = await prepare(jobId);
    const { loop } = world.master;
    const request = loop.request.bind(loop);
    let release: (() => void) | undefined;
    vi.spyOn(loop, "request").mockImplementation((...args) => {
      if (args[0].kind !== "submit" || release) request(...args);
      else release = () => request(...args);
    });
    const answering = world.post(path, body);
    await expect.poll(() => release).toBeDefined();
    await world.work(w1, jobId, () => ({ code: endReasons.succeeded.code, text: "1" }));
    await expect.poll(async () => (await world.master.archive.job(1))[0]?.state).toBe("succeeded");
    world.retire(jobId);
    const before = jobCount();
    release?.();
    const { json } = await answering;
    expect(JSON.stringify(json)).not.toContain("unknown_dependency");
    expect(jobCount()).toBe(before + 1);
    const made = loop.peek(({ jobs }) => [...jobs.values()].at(-1)?.id);
    await expect
      .poll(async () => (await world.get(`/v1/jobs/${made}`)).json["state"])
      .toBe("running");
  },
);

const resultsOf = (ids: string[], query = "") =>
  world.post(`/v1/results${query}`, { jobs: ids.map((id) => ({ task: "order", id })) });

test("one request gives for many jobs what the route for one gives, or null for a missing one", async () => {
  const [first, second] = [await order("1"), await order("2", { retry: { attempts: 1 } })];
  await order("3", { delay: "1h" });
  await world.work(w1, first.jobId, () => ({ code: endReasons.succeeded.code, text: '{"a":1}' }));
  await fail(second.jobId);
  const ids = ["1", "2", "3"];
  const each = await Promise.all(
    ids.map(async (id) => (await world.get(`${pathOf(id)}/result`)).json),
  );
  expect(each).toMatchObject([
    { result: { a: 1 } },
    { error: { message: "no stock" } },
    { state: "waiting" },
  ]);
  expect((await resultsOf([...ids, "4"], "?wait=60s")).json).toEqual({ items: [...each, null] });

  vi.spyOn(world.master.hub, "recent").mockReturnValue([]);
  expect((await resultsOf(ids)).json).toEqual({ items: each });
});

test("a wait for many results ends with the first job, and leaves no listener", async () => {
  await order("1", { delay: "1h" });
  await order("2", { delay: "1h" });
  const { hub } = world.master;
  const listen = hub.listen.bind(hub);
  let listeners = 0;
  vi.spyOn(hub, "listen").mockImplementation((...args) => {
    const unlisten = listen(...args);
    listeners++;
    return () => {
      listeners--;
      unlisten();
    };
  });
  const answering = resultsOf(["1", "2"], "?wait=60s");
  await expect.poll(() => listeners).toBe(2);
  await world.post(`${pathOf("2")}/cancel`, {});
  expect((await answering).json["items"]).toMatchObject([
    { state: "waiting" },
    { state: "cancelled" },
  ]);
  expect(listeners).toBe(0);
});

const reuse = (callKey: string) => ({ reuseId: true, callKey });
const places = [
  ["state", () => {}],
  ["archive", retire],
] as const;

test.each(places)(
  "reuseId takes the id from an ended job in the %s, but a resend finds its own",
  async (_, move) => {
    const first = await order("7", reuse("a"));
    expect(await order("7", reuse("b"))).toMatchObject({ jobId: first.jobId, created: false });
    await fail(first.jobId);
    move(first.jobId);
    for (const repeat of [reuse("a"), {}])
      expect(await order("7", repeat)).toMatchObject({ jobId: first.jobId, state: "failed" });
    const both = await Promise.all([order("7", reuse("c")), order("7", { reuseId: true })]);
    expect(both.filter(({ created }) => created)).toHaveLength(1);
    expect(await view("7")).toMatchObject({ id: both[0].jobId, retryOf: null });
    const old = await world.get(`/v1/jobs/${first.jobId}`);
    expect(old.json).toMatchObject({ callerId: "7", idReusedBy: both[1].jobId });
  },
);

test("a member with reuseId is not answered with the ended job that an earlier member repeats", async () => {
  const { jobId } = await order("7", reuse("a"));
  await fail(jobId);
  const members = [{}, reuse("a"), reuse("b"), reuse("c")];
  const items = await enqueue(
    ...members.map((more) => ({ task: "order", id: "7", input: 1, ...more })),
  );
  expect(items.map((item) => [item.jobId === jobId, item.created])).toEqual([
    [true, false],
    [true, false],
    [false, true],
    [false, false],
  ]);
});

test.each(places)(
  "a job in the %s never gets a reused id back, and neither does its retry",
  async (_, move) => {
    const first = await order("7");
    await fail(first.jobId);
    move(first.jobId);
    const second = await order("7", reuse("a"));
    const retry = (await world.post(`/v1/jobs/${first.jobId}/retry`, { force: true })).json;
    expect([retry["retryOf"], retry["callerId"]]).toEqual([first.jobId, undefined]);
    expect((await view("7"))["id"]).toBe(second.jobId);
    await world.call("DELETE", `/v1/jobs/${second.jobId}`);
    expect((await world.get(pathOf("7"))).status).toBe(404);
  },
);

test("a resent cancel or event spares the job that has reused the id", async () => {
  const send = async (to: string, key: string) =>
    (await world.post(pathOf("7") + to, {}, { headers: { "idempotency-key": key } })).json;
  const first = await order("7", { ...reuse("a"), delay: "1h" });
  expect(await send("/events/paid", "e1")).toEqual({ outcome: "accepted" });
  await send("/cancel", "c1");
  const second = await order("7", { ...reuse("b"), delay: "1h" });
  await world.restartApi();
  expect(await send("/events/paid", "e1")).toEqual({ outcome: "duplicate" });
  expect((await send("/cancel", "c1"))["id"]).toBe(first.jobId);
  expect(await view("7")).toMatchObject({ id: second.jobId, phase: "delayed" });
  expect(await send("/events/paid", "e2")).toEqual({ outcome: "accepted" });
});

test("a job that is created again with its seed has the same keys, and no other job has", async () => {
  const seedOf = async (id: string, seed: string) => {
    const { jobId } = await order(id, { seed, delay: "1h" });
    const { origin } = world.master.loop.peek(
      ({ jobs, jobNumbers }) => jobs.get(jobNumbers.get(jobId) ?? 0)?.spec,
    ) ?? { origin: undefined };
    await world.call("DELETE", `/v1/jobs/${jobId}`);
    return origin?.seed ?? jobId;
  };
  const first = await seedOf("7", "a");
  expect(await seedOf("7", "a")).toBe(first);
  expect([await seedOf("7", "b"), await seedOf("8", "a")]).not.toContain(first);
});

test("reuseId is refused if it is malformed", async () => {
  const wrong = [{ reuseId: "7" }, { callKey: "a" }, { reuseId: true, callKey: "a b" }];
  const items = await enqueue(...wrong.map((more) => ({ task: "order", id: "7", ...more })));
  expect(items.map(({ problem }) => problem?.code)).toEqual(["invalid", "invalid", "invalid"]);
  expect(jobCount()).toBe(0);
});

test("the phases of a queue are counted and listed without visiting its waiting jobs", async () => {
  await patch("/v1/queues/mail", { paused: true });
  const delays = [null, null, "1h"].map((delay) => ({ task: "mail", delay }));
  await enqueue(...delays, { task: "mail", delay: "1h", tenant: "a" }, { task: "order" });
  const phasesOf = async (filter: string) =>
    (await world.get(`/v1/jobs:counts?phases=true&filter=${encodeURIComponent(filter)}`)).json[
      "phases"
    ];
  const visits = vi.spyOn(
    world.master.loop.peek(({ jobs }) => jobs),
    "scan",
  );
  const none = noPhaseCounts();
  expect(await phasesOf("app:shop queue:mail child:false")).toEqual({
    ...none,
    ready: 2,
    delayed: 2,
  });
  expect(await phasesOf("!task:mail")).toEqual({ ...none, running: 1 });
  expect(await phasesOf("tenant:a")).toEqual({ ...none, delayed: 1 });
  expect((await world.get("/v1/jobs?filter=state:suspended+tenant:a")).json["total"]).toBe(0);
  expect(visits).not.toHaveBeenCalled();
  const listed = await world.get("/v1/jobs?limit=1&filter=phase:ready");
  expect(listed.json).toMatchObject({ total: 2, items: [{ number: 2, phase: "ready" }] });
  expect(await phasesOf("state:ready,delayed !tenant:a")).toEqual({
    ...none,
    ready: 2,
    delayed: 1,
  });
  expect(await phasesOf("!phase:delayed")).toEqual({ ...none, ready: 2, running: 1 });
});

test("a list by phase finds its jobs in both orders, however many have left between them", async () => {
  const first = await order("first", { delay: "1h" });
  for (const id of ["a", "b", "c", "d"]) retire((await order(id, { delay: "1h" })).jobId);
  const last = await order("last", { delay: "1h" });
  for (const [sort, jobs] of [
    ["created", [first, last]],
    ["-created", [last, first]],
  ] as const) {
    const { json } = await world.get(`/v1/jobs?filter=phase:delayed&sort=${sort}`);
    expect(json["items"]).toMatchObject(jobs.map(({ jobId }) => ({ id: jobId })));
  }
});

test("a longest wait shortens the time of an enqueue, and a retry of that job is not debounced", async () => {
  const { jobId } = await order("1", { unique: "u", delay: "1h", delayMax: "1m" });
  expect(await view("1")).toMatchObject({ delayMs: 60_000, delayMaxMs: 60_000 });
  await world.post(`/v1/jobs/${jobId}/cancel`, {});
  const retried = await world.post(`${pathOf("1")}/retry`, { force: true });
  expect(retried.json).toMatchObject({ retryOf: jobId });
  expect(retried.json).not.toHaveProperty("delayMaxMs");
  const refused = await enqueue({ task: "order", delayMax: "1m" }, { task: "order", delayMax: [] });
  expect(refused.map(({ problem }) => problem?.code)).toEqual(["invalid", "invalid"]);
});

test("pausing a queue that nobody uses pauses it, and names the nearest one", async () => {
  const pause = async (name: string) => (await patch(`/v1/queues/${name}`, { paused: true })).json;
  const warning = "No job, task or schedule uses queue maill. Did you mean mail?";
  expect(await pause("maill")).toMatchObject({ paused: true, warning });
  expect(await pause("maill")).toMatchObject({ warning });
  expect(await pause("reports")).toHaveProperty("warning", expect.stringMatching(/reports\.$/));
  expect(await pause("mail")).not.toHaveProperty("warning");
  const { jobId } = await order("1", { queue: "nightly" });
  expect(await pause("nightly")).not.toHaveProperty("warning");
  await fail(jobId);
  await world.master.archive.flush();
  retire(jobId);
  expect(await pause("nightly")).not.toHaveProperty("warning");
});

test("a job with a very wide option fails alone, before the option is converted", async () => {
  const wide = Object.fromEntries(Array.from({ length: 60_000 }, (_, n) => [`key${n}`, 1]));
  const jobs = [{ needs: { custom: wide } }, { input: wide }];
  expect(await enqueue(...jobs.map((job) => ({ task: "order", ...job })))).toMatchObject([
    { problem: { code: "invalid", detail: expect.stringContaining("custom has 60,000 keys") } },
    { created: true },
  ]);
});

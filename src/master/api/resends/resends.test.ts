import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { roomIn } from "../../../core/footprint.ts";
import { dropCallerId } from "../../../core/ids/caller-ids.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { EnqueuedView } from "../../../protocol/routes/enqueue-routes.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { ApiWorld, commandSpec } from "../api-world.fixture.ts";
import { holder } from "../tokens/holders.fixture.ts";

let world: ApiWorld;
let keys = 0;

beforeEach(async () => {
  world = await ApiWorld.open();
  await world.register("w1", { cpu: 1_000 }, manifestOf(["mail"]));
});
afterEach(async () => {
  vi.restoreAllMocks();
  await world[Symbol.asyncDispose]();
});

const keyed = (key = `skein:test:${++keys}`) => ({ "idempotency-key": key });

/** Each call of the returned function is a try of the same request. */
function request(method: string, path: string, json?: object, headers = keyed()) {
  const body = json && { body: JSON.stringify(json) };
  return async () => (await world.call(method, path, { ...body, headers })).json;
}

function enqueue(jobs: readonly object[], headers = keyed()) {
  const all = jobs.map((job) => ({ task: "mail", delay: "1h", ...job }));
  const send = request("POST", "/v1/enqueue", { jobs: all }, headers);
  return async () => (await send())["items"] as EnqueuedView[];
}

const pathOf = (id: string) => `/v1/tasks/mail/jobs/${id}`;
const view = async (id: string) => (await world.get(pathOf(id))).json;
const cancel = (id: string) => world.post(`${pathOf(id)}/cancel`);
const jobCount = () => world.master.loop.peek(({ nextJob }) => nextJob - 1);
const [a, b, c] = [{ id: "a" }, { id: "b" }, { id: "c" }];

describe("a resent enqueue", () => {
  test("has created exactly the jobs that its first try has, also for a new leader", async () => {
    await enqueue([a])();
    const key = keyed();
    const send = enqueue([a, b, b, c], key);
    const [first, concurrent] = await Promise.all([send(), send()]);
    expect(first.map(({ created }) => created)).toEqual([false, true, false, true]);
    expect(concurrent).toEqual(first);
    await world.restartApi();
    const counted = vi.spyOn(world.master.metrics, "enqueued");
    expect(await send()).toEqual(first);
    expect(counted).toHaveBeenCalledWith({ created: 0, repeated: 4, refused: 0 });
    expect(await enqueue([c], key)()).toEqual(first.slice(3));
    const { headers } = await holder(world, "producer", "other");
    expect(await enqueue([c], { ...key, ...headers })()).toMatchObject([{ created: false }]);
  });

  test.each<[string, (job: string) => unknown]>([
    ["deleted", (job) => world.call("DELETE", `/v1/jobs/${job}`)],
    ["retried", (job) => world.post(`/v1/jobs/${job}/retry`)],
    [
      "retired",
      (job) => {
        world.master.loop.peek((state) => {
          for (const one of state.jobs.values()) dropCallerId(state, one);
        });
        world.retire(job);
      },
    ],
  ])("finds its job after that was %s", async (_, change) => {
    const send = enqueue([a]);
    const jobId = (await send())[0]?.jobId ?? "";
    await cancel("a");
    await change(jobId);
    const count = jobCount();
    expect(await send()).toMatchObject([{ jobId, created: true }]);
    expect(jobCount()).toBe(count);
  });

  test.each([
    ["was skipped", { ...b, unique: "u", overlap: "skip" }],
    ["could not reuse the id", { ...a, reuseId: true }],
    ["gave no id", {}],
  ])("creates nothing if its first try %s", async (_, job) => {
    await enqueue([{ ...a, unique: "u" }])();
    const send = enqueue([job, job]);
    const [first, concurrent] = await Promise.all([send(), send()]);
    await cancel("a");
    expect([concurrent, await send()]).toEqual([first, first]);
    expect(jobCount()).toBe(1 + first.filter(({ created }) => created).length);
  });

  test.each<[string, object[]]>([
    ["no id", Array.from({ length: 20 }, () => ({}))],
    ["no id and a unique name", [{ unique: "v" }, { unique: "v" }]],
    ["a skipped job", [b, {}].map((job) => ({ ...job, unique: "u", overlap: "skip" }))],
    ["an id that was reused since", [c, c].map((job) => ({ ...job, reuseId: true }))],
  ])("with %s gets its finished jobs from a new leader", async (_, jobs) => {
    await enqueue([{ ...a, unique: "u" }])();
    const send = enqueue(jobs);
    const first = await send();
    for (const { id } of first) await cancel(id);
    await enqueue([{ ...c, reuseId: true }])();
    await cancel("c");
    const count = jobCount();
    await world.restartApi();
    expect(await send()).toEqual(first.map((item) => ({ ...item, state: "cancelled" })));
    expect(jobCount()).toBe(count);
  });

  test("without an id finds its job in the archive, and does not recreate one that is gone", async () => {
    const send = enqueue([{}]);
    const id = (await send())[0]?.id ?? "";
    await cancel(id);
    await world.restartApi();
    world.retire(id);
    vi.spyOn(world.archive, "job").mockResolvedValueOnce([]);
    expect(await send()).toMatchObject([{ problem: { code: "not_found" } }]);
    expect(await send()).toEqual([{ id, jobId: id, created: true, state: "cancelled" }]);
    expect(jobCount()).toBe(1);
  });

  test("journals no key for a plain job", async () => {
    await enqueue([a])();
    await enqueue([b], keyed("mine"))();
    expect(world.master.loop.peek(({ clients }) => clients.size)).toBe(0);
  });

  test("does not take its id back from a later job", async () => {
    const send = enqueue([{ ...a, reuseId: true }]);
    const first = await send();
    await cancel("a");
    await enqueue([{ ...a, reuseId: true }])();
    await cancel("a");
    expect([await send(), jobCount()]).toEqual([first, 2]);
  });

  test("does not replace the job that has debounced its own", async () => {
    const send = enqueue([{ ...a, unique: "u" }]);
    await send();
    await enqueue([{ ...b, unique: "u" }])();
    await world.restartApi();
    expect(await send()).toMatchObject([{ created: true, state: "cancelled" }]);
    expect(await view("b")).toMatchObject({ phase: "delayed" });
  });
});

describe.each(["skein:one:", "mine-"])("under a new leader, with the key %s1,", (prefix) => {
  const remove = async (id: string) =>
    world.call("DELETE", `/v1/jobs/${String((await view(id))["id"])}`);

  test.each<[string, () => unknown]>([
    ["was deleted", () => {}],
    ["was retried and deleted", () => world.post(`${pathOf("a")}/retry`)],
    ["lost its id to a job that was deleted", () => enqueue([{ ...a, reuseId: true }])()],
  ])("a resent enqueue creates no second job if the first %s", async (_, change) => {
    const send = enqueue([a], keyed(`${prefix}1`));
    const jobId = (await send())[0]?.jobId;
    await cancel("a");
    await change();
    await remove("a");
    const count = jobCount();
    await world.restartApi();
    expect(await send()).toEqual([{ id: "a", jobId, created: true, state: "cancelled" }]);
    expect(jobCount()).toBe(count);
    expect(await enqueue([a])()).toMatchObject([{ created: true, state: "waiting" }]);
  });

  test("a resent enqueue without ids gets its jobs, and another token gets its own", async () => {
    const key = keyed(`${prefix}1`);
    const send = enqueue([{}, {}], key);
    const first = await send();
    await world.restartApi();
    expect([await send(), jobCount()]).toEqual([first, 2]);
    const { headers } = await holder(world, "producer", "other");
    await enqueue([{}, {}], { ...key, ...headers })();
    expect(jobCount()).toBe(4);
  });

  test("a resent cancel or event spares the later job with that id", async () => {
    await enqueue([a])();
    const send = request("POST", `${pathOf("a")}/events/paid`, {}, keyed(`${prefix}1`));
    const stop = request("POST", `${pathOf("a")}/cancel`, {}, keyed(`${prefix}2`));
    await send();
    await stop();
    await enqueue([{ ...a, reuseId: true }])();
    await world.restartApi();
    expect(await send()).toEqual({ outcome: "duplicate" });
    await stop();
    expect(await view("a")).toMatchObject({ state: "waiting" });
  });
});

test("an event and its key take one batch", async () => {
  await enqueue([a])();
  const before = world.master.loop.durableIndex;
  await request("POST", `${pathOf("a")}/events/paid`, {})();
  expect(world.master.loop.durableIndex).toBe(before + 1);
});

describe("without room for keys", () => {
  const small = 256 * 2 ** 20;
  const fill = (share: number) => {
    const { memory, loop } = world.master;
    vi.spyOn(memory, "masters").mockReturnValue([{ ...memory.own, bytes: small }]);
    loop.peek(
      ({ footprint }) => (footprint.clients = share * limits.requestKeyShare * roomIn(small)),
    );
  };
  const overloaded = { code: "overloaded" };

  test("a new request that needs one is refused, and a resend is not", async () => {
    const send = enqueue([{}]);
    const first = await send();
    fill(1.05);
    await world.restartApi();
    expect(await send()).toEqual(first);
    const skippable = { ...c, unique: "u", overlap: "skip" };
    expect(await enqueue([{}, { ...a, reuseId: true }, b, skippable])()).toMatchObject([
      { problem: overloaded },
      { problem: overloaded },
      { created: true },
      { created: true },
    ]);
  });

  test("a new job is accepted up to requestKeyShare exactly", async () => {
    fill(1);
    expect(await enqueue([{}])()).toMatchObject([{ created: true }]);
    fill(1.000_001);
    expect(await enqueue([{}])()).toMatchObject([{ problem: overloaded }]);
  });

  test("deletions leave room for new jobs, and a job that is five minutes old needs none", async () => {
    const path = `/v1/jobs/${(await enqueue([a])())[0]?.jobId}`;
    fill(0.8);
    expect(await request("DELETE", path)()).toMatchObject(overloaded);
    expect(await enqueue([{}])()).toMatchObject([{ created: true }]);
    const later = world.clock.wall() + limits.receiptMs + 1_000;
    vi.spyOn(world.clock, "wall").mockReturnValue(later);
    expect(await request("DELETE", path)()).toMatchObject({ jobs: 1 });
  });

  test("an erasure waits until its jobs are five minutes old", async () => {
    await enqueue([{ ...a, tenant: "acme" }])();
    fill(0.8);
    const erase = async () =>
      (await world.post("/v1/tenants:erase?wait=0", { tenant: "acme" })).json;
    await expect.poll(erase).toMatchObject({ waitsFor: expect.stringContaining("5 minutes old") });
    const later = world.clock.wall() + limits.receiptMs + 1_000;
    vi.spyOn(world.clock, "wall").mockReturnValue(later);
    const { json } = await world.post("/v1/tenants:erase", { tenant: "acme" });
    expect([json["done"], await view("a")]).toMatchObject([true, { code: "not_found" }]);
  });

  test.each(["skein:one:1", "mine"])(
    "events with keys such as %s cannot take all the room of new jobs",
    async (key) => {
      await enqueue([a])();
      await request("POST", `${pathOf("a")}/events/x`, {}, keyed(key))();
      world.master.loop.peek(({ footprint }) => expect(footprint.pins).toBe(footprint.clients));
      fill(1.1);
      world.master.loop.peek(({ footprint }) => (footprint.pins = footprint.clients));
      expect(await enqueue([{}])()).toMatchObject([{ created: true }]);
    },
  );

  test("a change to a job is refused later than a new job, and before it has an effect", async () => {
    const jobId = (await enqueue([a])())[0]?.jobId;
    fill(1.05);
    expect(await request("POST", `${pathOf("a")}/events/x`, {})()).toEqual({ outcome: "accepted" });
    fill(100);
    expect(await request("POST", `${pathOf("a")}/events/y`, {}, keyed("y"))()).toMatchObject(
      overloaded,
    );
    expect(await request("POST", `${pathOf("a")}/cancel`, {}, keyed("z"))()).toMatchObject(
      overloaded,
    );
    expect(await request("DELETE", `/v1/jobs/${jobId}`)()).toMatchObject(overloaded);
    expect((await world.post(`${pathOf("a")}/events/y`, {})).json).toEqual({ outcome: "accepted" });
  });
});

test("a submit with a user's key is new only for the call that created the job", async () => {
  const body = { spec: commandSpec, inputs: [1], key: "k" };
  const send = request("POST", "/v1/jobs", body);
  await send();
  await world.restartApi();
  expect(await send()).not.toHaveProperty("isNew");
  expect(await request("POST", "/v1/jobs", body)()).toMatchObject({ isNew: false });
});

describe("a resent bulk request", () => {
  const filter = "task:mail";
  /** Ends a job in a way that a bulk retry may reverse. */
  const abandon = async (id: string) => {
    const job = Number((await view(id))["number"]);
    await propose(world.master, { kind: "cancelJob", job, reason: "clientGone" });
  };

  test.each(["cancel", "retry", "delete"])(
    "to %s reports the first try, and spares newer jobs",
    async (verb) => {
      const add = async (job: { id: string }) => {
        await enqueue([job])();
        if (verb === "retry") await abandon(job.id);
      };
      for (const job of [a, b]) await add(job);
      const terms = verb === "retry" ? `${filter} state:cancelled` : filter;
      const send = request("POST", `/v1/jobs:${verb}`, { filter: terms, expectedCount: 2 });
      const [first, concurrent] = await Promise.all([send(), send()]);
      expect(first).toMatchObject({ done: 2 });
      await add(c);
      const newer = await view("c");
      expect([concurrent, await send()]).toEqual([first, first]);
      await world.restartApi();
      expect(await send()).toMatchObject({ matched: 2, done: 2 });
      expect(await view("c")).toEqual(newer);
    },
  );

  test("reports the retries of a leader that failed halfway, but not those of others", async () => {
    await enqueue([a, b, c])();
    for (const { id } of [a, b, c]) await abandon(id);
    await request("POST", "/v1/jobs:retry", { filter: "callerId:c state:cancelled" })();
    const { loop } = world.master;
    const pass = loop.request.bind(loop);
    let submits = 0;
    vi.spyOn(loop, "request").mockImplementation((asked, bytes, answer) => {
      if (asked.kind === "submit" && ++submits === 2) throw new SkeinError("stalled", "Deposed.");
      pass(asked, bytes, answer);
    });
    const send = request("POST", "/v1/jobs:retry", { filter: "state:cancelled", limit: 10 });
    expect(await send()).toMatchObject({ code: "stalled" });
    await world.restartApi();
    const outcome = await send();
    const retries = [await view("a"), await view("b")];
    const items = retries.map(({ id, retryOf }) => ({ id: retryOf, ok: true, job: id }));
    expect(outcome).toMatchObject({ done: 2, items });
  });

  test("keeps the end and the refusals of a finished part under a new leader", async () => {
    await enqueue([a, b, c])();
    vi.spyOn(world.archive, "sharesCallerId").mockImplementation(async (job) => {
      if (job === 3) throw new SkeinError("conflict", "It is needed.");
      return false;
    });
    const send = request("POST", "/v1/jobs:delete", { filter, limit: 2 });
    const outcome = { matched: 2, done: 1, next: 1 };
    expect(await send()).toMatchObject(outcome);
    await world.restartApi();
    expect(await send()).toMatchObject({ ...outcome, items: [{ code: "conflict" }] });
    expect(await view("a")).toMatchObject({ phase: "delayed" });
  });

  test("spares a job that has come to match since it finished, also under a new leader", async () => {
    await enqueue([a, b])();
    await cancel("a");
    const send = request("POST", "/v1/jobs:delete", { filter: "state:cancelled" });
    await send();
    await cancel("b");
    await world.restartApi();
    expect(await send()).toMatchObject({ done: 1 });
    expect(await view("b")).toMatchObject({ state: "cancelled" });
  });

  test("keeps the range of its dry run under a new leader", async () => {
    await enqueue([a])();
    const send = request("POST", "/v1/jobs:delete", { filter, dryRun: true, limit: 1 });
    await send();
    await enqueue([b])();
    await world.restartApi();
    expect(await send()).toMatchObject({ upTo: 1 });
  });

  test("is still refused under a new leader if its count was wrong", async () => {
    await enqueue([a])();
    const send = request("POST", "/v1/jobs:delete", { filter, expectedCount: 2 });
    await send();
    await world.restartApi();
    expect(await send()).toMatchObject({ code: "count_differs" });
  });

  test("counts the jobs of a try that failed halfway", async () => {
    await enqueue([a, b, c])();
    const stalled = new SkeinError("stalled", "The archive is busy.");
    vi.spyOn(world.archive, "sharesCallerId").mockRejectedValueOnce(stalled);
    const send = request("POST", "/v1/jobs:delete", { filter, limit: 10 });
    expect(await send()).toMatchObject({ code: "stalled" });
    expect(await send()).toMatchObject({ done: 3 });
  });
});

describe("a request that repeats a user's own key", () => {
  const mine = keyed("mine");

  test("gets the outcome of the first try", async () => {
    const event = request("POST", `${pathOf("a")}/events/paid`, {}, mine);
    const first = [await enqueue([a], mine)(), await event()];
    expect([await enqueue([a], mine)(), await event()]).toEqual(first);
  });

  test("with another body is never taken for a resend", async () => {
    const send = (...jobs: object[]) =>
      request(
        "POST",
        "/v1/enqueue",
        { jobs: jobs.map((job) => ({ task: "mail", ...job })) },
        mine,
      )();
    await send({ ...a, input: 1, delay: "1h" });
    expect(await send({ ...a, input: 2, keepFirst: true })).toMatchObject({
      items: [{ created: false }],
    });
    await send({ input: 1 });
    const event = (value: number) => request("POST", `${pathOf("a")}/events/x`, { value }, mine)();
    await event(1);
    await world.restartApi();
    const reused = { code: "key_reused" };
    expect([await send(b, { input: 2 }), await event(2)]).toMatchObject([reused, reused]);
    expect(jobCount()).toBe(2);
  });

  test("reaches no newer job by its filter, also under a new leader", async () => {
    const send = request("POST", "/v1/jobs:delete", { filter: "task:mail" }, mine);
    await enqueue([a])();
    await send();
    await enqueue([b])();
    await world.restartApi();
    expect([await send(), await view("b")]).toMatchObject([{ done: 1 }, { phase: "delayed" }]);
  });
});

test("a receipt is only for its own token, until that is revoked", async () => {
  await enqueue([a])();
  const key = keyed();
  const { headers } = await holder(world, "producer", "shop");
  const path = `${pathOf("a")}/events/paid`;
  const send = request("POST", path, {}, { ...key, ...headers });
  expect([await send(), await send()]).toEqual([{ outcome: "accepted" }, { outcome: "accepted" }]);
  expect(await request("POST", path, {}, key)()).toEqual({ outcome: "duplicate" });
  await world.call("DELETE", "/v1/tokens/shop");
  expect(await send()).toMatchObject({ code: "unauthorized" });
});

test("the late copy of a refused call has no effect, but a user may reuse the key of a refusal", async () => {
  const ofClient = request("POST", `${pathOf("a")}/cancel`);
  const ofUser = request("POST", `${pathOf("a")}/cancel`, {}, keyed("mine"));
  await Promise.all([ofClient(), ofUser()]);
  await enqueue([a])();
  expect(await ofClient()).toMatchObject({ code: "not_found" });
  expect(await ofUser()).toMatchObject({ state: "cancelled" });
});

test("a new leader does not repeat a pause, a cordon or a revocation that was reversed since", async () => {
  await holder(world, "viewer", "ana");
  const changes = [
    request("PATCH", "/v1/queues/default", { paused: true }),
    request("POST", "/v1/workers/w1/cordon", {}),
    request("DELETE", "/v1/tokens/ana"),
  ];
  for (const send of changes) expect(await send()).not.toHaveProperty("code");
  await request("PATCH", "/v1/queues/default", { paused: false })();
  const { state } = await request("POST", "/v1/workers/w1/cordon", { undo: true })();
  const ana = await holder(world, "viewer", "ana");
  await world.restartApi();
  for (const send of changes) expect(await send()).not.toHaveProperty("code");
  expect((await world.get("/v1/queues/default", ana)).json).toMatchObject({ paused: false });
  expect((await world.get("/v1/workers/w1")).json).toMatchObject({ state });
});

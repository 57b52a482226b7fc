import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { masterWithRoom } from "../../../core/cluster.fixture.ts";
import { bytesOfState } from "../../../core/footprint.ts";
import { limits } from "../../../protocol/limits.ts";
import { MemoryStore } from "../../../journal/memory.ts";
import { ApiWorld } from "../api-world.fixture.ts";
import { holder } from "../tokens/holders.fixture.ts";
import { archiveAll, deploy, jobsIn, publish, subscriber } from "./topics.fixture.ts";
import { stopWorker, tasksIn, unsubscribe } from "./topics.fixture.ts";

let world: ApiWorld;
let store: MemoryStore;

const [bill, index, mail] = [subscriber("bill"), subscriber("index"), subscriber("mail")];
const byOrg = { keysFrom: { tenant: { from: "org" } } };
const jobPath = (task: string) => `/v1/tasks/${task}/jobs/${encodeURIComponent("topic/paid/7")}`;
const resultOf = async (task: string) => (await world.get(`${jobPath(task)}/result`)).json;

beforeEach(async () => {
  world = await ApiWorld.open({}, "m1", (store = new MemoryStore()));
});
afterEach(async () => {
  vi.restoreAllMocks();
  await world[Symbol.asyncDispose]();
});

describe("a message", () => {
  test("creates one job for each subscriber in one batch, with that task's policy", async () => {
    await deploy(world, [bill, subscriber("index", { queue: "search" }), "other"]);
    const before = store.head.index;
    const message = { topic: "paid", id: 7, input: 1, tenant: "acme", labels: { a: "b" } };
    const { json } = await world.post("/v1/enqueue", { jobs: [message] });
    expect(json).toEqual({ items: [{ id: "7", created: true }] });
    expect(store.head.index).toBe(before + 1);
    const common = { callerId: "topic/paid/7", labels: '{"a":"b"}' };
    expect(jobsIn(world)).toMatchObject([
      { ...common, spec: { task: "bill", queue: "default", tenant: "acme" } },
      { ...common, spec: { task: "index", queue: "search", tenant: "acme" } },
    ]);
    expect((await world.get("/metrics")).text).toContain('skein_messages_total{topic="paid"} 1');
  });

  test("is refused without a subscriber, and leaves its id free", async () => {
    await deploy(world, [subscriber("bill", { subscribe: "payd" })]);
    expect(await publish(world)).toBe(
      'no_subscribers: No task subscribes to topic "paid". Did you mean "payd"?',
    );
    await deploy(world, [index]);
    expect(await publish(world)).toBe("created");
  });

  test.each([
    [{ queue: "q" }, "cannot have the option queue"],
    [{ task: "bill" }, "cannot have the option task"],
    [{ reuseId: true }, "cannot have the option reuseId"],
    [{ topic: "a/b" }, "topic name is invalid"],
    [{ id: "x".repeat(245) }, "has more than 244 characters"],
    [{ topic: null, task: "topic/paid" }, "task name is invalid"],
  ])("with %j is refused", async (wrong, text) => {
    await deploy(world, [bill]);
    expect(await publish(world, wrong)).toContain(text);
    expect(tasksIn(world)).toEqual([]);
  });

  test("shares no id with an enqueue or another topic", async () => {
    await deploy(world, [subscriber("bill", { subscribe: "sent" })]);
    await deploy(world, [bill]);
    await world.post("/v1/enqueue", { jobs: [{ task: "bill", id: "7" }] });
    expect([await publish(world), await publish(world, { topic: "sent" })]).toEqual([
      "created",
      "created",
    ]);
  });

  test("gives each job its own step keys", async () => {
    await deploy(world, [bill, index]);
    expect(await publish(world, { seed: "call", input: 1 })).toBe("created");
    expect(new Set(jobsIn(world).map(({ spec }) => spec.origin?.seed)).size).toBe(2);
    expect(await publish(world, { seed: "call", input: 2 })).toBe("duplicate");
    expect(await publish(world, { seed: "other", input: 2 })).toMatch(/^conflict/);
  });

  test.each([
    ["one job", limits.enqueueInlineBytesMax + 1],
    ["all jobs together", limits.enqueueInlineBytesMax / 2],
  ])("that is too large for %s is stored once, and still gives their keys", async (_, size) => {
    await deploy(world, [bill, subscriber("index", byOrg), mail]);
    const input = { text: "x".repeat(size), org: "acme" };
    expect(await publish(world, { input })).toBe("created");
    expect(world.master.loop.peek(({ payloads }) => payloads.size)).toBe(1);
    expect(jobsIn(world).map(({ payloads }) => payloads.size)).toEqual([1, 1, 1]);
    expect(jobsIn(world).map(({ spec }) => spec.tenant)).toEqual([undefined, "acme", undefined]);
    expect(await publish(world, { input })).toBe("duplicate");
    expect(await publish(world, { input: { ...input, more: 1 } })).toMatch(/another input/);
  });
});

describe.each(["waiting", "archived"])("while the jobs of a message are %s", (where) => {
  const settle = () => (where === "archived" ? archiveAll(world) : undefined);
  const created = () => world.master.loop.peek(({ nextJob }) => nextJob - 1);

  test("a repeat creates nothing, whoever subscribes by then", async () => {
    await deploy(world, [bill]);
    await publish(world);
    await settle();
    await deploy(world, [index]);
    expect(await publish(world)).toBe("duplicate");
    await unsubscribe(world, "bill");
    expect(await publish(world)).toBe("duplicate");
    await deploy(world, ["other"]);
    await unsubscribe(world, "index");
    expect(await publish(world)).toBe("duplicate");
    expect(created()).toBe(1);
  });

  test("another input or tenant is a conflict, and keepFirst never crosses tenants", async () => {
    await deploy(world, [bill, subscriber("index", byOrg)]);
    await publish(world, { input: { org: "a", n: 1 } });
    await settle();
    const conflict = 'conflict: The id "7" of topic paid belongs to a message';
    const [otherInput, otherTenant] = [
      { org: "a", n: 2 },
      { org: "b", n: 1 },
    ];
    expect(await publish(world, { input: otherInput })).toBe(`${conflict} with another input.`);
    expect(await publish(world, { input: otherInput, keepFirst: true })).toBe("duplicate");
    for (const other of [{ input: otherTenant }, { input: otherInput, tenant: "b" }])
      expect(await publish(world, { ...other, keepFirst: true })).toBe(
        `${conflict} of another tenant.`,
      );
    expect(created()).toBe(2);
  });

  test.each([{}, { id: null }])("a resend to a new leader has created them (%j)", async (id) => {
    await deploy(world, [bill, index]);
    const keyed = { headers: { "idempotency-key": "skein:test:1" } };
    const send = async () =>
      (await world.post("/v1/enqueue", { jobs: [{ topic: "paid", id: "7", ...id }] }, keyed)).json;
    const first = await send();
    await settle();
    await deploy(world, [bill, index, subscriber("mail", byOrg)]);
    await world.restartApi();
    expect(await send()).toEqual(first);
    expect(created()).toBe(2);
  });
});

test("concurrent calls with one id create one set of jobs", async () => {
  await deploy(world, [bill, index]);
  const all = await Promise.all([1, 2, 3].map(() => publish(world)));
  expect(all.toSorted()).toEqual(["created", "duplicate", "duplicate"]);
  expect(tasksIn(world)).toEqual(["bill", "index"]);
});

test("an id is free once all its jobs are deleted, but not for a resend", async () => {
  await deploy(world, [bill, index]);
  const keyed = { headers: { "idempotency-key": "skein:test:1" } };
  await publish(world, {}, keyed);
  const [first, second] = jobsIn(world);
  await world.call("DELETE", `/v1/jobs/${first?.id}`);
  expect(await publish(world)).toBe("duplicate");
  await world.call("DELETE", `/v1/jobs/${second?.id}`);
  await world.restartApi();
  expect(await publish(world, {}, keyed)).toBe("created");
  expect(world.master.loop.peek(({ nextJob }) => nextJob)).toBe(3);
  expect(await publish(world)).toBe("created");
  expect(world.master.loop.peek(({ nextJob }) => nextJob)).toBe(5);
});

describe("one subscriber's problem", () => {
  test("a full queue accepts the job of a message, and still refuses an enqueue", async () => {
    await deploy(world, [subscriber("bill", { queue: "full" }), index]);
    await world.call("PATCH", "/v1/queues/full", { body: '{"queuedMax":1}' });
    for (const id of [1, 2]) expect(await publish(world, { id })).toBe("created");
    expect(jobsIn(world).map(({ ended }) => ended)).toEqual(["", "", "", ""]);
    expect(await publish(world, { topic: null, task: "bill" })).toMatch(/^queue_full/);
  });

  test("a subscriber whose key is missing gets a failed job, which a retry gives the fixed key", async () => {
    const keyed = (from: string) => ({
      concurrency: { key: "{}", limit: 1 },
      keysFrom: { key: { from }, tenant: { from: "org" } },
    });
    await deploy(world, [subscriber("bill", keyed("acount")), index]);
    expect(await publish(world, { input: { account: 5, org: "acme" } })).toBe("created");
    expect(jobsIn(world)).toMatchObject([
      { ended: "failed", spec: { tenant: "acme" } },
      { ended: "" },
    ]);
    expect((await resultOf("bill"))["error"]).toMatchObject({
      message: expect.stringContaining(
        'from the field "acount" of its input, but this input has no',
      ),
    });
    await deploy(world, [subscriber("bill", keyed("account")), index]);
    expect((await world.post(`${jobPath("bill")}/retry`)).status).toBeLessThan(300);
    const spec = { task: "bill", tenant: "acme", concurrency: { key: "5" } };
    expect(jobsIn(world).at(-1)).toMatchObject({ ended: "", spec });
    expect(await publish(world, { input: { account: 5, org: "acme" } })).toBe("duplicate");
  });

  test("a subscriber whose tenant is missing does not make a task's repeat a conflict", async () => {
    await deploy(world, [subscriber("bill", byOrg), index]);
    const message = { input: {}, sender: "0123456789abcdef", senderTenant: "acme" };
    expect([await publish(world, message), await publish(world, message)]).toEqual([
      "created",
      "duplicate",
    ]);
    expect(await publish(world, { ...message, senderTenant: "b" })).toMatch(/another tenant/);
  });

  test("a message that costs more than a subscriber's limit allows fails only that job", async () => {
    const limit = { name: "model", rate: { count: 10, perMs: 1_000 } };
    await deploy(world, [subscriber("bill", { uses: [{ limit, cost: { from: "n" } }] }), index]);
    for (const n of [10, 11]) expect(await publish(world, { id: n, input: { n } })).toBe("created");
    expect(jobsIn(world).map(({ ended }) => ended)).toEqual(["", "", "failed", ""]);
  });

  test("full memory refuses a message for all subscribers, although one's queue has a reserve", async () => {
    await deploy(world, [subscriber("index", { queue: "small" }), bill]);
    const jobs = Array.from({ length: 1_000 }, () => ({ task: "bill" }));
    await world.post("/v1/enqueue", { jobs });
    const { loop, memory } = world.master;
    const full = vi.spyOn(memory, "masters");
    full.mockReturnValue([masterWithRoom(loop.peek(bytesOfState))]);
    expect(await publish(world)).toMatch(/^overloaded/);
    expect(tasksIn(world)).toHaveLength(1_000);
    expect(await publish(world, { topic: null, task: "index" })).toBe("created");
    full.mockRestore();
    expect(await publish(world)).toBe("created");
  });
});

describe("a topic of another app", () => {
  const shared = (name: string) => subscriber(name, { sharesTopic: true });

  test("takes no message from an app's token, which learns neither its ids nor its name", async () => {
    await deploy(world, [bill], "bank");
    await publish(world);
    const shop = await holder(world, "app", "shop");
    for (const id of ["7", "8"])
      expect(await publish(world, { id }, shop)).toBe("forbidden: Topic paid belongs to app bank.");
    expect(await publish(world, { topic: "payd" }, shop)).toBe(
      'no_subscribers: No task subscribes to topic "payd".',
    );
    expect(await publish(world, { id: 9 }, await holder(world, "app", "bank"))).toBe("created");
    expect(tasksIn(world)).toEqual(["bill", "bill"]);
  });

  test("takes a subscriber only if both apps define it as shared", async () => {
    const refusal = "Topic paid belongs to app bank.";
    await deploy(world, [bill], "bank");
    await expect(deploy(world, [shared("index")])).rejects.toThrow(refusal);
    await deploy(world, [shared("bill")], "bank");
    await expect(deploy(world, [index])).rejects.toThrow("app shop does not define it as shared");
    await deploy(world, [shared("index")]);
    await publish(world);
    expect(tasksIn(world)).toEqual(["bill", "index"]);
  });

  test("is not inherited with the name of a subscriber that is absent", async () => {
    await holder(world, "app", "bank");
    await stopWorker(world, await deploy(world, [bill], "bank"));
    expect((await world.call("DELETE", "/v1/apps/bank")).status).toBe(200);
    await expect(deploy(world, ["bill"])).rejects.toThrow('Task "bill" still subscribes');
    await unsubscribe(world, "bill");
    await deploy(world, ["bill"]);
  });

  test("that is shared takes an app's messages, and gives it no access to their jobs", async () => {
    await deploy(world, [shared("bill")], "bank");
    await deploy(world, [shared("index")]);
    const shop = await holder(world, "app", "shop");
    expect(await publish(world, {}, shop)).toBe("created");
    expect(jobsIn(world).map(({ spec }) => spec.by)).toEqual([":app:bank", ":app:shop"]);
    expect((await world.get(jobPath("bill"), shop)).status).toBe(403);
    expect((await world.get(jobPath("index"), shop)).status).toBe(200);
    expect((await world.get("/v1/subscriptions", shop)).json["items"]).toMatchObject([
      { task: "index" },
    ]);
    await deploy(world, ["bill"], "bank");
    expect((await unsubscribe(world, "bill", shop)).status).toBe(403);
    expect((await unsubscribe(world, "bill", await holder(world, "app", "bank"))).status).toBe(200);
  });

  test("stays shared while its subscription is undeclared, and until a deploy makes it private", async () => {
    const shop = await holder(world, "app", "shop");
    await deploy(world, [shared("bill")], "bank");
    await deploy(world, ["bill"], "bank");
    expect(await publish(world, {}, shop)).toBe("created");
    await deploy(world, [bill], "bank");
    expect(await publish(world, { id: 8 }, shop)).toMatch(/^forbidden/);
  });
});

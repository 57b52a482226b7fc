// Erasing a tenant through the API (A20).

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { digestOf } from "../../../core/digest.ts";
import { MemoryStore } from "../../../journal/memory.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import { ApiWorld, commandSpec } from "../api-world.fixture.ts";
import { fail, jobsThat, running, succeed, viewOf, w1 } from "../jobs/flow-world.fixture.ts";
import { enqueue } from "../tokens/app-role.fixture.ts";
import { holder, type Holder } from "../tokens/holders.fixture.ts";
import { deploy, publish, subscriber } from "../topics/topics.fixture.ts";

let store: MemoryStore;
let world: ApiWorld;

const byOrg = { keysFrom: { tenant: { from: "org" } } };
const tasks = ["order", { name: "bill", ...byOrg }, { name: "book", undo: true }] as const;

beforeEach(async () => {
  store = new MemoryStore();
  world = await ApiWorld.open({}, "m1", store);
  await world.register("w1", { cpu: 16_000, memory: 8_000_000 }, manifestOf(tasks));
});
afterEach(() => world[Symbol.asyncDispose]());

const later = { delay: "1h" };
const ofAcme = (job: object = {}) => enqueue(world, { task: "order", tenant: "acme", ...job });
const left = () => jobsThat(world, "");
const stopped = (job: string) => world.report(w1, job, [{ code: endReasons.cancelled.code }]);

const erase = (body: object = {}, who?: Holder) =>
  world.post("/v1/tenants:erase", { tenant: "acme", ...body }, who);
const begin = (body: object = {}) =>
  world.post("/v1/tenants:erase?wait=0", { tenant: "acme", ...body });

async function waitsFor(text: string, body: object = {}): Promise<void> {
  await expect.poll(async () => (await begin(body)).json["waitsFor"]).toContain(text);
}

function schedule(name: string, body: object) {
  const json = JSON.stringify({ everyMs: 3_600_000, task: "order", ...body });
  return world.call("PUT", `/v1/schedules/${name}`, { body: json });
}

async function childOf(parent: string, tenant?: string): Promise<string> {
  const spec = { ...commandSpec, tenant, delayMs: 3_600_000 };
  const { json, text } = await world.post(
    "/v1/jobs",
    { spec, inputs: [1] },
    await running(world, parent),
  );
  expect(json["id"], text).toBeDefined();
  return String(json["id"]);
}

test("a bulk retry that has read a job before an erasure does not bring its input back", async () => {
  const job = await ofAcme();
  await fail(world, job);
  world.retire(job);
  const read = world.archive.plainFailure.bind(world.archive);
  vi.spyOn(world.archive, "plainFailure").mockImplementationOnce(async (number) => {
    const found = await read(number);
    await erase();
    return found;
  });
  const { json } = await world.post("/v1/jobs:retry", { ids: [job] });
  expect(json["items"]).toMatchObject([{ ok: false, code: "not_found" }]);
  expect(await left()).toEqual([]);

  const newer = await ofAcme();
  await fail(world, newer);
  expect((await world.post("/v1/jobs:retry", { ids: [newer] })).json["done"]).toBe(1);
});

test("a tenant's jobs in every state and its schedules go, and nothing of another tenant", async () => {
  const [done, failed, retired] = [await ofAcme(), await ofAcme(), await ofAcme()];
  await succeed(world, done);
  await succeed(world, retired);
  await fail(world, failed);
  await world.post(`/v1/jobs/${failed}/retry`, {});
  const retry = String((await left())[0]);
  await fail(world, retry);
  world.retire(retired);
  await ofAcme({ ...later, queue: "other" });
  await enqueue(world, { task: "bill", input: { org: "acme" }, ...later });
  const others = [
    await ofAcme({ tenant: "acme2", ...later }),
    await ofAcme({ tenant: null, ...later }),
  ];
  await schedule("given", { options: { tenant: "acme" } });
  await schedule("derived", { task: "bill", inputs: [{ org: "acme" }] });
  await schedule("foreign", { task: "bill", inputs: [{ org: "globex" }] });
  const counts = { tenant: "acme", done: true, jobs: 6, schedules: 2, outboxRows: 0 };
  const { index } = store.head;
  expect((await erase({ dryRun: true })).json).toEqual({ ...counts, copiesExpireAt: null });
  expect(store.head.index).toBe(index);
  expect((await erase()).json).toEqual({ ...counts, copiesExpireAt: expect.any(String) });
  expect(await left()).toEqual(others.toReversed());
  expect((await world.get("/v1/schedules")).json["items"]).toMatchObject([{ name: "foreign" }]);
  expect((await world.get("/v1/events")).text).not.toContain("no luck");
  expect((await erase()).json).toMatchObject({ done: true, jobs: 0 });
});

test("an enqueue that is resent after the erasure does not bring its job back", async () => {
  const jobs = [{ task: "order", id: "7", tenant: "acme", ...later }];
  const send = (key: string) =>
    world.post("/v1/enqueue", { jobs }, { headers: { "idempotency-key": key } });
  const first = await send("first");
  await erase();
  expect((await send("first")).json).toMatchObject({ items: [{ id: "7", created: true }] });
  expect([first.status, await left()]).toEqual([200, []]);
  await send("second");
  expect(await left()).toHaveLength(1);
});

test("a schedule cannot replace that of another tenant", async () => {
  const set = async (body: object) => (await schedule("digest", body)).json["code"];
  await set({ options: { tenant: "acme" } });
  expect(await set({ options: { tenant: "globex" } })).toBe("conflict");
  expect(await set({ task: "bill", inputs: [{ org: "acme" }] })).toBeUndefined();
  expect(await set({ task: "bill", inputs: [{ org: "globex" }] })).toBe("conflict");
});

test("a later job of another tenant with the same unique name supersedes no failed job", async () => {
  const job = await ofAcme({ unique: "sync" });
  await fail(world, job);
  await succeed(world, await ofAcme({ unique: "sync", tenant: "globex" }));
  await erase({ tenant: "globex" });
  await succeed(world, await ofAcme({ unique: "sync", tenant: "initech" }));
  expect((await world.post("/v1/jobs:retry", { ids: [job] })).json["done"]).toBe(1);
});

test("more jobs than one request can name go in slices", async () => {
  const jobs = Array.from({ length: 700 }, () => ({ task: "order", tenant: "acme", ...later }));
  for (let n = 0; n < 3; n++) await world.post("/v1/enqueue", { jobs });
  expect((await erase()).json).toMatchObject({ done: true, jobs: 2_100 });
  expect(await left()).toEqual([]);
});

test("until its attempts have stopped, the tenant gets no new job or schedule", async () => {
  const job = await ofAcme();
  await running(world, job);
  await waitsFor(`An attempt of job ${job} (order) has not stopped.`);
  expect((await begin()).status).toBe(202);
  expect(await ofAcme()).toBe("conflict");
  expect(await enqueue(world, { task: "order", sender: job, senderTenant: "acme" })).toBe(
    "conflict",
  );
  expect(await enqueue(world, { task: "bill", input: { org: "acme" } })).toBe("conflict");
  expect((await schedule("late", { options: { tenant: "acme" } })).status).toBe(409);
  expect(await ofAcme({ tenant: "globex", ...later })).toMatch(/^[\da-f]{16}$/);
  await stopped(job);
  expect((await erase()).json).toMatchObject({ done: true });
  expect(await ofAcme(later)).toMatch(/^[\da-f]{16}$/);
});

test("a message for the tenant is refused as a whole, and its earlier jobs go", async () => {
  await deploy(world, [subscriber("index"), subscriber("charge", byOrg)], "docs");
  const job = await ofAcme();
  await running(world, job);
  expect(await publish(world, { sender: job, senderTenant: "acme" })).toBe("created");
  await waitsFor("has not stopped");
  for (const message of [{ tenant: "acme" }, { input: { org: "acme" } }])
    expect(await publish(world, { id: "8", ...message })).toContain("is being erased");
  await stopped(job);
  expect([(await erase()).json["done"], await left()]).toEqual([true, []]);
});

test("a batch of several tenants runs on for the others, and the erasure waits for it", async () => {
  const batch = { size: 2, waitMs: 3_600_000, mixTenants: true } as const;
  const manifest = manifestOf([{ name: "embed", batch }], "v1", "search");
  const w2 = await world.register("w2", { cpu: 16_000, memory: 8_000_000 }, manifest);
  const erased = await ofAcme({ task: "embed" });
  const kept = await ofAcme({ task: "embed", tenant: "globex" });
  await expect.poll(() => world.assigned(w2, kept)).toHaveLength(1);
  await waitsFor(`An attempt of job ${erased} (embed) has not stopped.`);
  const sent = await enqueue(world, { task: "order", tenant: "globex", sender: erased, ...later });
  await world.report(w2, erased, [{ value: Buffer.from("1") }]);
  await world.report(w2, kept, [{ value: Buffer.from("1") }]);
  expect((await erase()).json).toMatchObject({ done: true });
  expect(await left()).toEqual([sent, kept]);
  expect(await jobsThat(world, "state:succeeded")).toEqual([kept]);
});

test("a task that outlives its erased job cannot enqueue, and the state later forgets the tenant", async () => {
  const job = await ofAcme(later);
  await erase();
  const late = () => enqueue(world, { task: "order", sender: job, senderTenant: "acme" });
  expect(await late()).toBe("conflict");
  const digests = world.master.loop.peek((state) =>
    [state, { ...state, erasures: new Map() }].map(digestOf),
  );
  expect(digests[0]).not.toBe(digests[1]);
  await world.pass(limits.erasureRememberedMs + 120_000);
  await expect.poll(() => world.master.loop.peek(({ erasures }) => erasures.size)).toBe(0);
});

test("a late repeat of a call spares the jobs that the tenant has got since", async () => {
  await ofAcme(later);
  const asked = { headers: { "idempotency-key": "k1" } };
  await erase({}, asked);
  const newer = await ofAcme(later);
  expect((await erase({}, asked)).json).toMatchObject({ done: true, jobs: 1 });
  expect(await left()).toEqual([newer]);
});

test("a master continues an erasure that nobody asks it for", async () => {
  const job = await ofAcme();
  await running(world, job);
  await waitsFor("has not stopped");
  await world.restartApi();
  await stopped(job);
  const ended = () => world.master.loop.peek(({ erasures }) => [...erasures.values()][0]?.ended);
  await expect.poll(() => world.pass(1_000).then(ended)).toBeTruthy();
});

test("a job that may need an undo is refused, unless the undo is waived", async () => {
  const unstarted = await ofAcme({ task: "book", ...later });
  expect((await erase({ dryRun: true })).json).toMatchObject({ jobs: 1 });
  const job = await ofAcme({ task: "book" });
  await running(world, job);
  expect((await erase()).json).toMatchObject({
    code: "conflict",
    detail: `Nothing was erased. Job ${job} (book) may have work to undo.`,
  });
  expect((await viewOf(world, unstarted)).phase).toBe("delayed");
  await waitsFor("has not stopped", { undos: "waive" });
  await stopped(job);
  expect((await erase()).json).toMatchObject({ done: true });
  expect(await left()).toEqual([]);
});

test.each(["recovered", "waived"])(
  "a failed undo stops the erasure until it is %s",
  async (how) => {
    const job = await ofAcme({ task: "book" });
    await running(world, job);
    await waitsFor("has not stopped", { undos: "run" });
    await stopped(job);
    await waitsFor("(book/undo) is running");
    const undo = String((await left())[0]);
    await running(world, undo);
    await world.post(`/v1/jobs/${undo}/cancel`, {});
    await stopped(undo);
    expect((await erase()).json).toMatchObject({
      code: "conflict",
      detail: `The undo of job ${job} (book) has failed.`,
    });
    expect(await left()).toEqual([undo, job]);
    const { verdict } = (await world.get("/v1/status")).json;
    expect(verdict).toMatch(
      /The erasure of tenant "acme" began .* ago, and has not ended. The undo/,
    );
    if (how === "recovered") {
      const { json } = await world.post(`/v1/jobs/${undo}/retry`, { force: true });
      await succeed(world, String(json["id"]));
    }
    expect((await erase(how === "waived" ? { undos: "waive" } : {})).json).toMatchObject({
      done: true,
    });
    expect(await left()).toEqual([]);
  },
);

test("another tenant's unfinished job that comes after one of the jobs is not harmed", async () => {
  const job = await ofAcme();
  await succeed(world, job);
  const own = await ofAcme({ after: [job], ...later });
  const foreign = await ofAcme({ tenant: "globex", after: [job] });
  expect((await erase()).json["detail"]).toContain(
    `Job ${foreign} has not finished and depends on job ${job}.`,
  );
  expect((await viewOf(world, own)).state).toBe("waiting");
  await succeed(world, foreign);
  expect((await erase()).json).toMatchObject({ done: true, jobs: 2 });
  expect(await left()).toEqual([foreign]);
});

test("neither is an unfinished parent of another tenant", async () => {
  const parent = await ofAcme({ tenant: "globex" });
  await childOf(parent, "acme");
  expect((await erase()).json["detail"]).toContain(`Job ${parent} has not finished`);
  await succeed(world, parent);
  expect((await erase()).json).toMatchObject({ done: true, jobs: 1 });
  expect(await left()).toEqual([parent]);
});

test("a child goes with its parent, whatever its own tenant is", async () => {
  const parent = await ofAcme();
  await childOf(parent, "globex");
  await succeed(world, parent);
  expect((await erase({ dryRun: true })).json).toMatchObject({ jobs: 2 });
  expect((await erase()).json).toMatchObject({ done: true, jobs: 2 });
  expect(await left()).toEqual([]);
});

test("a job cannot erase its own tenant, and another job of the app can", async () => {
  const own = await ofAcme();
  const pass = await running(world, own);
  expect((await erase({}, pass)).json["detail"]).toContain("would itself be cancelled");
  expect(
    (await world.post(`/v1/tenants:erase?waiter=${own}`, { tenant: "acme" })).json["detail"],
  ).toContain("would itself be cancelled");
  await succeed(world, own);
  const other = await running(world, await ofAcme({ tenant: null }));
  expect((await erase({}, other)).json).toMatchObject({ done: true, app: "shop", jobs: 1 });
});

test("an app's token erases only in its app, and other roles nothing", async () => {
  await world.register("w2", { cpu: 1_000 }, manifestOf(["pay"], "v1", "bank"));
  await ofAcme(later);
  const others = [
    await ofAcme({ task: "pay", ...later }),
    await world.submit([1], {}, { tenant: "acme", delayMs: 9e6 }),
  ];
  await schedule("paying", { task: "pay", options: { tenant: "acme" } });
  const command = await running(world, await world.submit([1]));
  for (const who of [
    await holder(world, "producer", "web"),
    await holder(world, "submitter", "ana"),
    command,
  ])
    expect((await erase({}, who)).status).toBe(403);
  const shop = await holder(world, "app", "shop");
  for (const app of [undefined, "bank"])
    expect((await erase({ app }, shop)).json["detail"]).toContain("may erase only in app shop");
  expect(await jobsThat(world, "tenant:acme")).toHaveLength(3);
  const { json } = await erase({ app: "shop" }, shop);
  expect(json).toMatchObject({ done: true, app: "shop", jobs: 1, schedules: 0 });
  expect(await jobsThat(world, "tenant:acme")).toEqual(others.toReversed());
});

test("an operator can erase one app's share of a tenant", async () => {
  await world.register("w2", { cpu: 1_000 }, manifestOf(["pay"], "v1", "bank"));
  const [kept] = [await ofAcme(later), await ofAcme({ task: "pay", ...later })];
  expect((await erase({ app: "bnak" })).json["code"]).toBe("not_found");
  expect((await erase({ app: "bank" })).json).toMatchObject({ done: true, app: "bank", jobs: 1 });
  expect(await left()).toEqual([kept]);
});

test.each([{ tenant: "" }, { tenant: undefined }, { undos: "skip" }])(
  "the body %j is refused",
  async (body) => {
    const job = await ofAcme({ tenant: null, ...later });
    expect([(await erase(body)).json["code"], await left()]).toEqual(["invalid", [job]]);
  },
);

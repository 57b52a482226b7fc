import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { dropCallerId } from "../../../core/ids/caller-ids.ts";
import type { Problem } from "../../../protocol/errors.ts";
import { clientKeyPrefix } from "../../../protocol/headers/own-headers.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import type { EnqueuedView } from "../../../protocol/routes/enqueue-routes.ts";
import { refused } from "../../deciding/loop/one-batch.fixture.ts";
import { ApiWorld, type Asked } from "../api-world.fixture.ts";
import { fail as failAttempt, running } from "../jobs/flow-world.fixture.ts";

let world: ApiWorld;
let w1 = 0;

const byOrg = { keysFrom: { tenant: { from: "org" } } };

beforeEach(async () => {
  world = await ApiWorld.open();
  const manifest = manifestOf(["order", { name: "bill", ...byOrg }]);
  w1 = await world.register("w1", { cpu: 16_000 }, manifest);
});
afterEach(async () => {
  vi.restoreAllMocks();
  await world[Symbol.asyncDispose]();
});

type Item = EnqueuedView & { readonly problem?: Problem };

const path = "/v1/tasks/order/jobs/7";

async function enqueue(jobs: readonly object[], asked?: Asked): Promise<Item[]> {
  // With a job that succeeds, the response has items whatever becomes of the others.
  const all = [...jobs.map((job) => ({ task: "order", id: "7", ...job })), { task: "order" }];
  const { json } = await world.post("/v1/enqueue", { jobs: all }, asked);
  return (json["items"] as Item[]).slice(0, -1);
}

async function create(job: object, asked?: Asked): Promise<string> {
  const [item] = await enqueue([job], asked);
  expect(item).toMatchObject({ created: true });
  return item?.jobId ?? "";
}

/** For a conflict, this is what its message says about the job. */
function outcomeOf({ created, problem }: Item): string {
  if (!problem) return created ? "created" : "duplicate";
  return problem.code === "conflict" ? problem.detail.replace(/.* a job /, "") : problem.code;
}

/** Sends each job in a request of its own. */
async function outcomes(...jobs: object[]): Promise<string[]> {
  const all: Item[] = [];
  for (const job of jobs) all.push(...(await enqueue([job])));
  return all.map(outcomeOf);
}

const otherInput = "with another input.";
const otherTenant = "of another tenant.";
const otherTime = "that waits for another time.";
const cancelled = "that was cancelled.";

const fail = (job: string) => world.work(w1, job, () => ({ code: endReasons.error.code }));

function retire(job: string): void {
  world.master.loop.peek((state) => {
    for (const one of state.jobs.values()) if (one.id === job) dropCallerId(state, one);
  });
  world.retire(job);
}

const fates: [string, (job: string) => unknown][] = [
  ["runs", () => {}],
  ["has ended", fail],
  ["is archived", (job) => fail(job).then(() => retire(job))],
  ["was retried", (job) => fail(job).then(() => world.post(`${path}/retry`))],
];

describe.each(fates)("if the job %s", (_, meetFate) => {
  test.each([1, limits.enqueueInlineBytesMax])(
    "another input is a conflict, and another order of keys is none (%i bytes)",
    async (size) => {
      const text = "x".repeat(size);
      await meetFate(await create({ input: { a: 1, text } }));
      const other = { input: { a: 2, text } };
      const equal = [{ input: { a: 1, text } }, { input: { text, a: 1 }, priority: 5 }];
      expect(await outcomes(...equal, { ...other, keepFirst: true }, other, {})).toEqual([
        ...Array(3).fill("duplicate"),
        otherInput,
        otherInput,
      ]);
    },
  );

  test("a call never gets the job of another tenant, or learns about it", async () => {
    const jobId = await create({ input: "secret", tenant: "acme" });
    await meetFate(jobId);
    const same = { input: "secret", keepFirst: true };
    const items = await enqueue([{ ...same, tenant: "globex" }, same, { ...same, tenant: "acme" }]);
    expect(items.map(outcomeOf)).toEqual([otherTenant, otherTenant, "duplicate"]);
    expect(JSON.stringify(items[0]?.problem?.detail)).not.toMatch(`secret|acme|${jobId}`);
  });

  test("another tenant cannot reuse its id", async () => {
    await meetFate(await create({ tenant: "acme" }));
    await fail(await create({ task: "bill", id: "8", input: { org: "acme" } }));
    const bill = { task: "bill", id: "8", input: { org: "globex" } };
    const others = [{ tenant: "globex" }, bill].map((job) => ({ ...job, reuseId: true }));
    expect(await outcomes(...others)).toEqual([otherTenant, otherTenant]);
  });

  test("an event with another value is a conflict", async () => {
    const jobId = await create({});
    const send = async (body: object) => {
      const { json } = await world.post(`${path}/events/paid`, body);
      return json["outcome"] ?? json["code"];
    };
    await send({ value: { a: 1, b: 2 } });
    await meetFate(jobId);
    const bodies = [{ value: { b: 2, a: 1 } }, { value: 1, keepFirst: true }, { value: 1 }, {}];
    const expected = ["duplicate", "duplicate", "conflict", "conflict"];
    expect(await Promise.all(bodies.map(send))).toEqual(expected);
  });
});

test("a tenant from the input is compared, also for a job from before that rule", async () => {
  await create({ task: "bill", input: { org: 1, n: 1 } });
  await create({ input: { org: 1, n: 1 } });
  await world.register("w2", { cpu: 1_000 }, manifestOf([{ name: "order", ...byOrg }], "v2"));
  for (const task of ["bill", "order"]) {
    const calls = ["1", 2].map((org) => ({ task, input: { org, n: 2 }, keepFirst: true }));
    expect(await outcomes(...calls)).toEqual(["duplicate", otherTenant]);
  }
});

test.each([false, true])("a cancelled job's id needs reuseId (retired: %s)", async (gone) => {
  const jobId = await create({});
  await world.post(`${path}/cancel`, {});
  if (gone) retire(jobId);
  const calls = [{}, { keepFirst: true }, { input: 2, reuseId: true }, { input: 3, reuseId: true }];
  expect(await outcomes(...calls)).toEqual([cancelled, "duplicate", "created", otherInput]);
});

test("a job is compared although the journal has rejected the batch that ended it", async () => {
  await create({ input: 1, delay: "1h" });
  const rejection = Promise.withResolvers<typeof refused>();
  const append = vi.spyOn(world.journal, "append").mockReturnValueOnce(rejection.promise);
  const cancel = world.post(`${path}/cancel`);
  await expect.poll(() => append).toHaveBeenCalled();
  const proposed = vi.spyOn(world.master.loop, "request");
  const call = { input: 2, reuseId: true };
  const during = outcomes(call);
  await expect.poll(() => proposed).toHaveBeenCalled();
  rejection.resolve(refused);
  expect((await cancel).json).toMatchObject({ code: "journal_full" });
  await world.pass(5_000);
  expect([await during, await outcomes(call)]).toEqual([["stalled"], [otherInput]]);
});

test("a deleted job's id is free for any input and tenant", async () => {
  await world.call("DELETE", `/v1/jobs/${await create({ input: 1, tenant: "acme" })}`);
  expect(await outcomes({ input: 2, tenant: "globex" })).toEqual(["created"]);
});

test("the members of one request are compared with the job, and not with each other", async () => {
  const inputs = async (...all: number[]) =>
    (await enqueue(all.map((input) => ({ input })))).map(outcomeOf);
  expect(await inputs(1, 2, 1)).toEqual(["created", otherInput, "duplicate"]);
  expect(await inputs(2, 1, 2)).toEqual([otherInput, "duplicate", otherInput]);
  const kept = await enqueue([{ input: 2, keepFirst: true }, { input: 2 }]);
  expect(kept.map(outcomeOf)).toEqual(["duplicate", otherInput]);
  await world.post(`${path}/cancel`, {});
  const reused = await enqueue([{ input: 1 }, { input: 2, reuseId: true }]);
  expect(reused.map(outcomeOf)).toEqual([cancelled, "created"]);
});

test("another time is a conflict, and the first one is not, even after a change", async () => {
  const inHours = (hours: number) => new Date(world.clock.wall() + hours * 3_600_000).toISOString();
  const first = inHours(1);
  await create({ delay: "1h" });
  world.clock.pass(5_000);
  const equal = [{ delay: "1h" }, { at: first }, { at: inHours(1) }, {}];
  const others = [{ delay: "1s" }, { delay: "2h" }, { at: inHours(3) }, { at: "now" }];
  const expected = [...equal.map(() => "duplicate"), ...others.map(() => otherTime)];
  expect(await outcomes(...equal, ...others)).toEqual(expected);
  const moved = { at: inHours(5) };
  await world.call("PATCH", path, { body: JSON.stringify(moved) });
  expect(await outcomes(moved, ...equal, ...others)).toEqual(["duplicate", ...expected]);
});

test("a resend to a new leader gets its job, although that was cancelled, retried and cancelled again", async () => {
  const asked = { headers: { "idempotency-key": "a" } };
  const jobId = await create({ delay: "1h" }, asked);
  const resend = async () => {
    await world.post(`${path}/cancel`, {});
    await world.restartApi();
    return (await enqueue([{ delay: "1h" }], asked))[0];
  };
  expect(await resend()).toMatchObject({ jobId, created: true, state: "cancelled" });
  const { json } = await world.post(`${path}/retry`, { force: true });
  expect(await resend()).toMatchObject({ jobId: json["id"], state: "cancelled" });
});

test("the second job with an id does not get the receipt of the first if it is resent alone", async () => {
  const asked = { headers: { "idempotency-key": `${clientKeyPrefix}a` } };
  const [first, second] = [1, 2].map((input) => ({ input, reuseId: true }));
  await enqueue([{ ...first }, { ...second }], asked);
  expect((await enqueue([{ ...second }], asked)).map(outcomeOf)).toEqual([otherInput]);
});

test("a task's repeated call gets its job whatever the input, but not that of another tenant", async () => {
  await fail(await create({ input: 1, seed: "a" }));
  await world.post(`${path}/retry`, { fromStart: true });
  await world.post(`${path}/cancel`, {});
  const calls = [{ seed: "a" }, { seed: "a.1" }, { seed: "b" }, { seed: "a", tenant: "acme" }];
  expect(await outcomes(...calls)).toEqual(["duplicate", "duplicate", otherInput, otherTenant]);
});

test("a repeated attempt without seeds gets the jobs of its earlier attempts, and no others", async () => {
  await create({ id: "older", input: 1, delay: "1h" });
  const sender = await create({ id: "sender", retry: { attempts: 2, backoff: 0 } });
  const first = await running(world, sender);
  await create({ input: 1, delay: "1h" }, first);
  expect((await enqueue([{ input: 2 }], first)).map(outcomeOf)).toEqual([otherInput]);
  await failAttempt(world, sender);
  const calls = [{ input: 2 }, { id: "older", input: 2 }, { tenant: "acme" }];
  const items = await enqueue(calls, await running(world, sender, 0, 2));
  expect(items.map(outcomeOf)).toEqual(["duplicate", otherInput, otherTenant]);
});

test("a job that cannot be read is neither a duplicate nor a conflict", async () => {
  await fail(await create({ input: 1 }));
  vi.spyOn(world.archive, "inputs").mockRejectedValue(new Error("disk"));
  expect(await outcomes({ input: 1 })).toEqual(["stalled"]);
});

test("keepFirst is refused without an id, or if it is no boolean", async () => {
  const calls = [{ id: null, keepFirst: true }, { keepFirst: "yes" }];
  expect(await outcomes(...calls)).toEqual(["invalid", "invalid"]);
});

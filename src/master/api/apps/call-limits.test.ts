import { afterEach, beforeEach, expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { ApiWorld } from "../api-world.fixture.ts";

const customer = { name: "customer", concurrency: 1, per: "tenant" } as const;
const tokens = { name: "tokens", rate: { count: 1_000, perMs: 60_000 } };
const uses = [{ limit: customer }, { limit: tokens, cost: { from: "tokens" } }];

let world: ApiWorld;

beforeEach(async () => {
  world = await ApiWorld.open();
  await world.register("w", { cpu: 9_000 }, manifestOf([{ name: "ask", uses }]));
});
afterEach(() => world[Symbol.asyncDispose]());

async function enqueue(tenant: string, input: unknown) {
  const { json } = await world.post("/v1/enqueue", { jobs: [{ task: "ask", tenant, input }] });
  return (json["items"] as [{ jobId: string; problem?: unknown }])[0];
}

const listed = async () => (await world.get("/v1/limits")).json["items"];

test("the list, the metrics and a waiting job show the use of limits", async () => {
  await enqueue("a", { tokens: 7 });
  await enqueue("b", { tokens: 5 });
  const { jobId } = await enqueue("a", { tokens: 1 });
  expect(await listed()).toMatchObject([
    { name: "customer", per: "tenant", concurrency: 1, rate: null, running: 2, waiting: 1 },
    { name: "tokens", per: "cluster", rate: "1000/1m", used: 12, waiting: 0, pauses: 0 },
  ]);
  const { text } = await world.get("/metrics");
  expect(text).toContain('skein_limit_waiting{limit="customer"} 1');
  expect(text).toContain('skein_limit_used{limit="tokens"} 12');
  expect((await world.get(`/v1/jobs/${jobId}`)).json["limits"]).toEqual(["customer"]);
  const why = await world.get(`/v1/jobs/${jobId}/tasks/0/why`);
  expect(why.json["verdict"]).toBe(
    'Limit customer for tenant "a" has reached its concurrency of 1.',
  );
});

test("the cost of an input that is too large for the journal is read and checked too", async () => {
  const text = "x".repeat(300_000);
  expect(await enqueue("a", { text, tokens: 1_001 })).toMatchObject({
    problem: { code: "invalid" },
  });
  await enqueue("a", { text, tokens: 40 });
  expect(await listed()).toMatchObject([{}, { used: 40 }]);
});

test("an operator ends a pause, and the waiting job starts", async () => {
  await enqueue("a", { tokens: 1 });
  const [job = 0] = world.master.loop.peek(({ jobs }) =>
    [...jobs.values()].map((one) => one.number),
  );
  const pause = {
    type: "limit",
    name: "s",
    action: "pause",
    paused: { limit: "tokens" },
    ms: 3_600_000,
  } as const;
  const attempt = { job, task: 0, attempt: 1, request: 1 };
  await propose(world.master, { kind: "recordSteps", ...attempt, asks: [pause], payloads: [] });
  await enqueue("b", { tokens: 1 });
  expect(await listed()).toMatchObject([{}, { running: 1, waiting: 1, pauses: 1 }]);
  expect((await world.call("DELETE", "/v1/limits/tokens/pauses")).json).toMatchObject({
    resumed: 1,
  });
  expect(await listed()).toMatchObject([{}, { running: 2, waiting: 0, pausedUntil: null }]);
  expect((await world.call("DELETE", "/v1/limits/other/pauses")).status).toBe(404);
});

test("the workers of another app are not blamed for a job that waits for a limit", async () => {
  await world.register("other", { cpu: 1_000 }, manifestOf(["index"], "v1", "search"));
  await enqueue("a", { tokens: 1 });
  const { jobId } = await enqueue("a", { tokens: 1 });
  expect((await world.get(`/v1/jobs/${jobId}/tasks/0/why`)).json["verdict"]).toBe(
    'Limit customer for tenant "a" has reached its concurrency of 1.',
  );
});

test("an attempt whose step waits for a limit says so before it is suspended", async () => {
  await world.register("other", { cpu: 1_000 }, manifestOf(["index"], "v1", "search"));
  await enqueue("a", { tokens: 1 });
  const { json } = await world.post("/v1/enqueue", { jobs: [{ task: "index", tenant: "a" }] });
  const [{ jobId }] = json["items"] as [{ jobId: string }];
  const job = world.master.loop.peek(
    ({ jobs }) => [...jobs.values()].find(({ id }) => id === jobId)?.number ?? 0,
  );
  const take = { type: "limit", name: "s", action: "take", uses: [{ limit: customer }] } as const;
  const attempt = { job, task: 0, attempt: 1, request: 1 };
  await propose(world.master, { kind: "recordSteps", ...attempt, asks: [take], payloads: [] });
  expect((await world.get(`/v1/jobs/${jobId}/tasks/0/why`)).json["verdict"]).toBe(
    'Its step "s" is waiting for limit customer. Limit customer for tenant "a" has reached its concurrency of 1.',
  );
});

import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { ApiWorld } from "../api-world.fixture.ts";

let world: ApiWorld;

async function enqueue(orders: readonly string[]): Promise<void> {
  const jobs = orders.map((order, i) => ({
    task: "remind",
    input: i,
    delay: "30d",
    labels: { order, shop: i % 100 === 0 ? "small" : "large" },
  }));
  expect((await world.post("/v1/enqueue", { jobs })).status).toBe(200);
}

beforeAll(async () => {
  world = await ApiWorld.open();
  await world.register("w1", { cpu: 1_000 }, manifestOf(["remind"]));
  for (const page of [0, 1, 2, 3, 4, 5])
    await enqueue(Array.from({ length: 500 }, (_, i) => `o${page * 500 + i}`));
});
afterEach(() => void vi.restoreAllMocks());
afterAll(() => world[Symbol.asyncDispose]());

async function cancel(filter: string, more: object = {}) {
  const scan = vi.spyOn(
    world.master.loop.peek(({ jobs }) => jobs),
    "scan",
  );
  scan.mockClear();
  const { json } = await world.post("/v1/jobs:cancel", { filter, ...more });
  return { total: json["matched"], hasScanned: scan.mock.calls.length > 0 };
}

test.each([
  ["label.order=o7", 1],
  ["label.order=o8 state:delayed", 1],
  ["label.order=o9 state:running", 0],
  ["label.order=o10 !task:remind", 0],
  ["label.order=none", 0],
  ["label.shop=small label.order=o100,o101", 1],
])("a cancel of %s does not scan the backlog", async (filter, total) => {
  expect(await cancel(filter)).toEqual({ total, hasScanned: false });
});

test("a job is found as soon as its enqueue has returned", async () => {
  await enqueue(["new"]);
  expect(await cancel("label.order=new")).toEqual({ total: 1, hasScanned: false });
  expect((await cancel("label.order=new")).total).toBe(0);
});

test("more matches than one read returns are all found", async () => {
  await enqueue(Array.from({ length: 25 }, () => "many"));
  expect(await cancel("label.order=many")).toEqual({ total: 25, hasScanned: false });
});

test("a label of much of the backlog is scanned for", async () => {
  await enqueue(Array.from({ length: 200 }, () => "most"));
  expect(await cancel("label.order=most", { dryRun: true })).toEqual({
    total: 200,
    hasScanned: true,
  });
});

test("an archive that lacks batches is not relied on", async () => {
  world.archive.lacks = [{ first: 1, last: 1 }];
  expect(await cancel("label.order=o11")).toEqual({ total: 1, hasScanned: true });
  world.archive.lacks = [];
});

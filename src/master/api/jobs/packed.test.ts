import { afterAll, beforeAll, expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { lines, plainSpec } from "../../../core/cluster.fixture.ts";
import { command } from "../../../core/flows/flows.fixture.ts";
import { jobsPerPage } from "../../../core/packing/job-table.ts";
import { packPages } from "../../../core/packing/pack.ts";
import { MemoryStore } from "../../../journal/memory.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { ApiWorld } from "../api-world.fixture.ts";

const store = new MemoryStore();
let world: ApiWorld;

beforeAll(async () => {
  world = await ApiWorld.open({}, "m1", store);
  await world.register("w1", { cpu: 1_000 }, manifestOf(["order"]));
});
afterAll(() => world[Symbol.asyncDispose]());

const stateOf = ({ master }: ApiWorld) => master.loop.peek((state) => state);

async function enqueuePage(page: number): Promise<void> {
  const jobs = Array.from({ length: jobsPerPage }, (_, i) => ({
    task: "order",
    id: `order_${page}_${i}`,
    input: i,
    // `why` shows whole hours, so they must not change between two reads.
    delay: "43230m",
    labels: { shop: i % 50 === 0 ? "zürich" : "rome" },
    ...(i % 7 === 0 && { tenant: `t${i % 2}` }),
  }));
  expect((await world.post("/v1/enqueue", { jobs })).status).toBe(200);
}

test("reads return the same for packed jobs, and leave them packed", async () => {
  for (const page of [0, 1]) await enqueuePage(page);
  const state = stateOf(world);
  const id = state.jobs.get(140)?.id ?? "";
  const filters = [
    "phase:delayed",
    "state:delayed",
    "state:suspended",
    "state:delayed,running",
    "phase:delayed tenant:t1",
    "phase:delayed !tenant:t1",
    "phase:delayed label.shop=zürich",
    "phase:delayed callerId:order_1_12",
    "phase:delayed child:false task:order",
  ].map(encodeURIComponent);
  const paths = [
    ...filters.map((filter) => `/v1/jobs?limit=3&filter=${filter}`),
    ...filters.map((filter) => `/v1/jobs?limit=3&sort=created&filter=${filter}`),
    "/v1/jobs?limit=3",
    "/v1/queues",
    "/v1/tasks?limit=3&filter=state:delayed",
    "/v1/tasks?limit=3&filter=state:waiting",
    "/v1/tasks/order/jobs/order_0_7",
    `/v1/jobs/${id.slice(0, 8)}`,
    `/v1/jobs/${id}/graph`,
    `/v1/jobs/${id}/tasks/0/why`,
  ];
  const read = () =>
    Promise.all(
      paths.map(async (path) => {
        const { status, json } = await world.get(path);
        expect([path, status]).toEqual([path, 200]);
        // These two depend on the time of the request.
        return {
          ...json,
          nextCursor: typeof json["nextCursor"],
          forecast: typeof json["forecast"],
        };
      }),
    );
  const before = await read();
  packPages(state, Infinity, () => true);
  expect(await read()).toEqual(before);
  expect(state.jobs.packedCount).toBe(2 * jobsPerPage);
});

test("a leader and its standby both pack a backlog without being asked", async () => {
  await using standby = await ApiWorld.open({}, "m2", store);
  // The archive in memory would take too long to look up this many callers' ids.
  const spec = { ...plainSpec, ...command, delayMs: 86_400_000 };
  const usual = { spec, open: false, key: null, parts: [lines(1)], strictQueues: false };
  const submit = (n: number) => {
    const id = n.toString(16).padStart(16, "0");
    return propose(world.master, { kind: "submit", id, archived: new Map(), ...usual }, 100);
  };
  await Promise.all(Array.from({ length: 22 * jobsPerPage }, (_, n) => submit(n)));
  // A standby packs when it folds the next batch.
  await submit(1e6);
  for (const one of [world, standby])
    await expect.poll(() => stateOf(one).jobs.packedCount).toBeGreaterThan(4 * jobsPerPage);
  expect(stateOf(standby).wakeChecks.size).toBe(0);
});

import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { masterWithRoom } from "../../../core/cluster.fixture.ts";
import { limits } from "../../../protocol/limits.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { ApiWorld } from "../api-world.fixture.ts";
import type { ApiContext } from "../http/handler.ts";
import { IdLocks } from "../http/id-locks.ts";
import { deploy, jobsIn, subscriber } from "../topics/topics.fixture.ts";
import { enqueueRows } from "./outbox.ts";
import { TopicRows } from "./topic-rows.ts";

let world: ApiWorld;
let topics: TopicRows;
/** The rows of the outbox in their order, with the code of each one's refusal. */
let table: Map<string, string | undefined>;

const ports = {
  refusedGroups: async () => [],
  wake: async () => table.forEach((_, id) => table.set(id, undefined)),
};

beforeEach(async () => {
  world = await ApiWorld.open();
  topics = new TopicRows({ ...world.master, table: ports });
  table = new Map();
});
afterEach(async () => {
  vi.restoreAllMocks();
  await world[Symbol.asyncDispose]();
});

/** Adds rows whose ids are also their tenants, and runs a round. `meanwhile` happens after the round has read its rows. */
async function round(ids: readonly string[], meanwhile?: () => unknown) {
  const { master } = world;
  for (const id of ids) table.set(id, undefined);
  const term = master.loop.peek((state) => state.term);
  await topics.open(term);
  const rows = [...table]
    .filter(([, code]) => code === undefined)
    .map(([id], place) => {
      const options = JSON.stringify({ tenant: id });
      return { row: id, place, task: "topic/paid", id, input: "1", options, ageMs: 0 };
    });
  await meanwhile?.();
  // These are all that an enqueue reads of the context.
  const context = {
    master,
    clock: master.clock,
    idLocks: new IdLocks(),
    memory: { budget: master.memory, bodyBytes: 0, parsedBytes: 0 },
    reads: { ready: async () => {} },
  } as unknown as ApiContext;
  const { done, refused } = await enqueueRows(context, { table: ports, topics }, rows, term);
  for (const row of done) table.delete(row);
  for (const [row, { code }] of refused) table.set(row, code);
  return [...table.values()];
}

const published = () =>
  jobsIn(world).flatMap(({ callerId }) => callerId.split("topic/paid/")[1] ?? []);

async function whileFull<T>(act: () => Promise<T>): Promise<T> {
  const jobs = Array.from({ length: limits.enqueueJobsMax }, () => ({ task: "bill" }));
  await world.post("/v1/enqueue", { jobs });
  using _ = vi.spyOn(world.master.memory, "masters").mockReturnValue([masterWithRoom(1_000)]);
  return await act();
}

describe("the rows of a topic", () => {
  test("wait for a subscriber, and no later row overtakes them", async () => {
    expect(await round(["a"])).toEqual(["no_subscribers"]);
    expect(await round(["b"], () => deploy(world, [subscriber("bill")]))).toHaveLength(2);
    expect(await round(["c"])).toEqual([]);
    expect(published()).toEqual(["a", "b", "c"]);
  });

  test("wait for room in their order if a subscriber has an ordered key", async () => {
    await deploy(world, [subscriber("bill", { concurrency: { key: "k", limit: 1, hold: true } })]);
    expect(await whileFull(() => round(["a"]))).toEqual(["overloaded"]);
    expect(await round(["b"])).toEqual(["overloaded", "overloaded"]);
    await world.pass(60_000);
    expect(await round(["c"])).toEqual([]);
    expect(published()).toEqual(["a", "b", "c"]);
  });

  test("do not share the refusal of a tenant that is being erased", async () => {
    await deploy(world, [subscriber("bill", { concurrency: { key: "k", limit: 1, hold: true } })]);
    world.master.erasures?.stop();
    const erasure = { tenant: "b", app: null, waivesUndos: false, call: undefined };
    await propose(world.master, { kind: "beginErasure", ...erasure });
    expect(await round(["a", "b", "c"])).toEqual(["conflict"]);
    expect(published()).toEqual(["a", "c"]);
  });

  test("do not wait for each other's room otherwise", async () => {
    await deploy(world, [subscriber("bill")]);
    await whileFull(() => round(["a"]));
    expect(await round(["b"])).toEqual(["overloaded"]);
    expect(published()).toEqual(["b"]);
  });
});

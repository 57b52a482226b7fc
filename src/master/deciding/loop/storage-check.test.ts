import { expect, test } from "vitest";
import type { Identity } from "../../../journal/journal.ts";
import { MemoryStore } from "../../../journal/memory.ts";
import { ApiWorld, settled } from "../../api/api-world.fixture.ts";
import { vouchMs } from "./storage-check.ts";

const lossesIn = ({ master }: ApiWorld) =>
  master.loop.peek(({ alerts }) =>
    [...alerts.values()].filter(({ name }) => name === "BatchesLost"),
  );

const resign = ({ master }: ApiWorld) => new Promise((done) => master.loop.resign(null, done));

async function elect({ master }: ApiWorld): Promise<void> {
  master.loop.campaign();
  await settled();
}

/** Replaces the storage while no master leads. */
async function electOn(world: ApiWorld, identity: Identity): Promise<void> {
  await resign(world);
  world.journal.identity = async () => identity;
  await elect(world);
  expect(world.master.loop.leads).toBe(true);
}

test("an election on a copy opens one loss in its own batch, and later elections open none", async () => {
  const store = new MemoryStore();
  await using world = await ApiWorld.open({}, "m1", store);
  await resign(world);
  const [fromWall, batch] = [world.clock.wall(), store.head.index + 1];
  world.clock.pass(500);
  store.identity = "copy";
  // The master can append nothing after its election, as if it had crashed.
  const { journal } = world;
  const append = journal.append.bind(journal);
  journal.append = (at, next) => (next.index > batch ? new Promise(() => {}) : append(at, next));
  await elect(world);

  await using next = await ApiWorld.open({}, "m2", store);
  const loss = { about: String(batch), facts: { fromWall, untilWall: fromWall + 500 } };
  expect([store.head.index, lossesIn(next)]).toMatchObject([batch, [loss]]);
  await elect(next);
  expect([next.master.loop.leads, lossesIn(next)]).toMatchObject([true, [loss]]);
});

test("a part that is hidden or becomes visible is no change, and the others still count", async () => {
  await using world = await ApiWorld.open();
  await electOn(world, { row: "1", timeline: "1" });
  await electOn(world, { row: "1" });
  await electOn(world, { row: "1", timeline: "2", system: "7" });
  expect(lossesIn(world)).toEqual([]);
  await electOn(world, { timeline: "3" });
  const text = expect.stringContaining("recovered to an earlier time");
  expect(lossesIn(world)).toMatchObject([{ text }]);
});

test("a master does not lead while it cannot read the identity", async () => {
  await using world = await ApiWorld.open();
  await resign(world);
  world.journal.identity = () => Promise.reject(new Error("the server is away"));
  await elect(world);
  await world.pass(2_000);
  expect(world.master.loop.leads).toBe(false);
  world.journal.identity = async () => ({ store: "original" });
  await world.pass(2_000);
  expect([world.master.loop.leads, lossesIn(world)]).toEqual([true, []]);
});

test("a master whose election lands on another storage leads only once the loss is recorded", async () => {
  const store = new MemoryStore();
  await using world = await ApiWorld.open({}, "m1", store);
  await resign(world);
  world.journal.faults.push({ kind: "lose" });
  await elect(world);
  store.identity = "promoted";
  await world.pass(1_000);
  const { loop } = world.master;
  expect([loop.peek(({ term }) => term), loop.leads]).toEqual([2, false]);
  await elect(world);
  expect([loop.leads, lossesIn(world).length]).toEqual([true, 1]);
});

test("a leader that stays in office vouches for the new storage", async () => {
  const store = new MemoryStore();
  await using world = await ApiWorld.open({}, "m1", store);
  await world.pass(2_000);
  store.identity = "promoted";
  await world.pass(11_000);
  await electOn(world, { store: "promoted" });
  expect(lossesIn(world)).toEqual([]);
});

test("a standby cannot vouch, and first waits for the leader to do so", async () => {
  const store = new MemoryStore();
  await using leader = await ApiWorld.open({}, "m1", store);
  await using standby = await ApiWorld.open({}, "m2", store);
  leader.master.loop.stop();
  store.identity = "promoted";
  await elect(standby);
  await standby.pass(vouchMs - 1_000);
  expect(standby.master.loop.leads).toBe(false);
  await standby.pass(3_000);
  expect([standby.master.loop.leads, lossesIn(standby).length]).toEqual([true, 1]);
});

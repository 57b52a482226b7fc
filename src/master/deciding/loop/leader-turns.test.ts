import { afterEach, beforeEach, expect, test } from "vitest";
import { limits } from "../../../protocol/limits.ts";
import { ApiWorld, settled } from "../../api/api-world.fixture.ts";
import { stall } from "../../api/tokens/holders.fixture.ts";
import { decodeEntries } from "../state-machine/codec.ts";
import { propose } from "./propose.ts";

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
});
afterEach(async () => {
  await world[Symbol.asyncDispose]();
});

test("requests wait while an append is in flight, and then share the next batch (J4)", async () => {
  const { loop } = world.master;
  const before = loop.durableIndex;
  const append = stall(world, "append");
  const first = world.register("w1");
  while (append.calls === 0) await settled();
  const later = [world.register("w2"), world.register("w3")];
  await settled(20);
  expect([append.calls, loop.appliedIndex]).toEqual([1, before + 1]);

  append.release();
  await Promise.all([first, ...later]);
  expect(loop.durableIndex).toBe(before + 2);
});

test("a leader whose lease has expired dispatches nothing until it has renewed it (L3)", async () => {
  const { loop, identity } = world.master;
  // A leader needs a lease only if there is another master.
  await propose(world.master, { kind: "joinMaster", ...identity, id: "m2", addresses: [] });
  const job = await world.submit([1]);
  const append = stall(world, "append");
  await world.pass(limits.renewMs + limits.leaseMs + 100);
  const before = loop.appliedIndex;
  const registered = world.register();
  append.release();

  const worker = await registered;
  await world.pass(limits.renewMs);
  expect(world.assigned(worker, job)).toHaveLength(1);
  const batches = await world.journal.readAfter(before, Infinity);
  const kinds = batches.map(({ bytes, format }) =>
    decodeEntries(bytes, format).map(({ kind }) => kind),
  );
  expect(kinds[0]).toEqual(["workerRegistered"]);
  expect(kinds.flat()).toContain("assigned");
});

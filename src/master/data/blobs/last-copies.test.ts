// What the cluster remembers of workers that are away.

import { beforeEach, expect, test } from "vitest";
import { carryHoldersOver } from "../../../core/data/holders.ts";
import { decodeState, encodeState } from "../../../core/snapshot.ts";
import { limits } from "../../../protocol/limits.ts";
import { hashOf, World, type Speaker } from "./blobs.fixture.ts";

const [hash, other] = [hashOf(0), hashOf(1)];
let world: World;

beforeEach(() => {
  world = new World();
  world.core.blobs = world.blobs.facts;
  world.master.hasRoom = false;
  world.use([hash]);
});

function pass(ms: number): void {
  world.pass(ms);
  world.core.wait(0);
}

/** Two holders, and a worker without room. */
function three(): readonly [Speaker, Speaker, Speaker] {
  const holders = [world.join("b", { has: [hash] }), world.join("c", { has: [hash] })] as const;
  return [...holders, world.join("d", { roomBytes: 0 })];
}

/** The leader starts again from a snapshot, and knows nothing else. */
function restart(): void {
  world.core.state = decodeState(encodeState(world.core.state));
  world.elect();
}

const known = () => [...world.core.state.workerNumbers.keys()];
const forget = ({ number }: Speaker, force = false) =>
  world.core.ask({ kind: "forgetWorker", worker: number, force });

test.each(["one leader", "a restart after the loss", "a power cut of all machines"])(
  "the holders of the last copies are remembered for days, with %s",
  (how) => {
    const all = three();
    world.core.wait(0);
    if (how === "a power cut of all machines") restart();
    for (const one of all) one.die();
    if (how === "a restart after the loss") restart();
    pass(60_000);
    world.core.wait(2 * limits.lostWorkerMs);
    expect(known()).toEqual(["b", "c"]);
    expect(world.blobs.whereabouts(hash).workers).toEqual(["b", "c"]);
    expect(world.blobs.has(hash)).toBe(true);
  },
);

test("a worker that was away during the upgrade counts as a holder", () => {
  const [b, c] = three();
  for (const one of [b, c]) one.die();
  // Before level 7, no entry said who holds data.
  const { state } = world.core;
  for (const worker of state.workers.values()) delete worker.holdsData;
  carryHoldersOver({ ...state, featureLevel: 3 }, state.featureLevel);
  restart();
  world.join("d", { roomBytes: 0 });
  pass(60_000);
  expect(world.blobs.whereabouts(hash).workers).toEqual(["b", "c"]);
});

test("a worker whose copies were replaced is not named for what goes missing later", () => {
  const [b, c] = three();
  const e = world.join("e");
  b.die();
  pass(limits.repairAfterMs + 1_000);
  e.have(e.ordered());
  pass(1_000);
  for (const one of [c, e]) one.die();
  restart();
  world.join("d", { roomBytes: 0 });
  pass(60_000);
  expect(world.blobs.whereabouts(hash).workers).toEqual(["c", "e"]);
  expect(forget(b).ok).toBe(true);
});

test("only --force forgets the holder of a last copy, and then nobody is named", () => {
  const [b, c] = three();
  for (const one of [b, c]) one.die();
  expect(forget(b)).toMatchObject({ code: "conflict" });
  pass(1_000);
  expect(forget(b)).toMatchObject({ code: "conflict" });
  expect([forget(b, true).ok, forget(c, true).ok]).toEqual([true, true]);
  pass(1_000);
  expect([world.blobs.whereabouts(hash).workers, world.blobs.has(hash)]).toEqual([[], false]);
});

test.each(["its data is removed", "the other holder returns"])(
  "a holder is let go when %s",
  (how) => {
    const [b, c] = three();
    for (const one of [b, c]) one.die();
    restart();
    world.join("d", { roomBytes: 0 });
    pass(60_000);
    expect(world.blobs.lastCopiesOn(b.number)).toBe(1);
    if (how === "its data is removed") world.freeByEntry(hash);
    else world.join("c", { has: [hash] });
    pass(1_000);
    expect(forget(b).ok).toBe(true);
  },
);

test("a lost worker's copy is the last one as soon as the other is found damaged", () => {
  const [b, c] = three();
  b.die();
  pass(1_000);
  expect(world.blobs.lastCopiesOn(b.number)).toBe(0);
  c.gone(hash);
  expect(world.blobs.lastCopiesOn(b.number)).toBe(1);
});

test("a worker with a last copy is not called drained at its deadline", () => {
  world.use([other]);
  const b = world.join("b", { has: [other] });
  world.core.ask({ kind: "drain", worker: b.number, deadlineMs: 1_000, exit: false, undo: false });
  pass(10_000);
  expect(world.core.workerOf(b.number).state).toBe("draining");
  world.master.hasRoom = true;
  pass(6_000);
  expect(world.core.workerOf(b.number).state).toBe("drained");
});

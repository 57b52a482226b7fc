import { beforeEach, expect, test } from "vitest";
import { limits } from "../../../protocol/limits.ts";
import { hashOf, hashesOf, size, World } from "./blobs.fixture.ts";

const hash = hashOf(0);
let world: World;
beforeEach(() => void (world = new World()));

const holder = (id: string, host = id) => world.join(id, { has: [hash], host });

test("of three workers that ask, only one may delete its copy, and only once", () => {
  world.use([hash]);
  const [a, b, c] = [holder("a"), holder("b"), holder("c")];
  expect([a, a, b, c].map((one) => one.spare([hash, hash]))).toEqual([[hash], [], [], []]);
});

test("the only copy on a second machine stays", () => {
  world.use([hash]);
  const [a, , far] = [holder("a"), holder("b", "a"), holder("far")];
  expect([far.spare([hash]), a.spare([hash])]).toEqual([[], [hash]]);
});

test.each(["die", "drain"] as const)("no deletion relies on a worker after its `%s`", (how) => {
  world.use([hash]);
  const [a, b] = [holder("a"), holder("b"), holder("c")];
  b[how]();
  expect(a.spare([hash])).toEqual([]);
});

test("scratch data keeps one copy, and no more goes than the worker asked for", () => {
  const has = hashesOf(3);
  world.use(has, 1);
  const [a, b] = [world.join("a", { has }), world.join("b", { has })];
  expect([a.spare(has, size + 1), b.spare(has)]).toEqual([has.slice(0, 2), has.slice(2)]);
});

test("the second copy of an unrecorded result stays, and both go if nothing comes to use it", () => {
  const [a, b] = [world.join("a"), world.join("b")];
  a.made(hash);
  b.have([hash]);
  world.pass(2 * limits.uploadKeptMs);
  world.freeByEntry(hash);
  expect(b.spare([hash])).toEqual([]);
  a.release(hash);
  a.release(hash);
  expect([a.hashesIn("free"), b.hashesIn("free")]).toEqual([[hash], [hash]]);
});

test("the claim of a worker that never returns ends", () => {
  const [a, b] = [world.join("a"), world.join("b")];
  a.made(hash);
  b.have([hash]);
  a.die();
  world.pass(limits.repairAfterMs - 1_000);
  expect(b.hashesIn("free")).toEqual([]);
  world.pass(10_000);
  expect(b.hashesIn("free")).toEqual([hash]);
});

test("copies that are about to be deleted do not count for the same bytes made again", () => {
  world.use([hash]);
  const [a, b] = [holder("a"), holder("b")];
  world.freeByEntry(hash);
  expect(b.take("free")).toMatchObject([{ n: 1 }]);
  b.have([hash], { seen: 0 });
  a.made(hash);
  a.have([hash], { seen: 1 });
  expect([a.hashesIn("secured"), b.ordered()]).toEqual([[], [hash]]);
  b.have([hash], { seen: 1 });
  expect(a.hashesIn("secured")).toEqual([hash]);
});

test("nothing is deleted on the word of a batch that is then lost", () => {
  world.use([hash]);
  const a = holder("a");
  world.heldReads = [];
  world.core.state.payloads.delete(hash);
  expect(a.spare([hash])).toEqual([]);
  world.use([hash]);
  for (const read of world.heldReads) read();
  expect(a.take("free")).toMatchObject([{ hashes: new Uint8Array() }]);
});

test("a blob that the journal does not know stays for an hour after it was last asked for", () => {
  const a = holder("a");
  world.pass(limits.uploadKeptMs - 10_000);
  world.blobs.touch(hash);
  world.pass(limits.uploadKeptMs - 10_000);
  expect([a.spare([hash]), world.blobs.has(hash)]).toEqual([[], true]);
  world.pass(20_000);
  expect([a.hashesIn("free"), world.blobs.has(hash)]).toEqual([[hash], false]);
});

test("a new leader frees nothing that a worker which has not registered may need", () => {
  world.use([hash]);
  world.join("late");
  world.elect();
  const a = holder("a");
  world.freeByEntry(hash);
  expect(a.spare([hash])).toEqual([]);
  world.join("late");
  world.pass(500);
  expect(a.hashesIn("free")).toEqual([hash]);
});

test("a damaged copy is replaced, but the last one is not deleted", () => {
  world.use([hash]);
  const [a, b] = [holder("a"), holder("b")];
  for (const id of ["a", "b"]) world.blobs.damaged(id, hash);
  world.pass(1);
  expect([a.hashesIn("free"), a.ordered(), b.hashesIn("free")]).toEqual([[hash], [hash], []]);
});

test("old results are asked to go only when the disks are full and no copy can be spared", () => {
  world.use([hash]);
  const [a, b] = [holder("a"), holder("b")];
  const full = { room: { bytes: 0, percent: 100 } };
  for (const step of [() => a.stock(full), () => a.spare([hash]), () => b.stock(full)]) {
    step();
    world.pass(1_000);
  }
  expect(world.requests).toEqual([]);
  b.spare([hash]);
  world.pass(590_000);
  expect(world.requests).toEqual([{ kind: "freeOldResults", bytes: size / 2 }]);
  world.pass(20_000);
  expect(world.requests).toHaveLength(2);
});

test("a large old job makes room in several requests, and goes completely (K7)", () => {
  const has = hashesOf(limits.sliceTasksMax + 1);
  world.use(has);
  const a = holder("a");
  const { kept, wall } = world.core.state;
  const endedWall = wall - limits.resultsKeptMs;
  kept.set(1, { id: "old", endedWall, uses: has.map((one) => [one, 1]) });
  a.stock({ room: { bytes: 0, percent: 100 } });
  a.spare([hash]);
  world.pass(1_000);
  expect(world.requests.slice(1)).toMatchObject([{ why: "room" }, { why: "room" }]);
  expect(world.core.state.payloads.size).toBe(0);
});

import { beforeEach, expect, test } from "vitest";
import { limits } from "../../../protocol/limits.ts";
import { hashOf, size, World } from "./blobs.fixture.ts";

const hash = hashOf(0);
let world: World;
beforeEach(() => void (world = new World()));

test("a result is secured only when a second machine has it, and a repeated `made` orders no more", () => {
  const [a, near, far] = [world.join("a"), world.join("near", { host: "a" }), world.join("far")];
  a.made(hash);
  a.made(hash);
  const peers = [{ id: "a", address: "http://a", grant: "far data a" }];
  expect(far.take("fetch")).toEqual([{ kind: "fetch", term: 1, hash, size, peers, copy: true }]);
  near.have([hash]);
  expect(a.hashesIn("secured")).toEqual([]);
  far.have([hash]);
  far.have([hash]);
  expect(a.hashesIn("secured")).toEqual([hash]);
  expect(world.blobs.worker(far.number)).toMatchObject({ blobs: 1, bytes: size });
  expect(world.master.has.size).toBe(0);
});

test("the second copy goes to another zone", () => {
  const a = world.join("a", { zone: "x" });
  for (const id of ["b", "c", "d"]) world.join(id, { zone: "x" });
  const other = world.join("e", { zone: "y" });
  for (let n = 0; n < 5; n++) a.made(hashOf(n));
  expect(other.ordered()).toHaveLength(5);
});

test("machines without a zone together form one zone", () => {
  const west = world.join("west1", { zone: "west" });
  const [near, office] = [world.join("west2", { zone: "west" }), world.join("office")];
  west.made(hash);
  expect([near.ordered(), office.ordered()]).toEqual([[], [hash]]);
  const neighbor = world.join("neighbor");
  office.made(hashOf(1));
  expect(neighbor.ordered()).toEqual([]);
  expect([...west.ordered(), ...near.ordered()]).toEqual([hashOf(1)]);
});

test("a master takes no copy only because all workers are in one zone", () => {
  const [a, b] = [world.join("a", { zone: "x" }), world.join("b", { zone: "x" })];
  a.made(hash);
  expect(b.ordered()).toEqual([hash]);
  b.have([hash]);
  world.pass(10);
  expect([a.hashesIn("secured"), [...world.master.has]]).toEqual([[hash], []]);
});

test("scratch data is secured at once", () => {
  const [a, b] = [world.join("a"), world.join("b")];
  a.made(hash, true);
  expect([a.hashesIn("secured"), b.ordered()]).toEqual([[hash], []]);
});

test("the master takes the copy if no worker has room, and without its room one copy is enough", () => {
  const a = world.join("a");
  world.join("full", { roomBytes: size - 1 });
  a.made(hash);
  expect(a.hashesIn("secured")).toEqual([]);
  world.pass(10);
  expect([a.hashesIn("secured"), [...world.master.has]]).toEqual([[hash], [hash]]);
  world.master.hasRoom = false;
  a.made(hashOf(1));
  expect(a.hashesIn("secured")).toEqual([hashOf(1)]);
});

test("with all workers on one machine, the master takes the copy only if it is on another", () => {
  const [a, b] = [world.join("a"), world.join("b", { host: "a" })];
  a.made(hash);
  world.pass(10);
  world.master.host = "a";
  a.made(hashOf(1));
  b.have(b.ordered());
  expect([a.hashesIn("secured"), [...world.master.has]]).toEqual([[hash, hashOf(1)], [hash]]);
});

test("a slow copy goes on, and one without progress is ordered elsewhere", () => {
  const [a, b] = [world.join("a"), world.join("b")];
  a.made(hash);
  const c = world.join("c");
  for (let bytes = 1; bytes < 5; bytes++) {
    b.stock({ fetching: [{ hash, size, bytes, from: ["a"] }] });
    world.pass(limits.copyStuckMs - 1_000);
  }
  expect(c.ordered()).toEqual([]);
  world.pass(1_500);
  expect(c.ordered()).toEqual([hash]);
});

test.each(["die", "gone"] as const)("the order moves on at once after its worker's `%s`", (how) => {
  const [a, b] = [world.join("a"), world.join("b")];
  a.made(hash);
  const c = world.join("c");
  b[how](hash);
  world.pass(1);
  expect([c.ordered(), a.hashesIn("secured")]).toEqual([[hash], []]);
});

test("a copy that is too short does not count", () => {
  const [a, b] = [world.join("a"), world.join("b")];
  a.made(hash);
  b.have([hash], { bytes: size - 1 });
  expect([a.hashesIn("secured"), world.holders(hash)]).toEqual([[], ["a"]]);
});

test("copies that keep failing are tried again, and do not hold the outcome back forever", () => {
  world.master.hasRoom = false;
  const [a, b] = [world.join("a"), world.join("b")];
  a.made(hash);
  world.pass(limits.storePatienceMs);
  expect(b.ordered().length).toBeGreaterThan(3);
  expect(a.hashesIn("secured")).toEqual([]);
  world.pass(3 * limits.copyStuckMs);
  expect(a.hashesIn("secured")).toEqual([hash]);
});

test("a new leader waits for the list that has the second copy, and ignores the old term", () => {
  const [, old] = [world.join("a"), world.join("b"), world.join("c")];
  world.elect();
  const [a, c] = [world.join("a", { made: [hash] }), world.join("c")];
  old.have([hash]);
  world.pass(1_000);
  expect(world.holders(hash)).toEqual(["a"]);
  world.join("b", { has: [hash] });
  expect([a.hashesIn("secured"), c.ordered(), world.master.has.size]).toEqual([[hash], [], 0]);
});

test("a worker that never registers with the new leader does not hold up new results", () => {
  for (const id of ["a", "b", "dead"]) world.join(id);
  world.elect();
  const [a, b] = [world.join("a", { made: [hash] }), world.join("b")];
  a.made(hashOf(1));
  expect(b.ordered()).toEqual([hashOf(1)]);
  world.pass(5_500);
  b.have(b.ordered());
  expect([a.hashesIn("secured"), world.blobs.isReady]).toEqual([[hash], false]);
});

test("an upload waits for both copies, and fails without a holder or when the term ends", () => {
  const [a, b] = [world.join("a"), world.join("b")];
  const answers: boolean[] = [];
  const secure = (n: number) => world.blobs.secure({ hash: hashOf(n) }, (ok) => answers.push(ok));
  secure(0);
  a.have([hash]);
  expect(answers).toEqual([]);
  b.have(b.ordered());
  secure(1);
  world.pass(limits.copyStuckMs + 500);
  expect(answers).toEqual([true, false]);
  secure(2);
  world.blobs.deposed();
  expect(answers).toEqual([true, false, false]);
});

test("`secured` names the newest `made` that it answers", () => {
  const [a, b] = [world.join("a"), world.join("b")];
  for (const n of [1, 2, 3]) a.say({ kind: "made", seen: 0, hash, size, n, scratch: n === 1 });
  b.have([hash]);
  expect(a.take("secured").map(({ n }) => n)).toEqual([1, 3]);
});

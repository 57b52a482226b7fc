import { beforeEach, expect, test, vi } from "vitest";
import { limits } from "../../../protocol/limits.ts";
import { hashesOf, hashOf, size, World } from "./blobs.fixture.ts";

const hash = hashOf(0);
const away = new Error("The bucket is away.");
let world: World;
let uploads: Map<string, (error: Error | undefined) => void>;
let verified: string[];
beforeEach(() => {
  [uploads, verified] = [new Map(), []];
  world = new World({
    takes: (bytes) => bytes <= size,
    take: (one, _size, done) => void uploads.set(one, done),
    verify: (one) => void verified.push(one),
  });
});

const list = (one: string) =>
  world.core.state.store.objects.set(one, { place: "bucket", key: one, size });

function endUploads(error?: Error): void {
  for (const [one, done] of [...uploads]) {
    uploads.delete(one);
    if (!error) list(one);
    done(error);
  }
}

function failFor(ms: number): void {
  for (let left = ms; left > 0; left -= 1_000) {
    endUploads(away);
    world.pass(1_000);
  }
}

test("a result is secured only when its object is durable, and no worker is asked for a copy", () => {
  const [a, b] = [world.join("a"), world.join("b")];
  a.made(hash);
  list(hash);
  world.pass(1_000);
  expect([a.hashesIn("secured"), a.spare([hash])]).toEqual([[], []]);
  endUploads();
  expect(a.hashesIn("secured")).toEqual([hash]);
  world.use([hash]);
  world.pass(10_000);
  expect([b.ordered(), world.master.has.size, uploads.size]).toEqual([[], 0, 0]);
});

test("while the store fails, a result with two copies waits without end, and an uploader is told why", () => {
  const a = world.join("a", { zone: "x" });
  const b = world.join("b", { zone: "y", has: [hash] });
  const done = vi.fn();
  a.made(hash);
  world.blobs.secure({ hash }, done);
  failFor(3 * limits.storePatienceMs);
  expect([a.hashesIn("secured"), done.mock.calls]).toEqual([[], [[false, away]]]);
  expect([a, b].map(({ number }) => world.blobs.term?.replication.errorFor(number))).toEqual([
    away,
    undefined,
  ]);
  world.pass(11_000);
  endUploads();
  expect(a.hashesIn("secured")).toEqual([hash]);
});

test("an upload that ends after its term secures nothing", () => {
  const a = world.join("a", { made: [hash] });
  expect(uploads.size).toBe(1);
  world.blobs.deposed();
  endUploads();
  expect(a.hashesIn("secured")).toEqual([]);
});

test("scratch data and a blob that is too large stay on workers, and only the latter is counted", () => {
  const [a, b] = [world.join("a"), world.join("b")];
  a.made(hash, true);
  a.say({ kind: "made", seen: 0, n: 1, hash: hashOf(1), size: size + 1 });
  expect([a.hashesIn("secured"), b.ordered()]).toEqual([[hash], [hashOf(1)]]);
  world.use([hash], 1);
  world.use([hashOf(1)]);
  world.pass(6_000);
  expect(uploads.size).toBe(0);
  expect(world.blobs.summary()).toMatchObject({ blobs: 2, unstored: 1, storing: 0 });
});

test("older blobs are stored a few at a time, and a new result does not wait behind them", () => {
  world.use(hashesOf(40));
  const a = world.join("a", { has: hashesOf(40) });
  world.pass(1_000);
  expect(world.blobs.summary()).toMatchObject({ unstored: 40, storing: 40 });
  a.made(hashOf(99));
  expect([uploads.size, uploads.has(hashOf(99))]).toEqual([5, true]);
  failFor(2_000);
  world.pass(11_000);
  while (uploads.size > 0) endUploads();
  world.pass(1_000);
  expect(world.blobs.summary()).toMatchObject({ blobs: 40, unstored: 0, exposed: 0 });
});

test("the only copy of a stored blob may be spared, drained or lost, and the master then sends it", () => {
  world.use(hashesOf(3));
  hashesOf(3).forEach(list);
  const holder = (n: number) => world.join(`w${n}`, { has: [hashOf(n)] });
  const [a, b, c] = [holder(0), holder(1), holder(2)];
  expect(a.spare([hash])).toEqual([hash]);
  b.drain();
  c.die();
  world.pass(60_000);
  expect([b.take("relieved").length, a.ordered(), world.blobs.lastCopiesOn(c.number)]).toEqual([
    1,
    [],
    0,
  ]);
  expect(world.blobs.summary()).toMatchObject({ bytes: 3 * size, single: 0, missing: 0 });
  a.say({ kind: "seek", hash });
  expect(a.take("fetch")).toMatchObject([{ size, peers: [{ master: true }] }]);
});

test("a stored input that attempts lack is never gone, and is verified once", () => {
  world.use([hash]);
  list(hash);
  world.blobs.facts.awayMs(hash);
  world.pass(limits.inputGoneMs);
  expect([world.blobs.facts.awayMs(hash), verified]).toEqual([0, [hash]]);
});

test("an upload that only the store has can be named, and is needed for an hour", () => {
  list(hash);
  const done = vi.fn();
  world.blobs.secure({ hash }, done);
  world.pass(limits.uploadKeptMs - 1_000);
  expect([done.mock.calls, world.blobs.has(hash), world.blobs.isNeeded(hash)]).toEqual([
    [[true]],
    true,
    true,
  ]);
  world.pass(2_000);
  expect(world.blobs.isNeeded(hash)).toBe(false);
});

test("a new leader gives up no object before the workers have said what they need", () => {
  world.join("a");
  list(hash);
  world.elect();
  expect(world.blobs.facts.isNeeded?.(hash)).toBe(true);
  world.join("a");
  expect(world.blobs.facts.isNeeded?.(hash)).toBe(false);
});

test("a blob whose object is struck out is stored again from a worker's cache", () => {
  world.use([hash]);
  list(hash);
  world.join("a", { has: [hash] });
  world.core.state.store.objects.delete(hash);
  world.blobs.term?.recheck(hash);
  expect([...uploads.keys()]).toEqual([hash]);
});

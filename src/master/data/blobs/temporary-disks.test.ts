import { expect, test } from "vitest";
import { hashOf, size, World } from "./blobs.fixture.ts";
import { NoDurableLocation } from "./replication.ts";

const hash = hashOf(0);
const temporary = { temporary: true };

test("a result on a temporary disk is secured by a durable copy, which is never spared", () => {
  const world = new World();
  const [a, b] = [world.join("a", temporary), world.join("b", temporary)];
  const durable = world.join("durable");
  a.made(hash);
  world.pass(1_000);
  expect([a.take("secured"), b.ordered(), durable.ordered()]).toEqual([[], [], [hash]]);
  for (const one of [b, durable]) one.have([hash]);
  expect([a.hashesIn("secured"), durable.spare([hash])]).toEqual([[hash], []]);
});

test("a master's durable disk takes what is only on temporary disks", () => {
  const world = new World();
  world.use([hash]);
  for (const id of ["a", "b"]) world.join(id, { ...temporary, has: [hash] });
  world.pass(1_000);
  expect([...world.master.has]).toEqual([hash]);
});

test.for([false, true])("the database is the last resort (a durable worker: %s)", (hasDurable) => {
  const taken: string[] = [];
  const world = new World({
    takes: () => false,
    takesAsLastResort: () => true,
    take: (one) => void taken.push(one),
    verify: () => {},
  });
  world.master.isTemporary = true;
  const a = world.join("a", temporary);
  world.join("b", { temporary: !hasDurable });
  a.made(hash);
  world.pass(1_000);
  expect([a.take("secured"), taken]).toEqual([[], hasDurable ? [] : [hash]]);
});

test("without a durable location, results and uploads are refused, but scratch data is not", () => {
  const world = new World();
  world.master.isTemporary = true;
  const [a] = [world.join("a", temporary), world.join("b", temporary)];
  a.made(hash);
  a.made(hashOf(1), true);
  expect(a.take("secured").map(({ declined }) => declined)).toEqual([true, undefined]);
  const ends: unknown[] = [];
  world.blobs.secure({ hash }, (...end) => ends.push(...end));
  expect(ends).toEqual([false, expect.any(NoDurableLocation)]);
  expect(world.blobs.lacksDurableLocation(size)).toBe(true);
});

test("the last durable worker is not relieved by copies on temporary disks", () => {
  const world = new World();
  world.master.isTemporary = true;
  world.use([hash]);
  const durable = world.join("durable", { has: [hash] });
  for (const id of ["a", "b"]) world.join(id, { ...temporary, has: [hash] });
  durable.drain();
  world.pass(20_000);
  expect(durable.take("relieved")).toEqual([]);
});

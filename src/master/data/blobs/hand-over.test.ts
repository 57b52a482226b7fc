import { beforeEach, expect, test } from "vitest";
import { hashOf, World } from "./blobs.fixture.ts";

const hash = hashOf(0);
const has = [hash];
let world: World;
beforeEach(() => {
  world = new World();
  world.use(has);
});

test.for([false, true])("a signal hands a worker's blobs over (cordoned: %s)", (isCordoned) => {
  const [a, , c] = [world.join("a", { has }), world.join("b", { has }), world.join("c")];
  if (isCordoned) a.drain(false);
  a.leave();
  world.pass(1_000);
  expect(a.take("relieved")).toEqual([]);
  c.have(c.ordered());
  world.pass(1_000);
  expect([a.take("relieved").length, world.holders(hash)]).toEqual([1, ["a", "b", "c"]]);
});

test("workers that leave together do not rely on each other", () => {
  const all = [world.join("a", { has }), world.join("b", { has })];
  world.master.hasRoom = false;
  for (const one of [...all, world.join("c")]) one.leave();
  world.pass(20_000);
  expect(all.flatMap((one) => one.take("relieved"))).toEqual([]);
  world.master.hasRoom = true;
  world.pass(1_000);
  expect([all.map((one) => one.take("relieved").length), [...world.master.has]]).toEqual([
    [1, 1],
    has,
  ]);
});

test("a worker that may be restarting waits only briefly for blobs that have another copy", () => {
  const [a] = [world.join("a", { has }), world.join("b", { has }), world.join("slow")];
  a.leave();
  world.pass(4_000);
  expect(a.take("relieved")).toEqual([]);
  world.pass(2_000);
  expect(a.take("relieved")).toHaveLength(1);
});

test("a result that nobody else takes voids the relief of a leaving worker", () => {
  const a = world.join("a");
  world.master.hasRoom = false;
  a.leave();
  world.pass(1_000);
  expect(a.take("relieved")).toHaveLength(1);
  a.made(hash);
  world.pass(1_000);
  expect([a.take("secured"), a.take("relieved")]).toMatchObject([[{ lastCopy: true }], []]);
  world.master.hasRoom = true;
  world.pass(1_000);
  expect(a.take("relieved")).toHaveLength(1);
});

test("repair does not wait for a worker that has said that it is gone", () => {
  const [a, , c] = [world.join("a", { has }), world.join("b", { has }), world.join("c")];
  a.leave({});
  a.die({ gone: true });
  world.pass(1_000);
  expect(c.ordered()).toEqual(has);
});

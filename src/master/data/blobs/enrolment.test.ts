import { expect, test } from "vitest";
import { hashOf, World } from "./blobs.fixture.ts";

const hash = hashOf(0);

test("the copies of a worker count only once its port answers", () => {
  const world = new World();
  world.ports.set("a", "refuses");
  const a = world.join("a", { has: [hash] });
  expect([a.verdict, world.blobs.isBlob(hash), world.blobs.isOn]).toEqual([false, false, false]);
  expect(world.blobs.worker(a.number)?.problem).toBe("it does not answer");
  world.ports.clear();
  world.pass(1_000);
  expect([a.take("dataOn").length, world.holders(hash)]).toEqual([1, ["a"]]);
});

test("a firewall delays only the first verdict of a worker", () => {
  const world = new World();
  world.ports.set("a", "silent");
  const a = world.join("a");
  expect(a.verdict).toBeUndefined();
  world.pass(2_000);
  expect(a.verdict).toBe(false);
  world.elect();
  expect(world.join("a", { declined: true }).verdict).toBe(false);
});

import { expect, test } from "vitest";
import { dataLevel } from "../../../core/masters/feature-level.ts";
import { hashOf, World } from "./blobs.fixture.ts";

const hash = hashOf(0);

test("a worker keeps blobs from the moment that the feature level rises", () => {
  const world = new World(dataLevel - 1);
  const a = world.join("a", { has: [hash] });
  world.pass(1_000);
  expect([a.verdict, a.take("dataOn"), world.blobs.has(hash)]).toEqual([false, [], false]);
  world.core.state.featureLevel = dataLevel;
  world.pass(1_000);
  expect([a.take("dataOn").length, world.blobs.has(hash)]).toEqual([1, true]);
  expect(world.join("b").verdict).toBe(true);
});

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

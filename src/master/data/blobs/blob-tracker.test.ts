import { beforeEach, expect, test } from "vitest";
import { limits } from "../../../protocol/limits.ts";
import { hashOf, World, type Speaker } from "./blobs.fixture.ts";

const hash = hashOf(0);
let world: World;
beforeEach(() => void (world = new World()));

function seekers(count: number): Speaker[] {
  const all = Array.from({ length: count }, (_, n) => world.join(`w${n}`));
  for (const one of all) one.say({ kind: "seek", hash });
  world.pass(100);
  return all;
}

const peersOf = (one: Speaker | undefined) =>
  one
    ?.take("fetch")
    .at(-1)
    ?.peers.map(({ id }) => id) ?? [];

test("every seeker learns of the source and of other seekers, also of later ones", () => {
  world.join("source", { has: [hash] });
  const lists = seekers(30).map(peersOf);
  for (const [n, list] of lists.entries()) {
    expect(new Set(list).size).toBe(limits.blobPeersMax);
    expect(list).toContain("source");
    expect(list).not.toContain(`w${n}`);
  }
  expect(new Set(lists.flat()).size).toBe(31);
});

test("only a few workers load a bundle from the master, and any that must ask again", () => {
  world.master.has.add(hash);
  const all = seekers(20);
  expect(all.map(peersOf).filter((list) => list.includes("m1"))).toHaveLength(3);
  world.pass(5_000);
  all[19]?.say({ kind: "seek", hash });
  expect(peersOf(all[19])).toContain("m1");
});

test("nobody is sent to a worker that reads a slice, has given up, has died or cannot be dialed", () => {
  world.join("source", { has: [hash] });
  world.ports.set("w3", "refuses");
  const [slicer, quitter, dead, , reader] = seekers(5);
  slicer?.say({ kind: "seek", hash, slice: true });
  quitter?.gone(hash);
  dead?.die();
  reader?.say({ kind: "seek", hash });
  expect(peersOf(reader)).toEqual(["source"]);
});

test("a seeker is told when the only holder is back, and the time away starts again", () => {
  world.use([hash], 1);
  world.join("source", { has: [hash] }).die();
  const [reader] = seekers(1);
  world.pass(2_900);
  expect([peersOf(reader), world.blobs.facts.awayMs(hash)]).toEqual([["m1"], 3_000]);
  const source = world.join("source", { has: [hash] });
  world.pass(300);
  source.die();
  expect([peersOf(reader), world.blobs.facts.awayMs(hash)]).toEqual([["source"], 0]);
});

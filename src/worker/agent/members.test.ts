import { expect, test } from "vitest";
import type { StartRange } from "../../protocol/messages.ts";
import { endReasons } from "../../protocol/model.ts";
import { endsIn, jobOf, rangeOf, startOf, World, type WorldOptions } from "./agent.fixture.ts";

const round = { secret: "00", hosts: ["a", "a", "a"], port: 21_000 };
const members = (job: number, count: number): StartRange => ({ ...rangeOf(job, 0, count), round });

function ledWorld(options: WorldOptions): World {
  const world = new World(options);
  world.deliver(1, { kind: "lead", term: 1 }, { kind: "verdict", term: 1, kill: [], recorded: 0 });
  return world;
}

/** The ranks on each slot that has any. */
function ranksBySlot(world: World): number[][] {
  world.turn();
  const ranks = world.alive.map((slot) => slot.queue.flatMap((one) => (one.round ? one.task : [])));
  return ranks.filter((some) => some.length > 0).toSorted((a, b) => Number(a[0]) - Number(b[0]));
}

/** Makes the worker believe that the task is so short that a slot should get many at once. */
function measureAsShort(world: World): void {
  world.deliver(1, startOf(1, [jobOf(1)], rangeOf(1, 0, 100)));
  for (let i = 0; i < 20; i++) {
    world.turn();
    for (const slot of world.alive) slot.finish(100, 0, 1);
  }
}

test("members wait for room, and never behind each other in one slot", () => {
  const world = ledWorld({ amounts: { cpu: 2_000 } });
  measureAsShort(world);
  world.deliver(1, startOf(1, [jobOf(2)], members(2, 3)));
  expect(ranksBySlot(world)).toEqual([[0], [1]]);
});

test("members go before the tasks that were sent ahead", () => {
  const world = ledWorld({ amounts: { cpu: 2_000 } });
  world.deliver(1, startOf(1, [jobOf(1)], rangeOf(1, 0, 10)));
  world.turn();
  world.deliver(1, startOf(1, [jobOf(2)], members(2, 2)));
  for (const slot of world.alive) slot.finish();
  expect(ranksBySlot(world)).toEqual([[0], [1]]);
});

test("members get slots while other tasks fill the limit on slots", () => {
  const world = ledWorld({ amounts: { cpu: 8_000 }, slotsMax: 3 });
  world.deliver(1, startOf(1, [jobOf(1), jobOf(2)], rangeOf(1, 0, 2)));
  world.turn();
  world.deliver(1, startOf(1, [jobOf(2)], members(2, 3)));
  expect(ranksBySlot(world)).toEqual([[0], [1], [2]]);
});

test("a gang with more members here than the limit on slots fails instead of hanging", () => {
  const world = ledWorld({ amounts: { cpu: 8_000 }, slotsMax: 2 });
  world.deliver(1, startOf(1, [jobOf(2)], members(2, 3)));
  world.turn();
  expect(endsIn(world.reports())).toEqual([`2/2#1 ${endReasons.finalError.code}`]);
});

test("a member that its slot drops keeps its round", () => {
  const world = ledWorld({ amounts: { cpu: 1_000 } });
  world.deliver(1, startOf(1, [jobOf(2)], members(2, 1)));
  world.turn();
  world.alive[0]?.drop();
  world.turn();
  expect(ranksBySlot(world)).toEqual([[0]]);
  expect(world.slots).toHaveLength(2);
});

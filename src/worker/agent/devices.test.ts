import * as fc from "fast-check";
import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import type { JobDescriptor, StartRange } from "../../protocol/messages.ts";
import { trialJob } from "../health.ts";
import { replicaJob } from "../replicas/replica-job.fixture.ts";
import { endsIn, type FakeSlot, jobOf, namesIn, rangeOf, startOf, World } from "./agent.fixture.ts";

function worldWith(...gpu: string[]): World {
  const world = new World({ amounts: { cpu: 64_000, gpu: gpu.length * 1_000 }, devices: { gpu } });
  world.deliver(1, { kind: "lead", term: 1 }, { kind: "verdict", term: 1, kill: [], recorded: 0 });
  return world;
}

function start(world: World, job: JobDescriptor, ...ranges: StartRange[]): void {
  world.deliver(
    1,
    startOf(1, [job], ...(ranges.length > 0 ? ranges : [rangeOf(job.number, 0, 1)])),
  );
  world.turn();
}

const task = (number: number, gpus = 1) => jobOf(number, { cpu: 1_000, gpu: gpus * 1_000 });
const command = (number: number, gpus = 1) => ({ ...task(number, gpus), code: trialJob.code });
const replica = (number: number, gpus = 1) => ({
  ...replicaJob(number),
  needs: task(0, gpus).needs,
});
const namesOf = ({ lease }: FakeSlot) => lease?.names["gpu"] ?? [];

/** Ranks 0 and 2 are on this worker. */
function member(job: number, rank: number): StartRange {
  const round = { secret: `0${job}`, hosts: ["a", "a", "a"], workers: [1, 2, 1], port: 21_000 };
  return { ...rangeOf(job, rank, 1), round };
}

test("a function reuses an idle slot with its device, and each command gets a new slot", () => {
  const world = worldWith("a");
  const slots = [task(1), task(2), command(3), command(4)].map((job) => {
    start(world, job);
    expect(world.alive.map(namesOf)).toEqual([["a"]]);
    world.alive[0]?.finish();
    return world.slots.length;
  });
  expect(slots).toEqual([1, 1, 2, 3]);
});

test("a task that lends its cpu keeps its device", () => {
  const world = worldWith("a", "b");
  start(world, task(1));
  world.slots[0]?.begin();
  world.deliver(1, { kind: "lend", term: 1, ranges: [rangeOf(1, 0, 1)], on: true });
  start(world, task(2), rangeOf(2, 0, 2));
  expect(world.slots[0]?.isAsleep).toBe(true);
  expect(world.alive.map(namesOf)).toEqual([["a"], ["b"]]);
});

test("a member finds its device kept when its order is late, or its slot dies before it runs", () => {
  const world = worldWith("a", "b", "c");
  start(world, task(1), member(1, 2));
  start(world, task(2));
  start(world, task(1), member(1, 0));
  world.slots[2]?.die("killed");
  world.clock.pass(1_000);
  expect(world.slots.map(namesOf)).toEqual([["b"], ["c"], ["a"], ["a"]]);
  expect(world.alive.map(({ lease }) => lease?.visible["gpu"]?.join())).toEqual([
    "a,b",
    "c",
    "a,b",
  ]);
});

test("a process that does not die keeps its device, and the worker is unhealthy until it has exited", () => {
  const world = worldWith("a");
  start(world, task(1));
  const hung = Object.assign(world.slots[0] ?? expect.unreachable(), { stop: () => {} });
  hung.finish();
  start(world, command(2));
  world.clock.pass(limits.deviceExitMs - 100);
  expect(world.devices.unhealthyReason).toBeUndefined();
  world.clock.pass(200);
  expect(world.devices.unhealthyReason).toContain("still holds gpu a");
  expect(namesIn(world.reports().flatMap(({ returned }) => returned))).toEqual(["2/0#1"]);
  expect(world.slots).toHaveLength(1);
  hung.die("at last");
  world.turn();
  start(world, command(3));
  expect(world.alive.map(namesOf)).toEqual([["a"]]);
});

test("no name is held twice under random kills and slow exits, and all work ends", async () => {
  const act = fc.constantFrom("task", "command", "replica", "gang", "end", "end", "kill", "wait");
  const steps = fc.array(fc.tuple(act, fc.nat(11)), { minLength: 40, maxLength: 80 });
  const property = fc.property(steps, (drawn) => {
    const world = worldWith("a", "b", "c", "d");
    let ordered = 0;
    world.onGive = (slot) => {
      const held = world.alive.flatMap(namesOf);
      expect(new Set(held).size).toBe(held.length);
      expect(namesOf(slot).length * 1_000).toBe(slot.job.needs.amounts["gpu"]);
      slot.stop = () => void world.clock.after((slot.id % 4) * 100, () => slot.die("stopped"));
    };
    for (const [i, [what, n]] of drawn.entries()) {
      const [job, gpus, slot] = [i + 1, 1 + (n % 2), world.alive[n % world.alive.length]];
      if (what === "end") slot?.finish(1, 0, 10 ** (n % 6));
      else if (what === "kill") slot?.die("killed");
      else if (what === "wait") world.clock.pass(n * 50);
      else {
        ordered += 2;
        if (what === "gang") start(world, task(job, gpus), member(job, 0), member(job, 2));
        else start(world, { task, command, replica }[what](job, gpus), rangeOf(job, 0, 2));
      }
      world.turn();
    }
    for (let i = 0; i < 400; i++) {
      for (const slot of world.alive) slot.finish();
      world.clock.pass(500);
      world.turn();
    }
    const returned = namesIn(world.reports().flatMap((report) => report.returned));
    expect(endsIn(world.reports()).length + returned.length).toBe(ordered);
  });
  await fc.assert(property, { numRuns: 60 });
});

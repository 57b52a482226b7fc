import { describe, expect, test } from "vitest";
import type { AttemptRange, JobDescriptor, StartRange } from "../../protocol/messages.ts";
import { endReasons } from "../../protocol/model.ts";
import type { ResolvedInput } from "../payloads/inputs.ts";
import { endsIn, jobOf, namesIn, rangeOf, startOf, World } from "./agent.fixture.ts";
import type { WorldOptions } from "./agent.fixture.ts";

const shared = (number: number, more?: Partial<JobDescriptor>): JobDescriptor => ({
  ...jobOf(number),
  perSlot: 4,
  ...more,
});
const all = (job: number, count: number): AttemptRange => ({ job, first: 0, count, attempt: 1 });

/** The queue of a fake slot stands for the attempts that a shared one runs. */
class Sharing extends World {
  constructor(options?: WorldOptions) {
    super(options);
    this.deliver(1, { kind: "lead", term: 1 }, { kind: "verdict", term: 1, kill: [], recorded: 0 });
  }

  send(job: JobDescriptor, count: number, more?: Partial<StartRange>): void {
    this.deliver(1, startOf(1, [job], { ...rangeOf(job.number, 0, count), ...more }));
    this.turn();
  }

  lend(on: boolean, range: AttemptRange): void {
    this.deliver(1, { kind: "lend", term: 1, ranges: [range], on });
    this.turn();
  }

  finish(slot: number, count: number): void {
    this.slots[slot]?.finish(count);
    this.turn();
  }

  /** For each live slot, the jobs of its attempts. */
  get jobs(): string[] {
    return this.alive.map(({ queue }) => queue.map(({ job }) => job.number).join(""));
  }

  get cpu(): number | undefined {
    return this.agent.attempts.used.get("cpu");
  }
}

describe("attempts with perSlot", () => {
  test("share one process and one booking, whatever their task", () => {
    const world = new Sharing();
    world.send(shared(1), 2);
    world.send(shared(2, { task: "other" }), 3);
    expect([world.jobs, world.cpu]).toEqual([["1122"], 1_000]);
    world.finish(0, 1);
    expect(world.jobs).toEqual(["1222"]);
    world.finish(0, 4);
    expect([world.jobs, world.cpu, world.agent.attempts.held]).toEqual([[""], 0, 0]);
  });

  test("fill the fullest process first, and are booked by their number", () => {
    const world = new Sharing({ amounts: { cpu: 2_000 } });
    world.send(shared(1), 7);
    world.finish(0, 3);
    expect([world.jobs, world.cpu]).toEqual([["1", "111"], 1_000]);
    world.send(shared(2), 1);
    expect([world.jobs, world.cpu]).toEqual([["1", "1112"], 2_000]);
  });

  test("take an open permit although an ordinary attempt waits before them", () => {
    const world = new Sharing();
    world.send(shared(1), 2);
    world.send(jobOf(2), 1);
    world.send(shared(3), 3);
    expect(world.jobs).toEqual(["1133"]);
    world.finish(0, 4);
    expect(world.jobs).toEqual(["2"]);
  });

  test("count toward the limit of slots", () => {
    const world = new Sharing({ amounts: { cpu: 9_000 }, slotsMax: 2 });
    world.send(shared(1), 5);
    world.send(jobOf(2), 1);
    expect(world.jobs).toEqual(["1111", "1"]);
  });

  test("lend their slot's needs once all sleep, and their children get another slot", () => {
    const world = new Sharing();
    world.send(shared(1), 2);
    world.send(shared(2, { depth: 1 }), 1);
    world.lend(true, all(1, 1));
    expect(world.jobs).toEqual(["11"]);
    world.lend(true, all(1, 2));
    expect([world.jobs, world.cpu]).toEqual([["11", "2"], 1_000]);
    world.lend(false, all(1, 1));
    expect(world.cpu).toBe(2_000);
    world.finish(0, 2);
    expect(world.cpu).toBe(1_000);
  });

  test("go to a successor while their slot is blocked, and come back when it responds", () => {
    const world = new Sharing();
    world.send(shared(1), 2);
    world.slots[0]?.takes(false);
    world.send(shared(2), 1);
    world.slots[0]?.takes(true);
    world.send(shared(3), 1);
    expect([world.jobs, world.cpu]).toEqual([["113", "2"], 1_000]);
  });

  test("get their stored inputs a few at a time, and can be cancelled meanwhile", () => {
    const asked: ((resolved: ResolvedInput) => void)[] = [];
    const world = new Sharing({
      resolveInput: (_job, _line, done) => (asked.push(done), () => {}),
    });
    world.send(shared(1, { perSlot: 100 }), 20, { inputs: Buffer.from("@{}\n".repeat(20)) });
    expect(asked).toHaveLength(16);
    world.deliver(1, { kind: "cancel", term: 1, ranges: [all(1, 1)], reason: 32 });
    asked[1]?.({ kind: "gone", message: "it is gone" });
    for (const done of asked.slice(0, 3)) done({ kind: "input", input: Buffer.from("7") });
    world.turn();
    expect(endsIn(world.reports())).toEqual(["1/0#1 65", `1/1#1 ${endReasons.payloadGone.code}`]);
    expect([world.jobs, asked.length]).toEqual([["1"], 19]);
  });

  test("are listed in a registration, and go back to the leader in a drain unless they have started", () => {
    const world = new Sharing();
    world.send(shared(1), 1);
    world.deliver(1, startOf(1, [shared(2)], { ...rangeOf(2, 0, 1), suspectPerSlot: 1 }));
    world.deliver(
      2,
      { kind: "lead", term: 2 },
      { kind: "verdict", term: 2, kill: [], recorded: 0 },
    );
    const { held = [], started = [] } = world.registrations().at(-1) ?? {};
    expect([namesIn(held), namesIn(started)]).toEqual([["1/0#1", "2/0#1"], ["1/0#1"]]);
    world.deliver(2, { kind: "drain", term: 2, on: true, exit: false, deadlineMs: 0 });
    world.turn();
    expect(world.reports().flatMap(({ returned }) => namesIn(returned))).toEqual(["2/0#1"]);
  });
});

describe("the tasks of an app", () => {
  const code = { kind: "app", app: "shop" } as const;
  const app = { manifest: { app: "shop", version: "v1", tasks: [] }, offers: () => true };

  test("share one process although their perSlot differs, and each value has its own permits", () => {
    const world = new Sharing({ app });
    world.send(shared(1, { code, perSlot: 2 }), 3);
    world.send(shared(2, { code, perSlot: 3 }), 4);
    expect([world.jobs, world.cpu]).toEqual([["11222"], 1_000]);
    world.finish(0, 1);
    expect(world.jobs).toEqual(["12221"]);
    world.finish(0, 5);
    expect([world.jobs, world.slots.length]).toEqual([["2"], 1]);
  });

  test.each([
    { workerMiB: 2_048, started: 2 },
    { workerMiB: 512, started: 4 },
  ])("alternate between large processes without new ones, as memory allows: %j", (given) => {
    const world = new Sharing({ app, amounts: { cpu: 1_000, memory: given.workerMiB * 1_000 } });
    for (const number of [1, 2, 3, 4]) {
      world.send(number % 2 === 0 ? shared(number, { code }) : { ...jobOf(number), code }, 1);
      for (const slot of world.alive) {
        slot.ownBytes = 200 * 2 ** 20;
        slot.finish(slot.queue.length);
      }
      world.turn();
    }
    expect(world.slots).toHaveLength(given.started);
  });

  test("with a memory limit get a process per value, which shares the cpu and stays warm", () => {
    const world = new Sharing({ app, amounts: { cpu: 1_000, memory: 1_000_000 } });
    const needs = { ...jobOf(1).needs, amounts: { cpu: 1_000, memory: 300_000 } };
    const used = () => [world.cpu, world.agent.attempts.used.get("memory")];
    for (const perSlot of [2, 3, 4]) world.send(shared(perSlot, { code, needs, perSlot }), 1);
    expect([world.jobs, used()]).toEqual([
      ["2", "3", "4"],
      [1_000, 900_000],
    ]);
    for (const slot of [0, 1, 2]) world.finish(slot, 1);
    expect(used()).toEqual([0, 0]);

    const other = new Sharing({ app, amounts: { cpu: 1_000, memory: 1_000_000 } });
    for (let number = 1; number <= 6; number++) {
      other.send(shared(number, { code, needs, perSlot: 2 + (number % 3) }), 1);
      for (const slot of other.alive) {
        slot.ownBytes = 280 * 2 ** 20;
        slot.finish(slot.queue.length);
      }
      other.turn();
    }
    expect(other.slots).toHaveLength(3);
  });

  test("keep their last idle process, however long no job comes", () => {
    const world = new Sharing({ app, amounts: { cpu: 3_000 } });
    world.send(shared(1, { code }), 5);
    world.send(shared(2), 1);
    for (const slot of world.alive) slot.finish(slot.queue.length);
    world.turn();
    expect(world.alive).toHaveLength(3);
    world.clock.pass(3_600_000);
    world.turn();
    expect(world.alive.map(({ job }) => job.code)).toEqual([code]);
  });
});

describe("suspects", () => {
  test("run only with each other, beyond the booking, and their slots exit when they are done", () => {
    const world = new Sharing();
    world.send(shared(1), 1);
    world.send(shared(2), 3, { suspectPerSlot: 2 });
    expect([world.jobs, world.cpu]).toEqual([["1", "22", "2"], 1_000]);
    world.finish(1, 2);
    expect(world.jobs).toEqual(["1", "2"]);
  });

  test("get a limited number of slots that are awake, and one that runs alone gets a new process", () => {
    const world = new Sharing({ slotsMax: 2 });
    world.send(shared(1), 4, { suspectPerSlot: 1 });
    expect(world.jobs).toEqual(["1", "1"]);
    world.lend(true, all(1, 1));
    expect(world.jobs).toEqual(["1", "1", "1"]);
    world.finish(1, 1);
    expect(world.slots.map(({ batches }) => batches)).toEqual([[1], [1], [1], [1]]);
  });
});

describe("an attempt that borrows a permit", () => {
  const borrows = { borrows: true };

  test("opens a shared slot whose other permits stay empty", () => {
    const world = new Sharing({ amounts: { cpu: 1_000 } });
    world.send(shared(1), 4);
    world.send(shared(2), 1);
    world.send(shared(3), 1, borrows);
    world.send(shared(4), 1);
    expect(world.jobs).toEqual(["1111", "3"]);
    world.finish(1, 1);
    expect([world.jobs, world.cpu]).toEqual([["1111", ""], 1_000]);
  });

  test("gets a slot of its own past the queue, beyond the cpu and the limit of slots", () => {
    const world = new Sharing({ amounts: { cpu: 1_000 }, slotsMax: 1 });
    for (const number of [1, 2]) world.send(jobOf(number), 1);
    world.send(jobOf(3), 1, borrows);
    expect([world.jobs, world.cpu]).toEqual([["1", "3"], 2_000]);
    world.finish(1, 1);
    expect([world.jobs, world.cpu]).toEqual([["1", ""], 1_000]);
  });

  test("gets the next lane of suspects although their lenders fill the limit", () => {
    const world = new Sharing({ slotsMax: 1 });
    for (const number of [1, 2]) world.send(shared(number), 1, { suspectPerSlot: 1 });
    world.send(shared(3), 1, { suspectPerSlot: 1, ...borrows });
    expect(world.jobs).toEqual(["1", "3"]);
  });

  test("goes back to the leader if it needs what cannot be lent", () => {
    const world = new Sharing({ amounts: { cpu: 1_000, licence: 1_000 } });
    const needs = { amounts: { cpu: 1_000, licence: 1_000 }, required: {}, preferred: {} };
    world.send({ ...jobOf(1), needs }, 1);
    world.send({ ...jobOf(2), needs }, 1, borrows);
    expect(namesIn(world.reports().flatMap(({ returned }) => returned))).toEqual(["2/0#1"]);
  });
});

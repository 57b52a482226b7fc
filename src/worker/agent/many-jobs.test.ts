import { expect, test } from "vitest";
import type { JobDescriptor, MasterMessage } from "../../protocol/messages.ts";
import { endsIn, type FakeSlot, jobOf, namesIn, rangeOf, startOf, World } from "./agent.fixture.ts";

const names = ["mail", "bill", "ship"];
const small = (number: number): JobDescriptor => ({
  ...jobOf(number),
  task: names[number % names.length] ?? "",
});
const smalls = (from: number, count: number) =>
  Array.from({ length: count }, (_, i) => small(from + i));
const recall = (job: number): MasterMessage => ({ kind: "recall", term: 1, job, count: 1 });

/** A worker with one slot, which has measured the three task names as short. */
class Stream extends World {
  readonly slot: FakeSlot;

  constructor() {
    super();
    this.deliver(1, { kind: "lead", term: 1 });
    this.send(smalls(1_000, 60));
    const [slot] = this.slots;
    if (!slot) throw new Error("no slot has started");
    this.slot = slot;
    this.finishAll();
    this.deliver(1, { kind: "recorded", term: 1, n: this.reports().length });
    this.sent.length = this.starts.length = slot.batches.length = 0;
  }

  send(jobs: readonly JobDescriptor[]): void {
    this.deliver(1, startOf(1, jobs, ...jobs.map(({ number }) => rangeOf(number, 0, 1))));
    this.turn();
  }

  finishAll(): void {
    while (this.agent.attempts.held > 0) {
      for (const slot of this.alive) slot.finish(Infinity, 0, 20);
      this.turn();
    }
  }

  get queued(): number[] {
    return this.slot.queue.map(({ job }) => job.number);
  }

  get returned(): string[] {
    return this.reports().flatMap(({ returned }) => namesIn(returned));
  }
}

test("jobs of several names reach a slot together, and one report has their outcomes", () => {
  const world = new Stream();
  world.send(smalls(1, 40));
  expect(world.slot.batches).toEqual([40]);
  world.finishAll();
  expect(world.reports()).toHaveLength(1);
  expect(endsIn(world.reports())).toEqual(smalls(1, 40).map(({ number }) => `${number}/0#1 0`));
});

test("a task that has not been measured waits behind no other, and none waits behind it", () => {
  const world = new Stream();
  world.send([small(1), small(2), { ...jobOf(3), task: "new" }, small(4)]);
  expect(world.queued).toEqual([1, 2]);
  world.slot.finish(2, 0, 20);
  world.turn();
  expect(world.queued).toEqual([3]);
});

test("a job of another bundle is not given to the slot, and is not overtaken", () => {
  const world = new Stream();
  const code = { kind: "function", bundle: "b".repeat(64) } as const;
  world.send([small(1), { ...small(2), code }, small(3)]);
  expect(world.queued).toEqual([1]);
  world.finishAll();
  expect(world.starts).toEqual(["1/0#1", "2/0#1", "3/0#1"]);
});

test("recalled jobs come back from the middle of a slot's queue, and the others keep their order", () => {
  const world = new Stream();
  world.send(smalls(1, 6));
  world.slot.begin();
  world.deliver(1, recall(1), recall(3), recall(5), recall(77));
  world.turn();
  expect(world.returned).toEqual(["3/0#1", "5/0#1"]);
  world.finishAll();
  expect(world.starts).toEqual(["1/0#1", "2/0#1", "4/0#1", "6/0#1"]);
  expect(world.slots).toHaveLength(1);
});

test("jobs behind one that turns out long leave its slot, and no others take their place", () => {
  const world = new Stream();
  world.send(smalls(1, 6));
  world.slot.begin();
  world.clock.pass(120);
  world.send([small(8)]);
  expect(world.queued).toEqual([]);
  world.deliver(1, recall(2), recall(8));
  world.turn();
  expect(world.returned).toEqual(["2/0#1", "8/0#1"]);
});

test("a cancel ends its own job, although its neighbours have the same task and attempt numbers", () => {
  const world = new Stream();
  world.send(smalls(1, 3));
  const ranges = [{ job: 2, first: 0, count: 1, attempt: 1 }];
  world.deliver(1, { kind: "cancel", term: 1, ranges, reason: 32 });
  world.turn();
  world.finishAll();
  expect(endsIn(world.reports())).toEqual(["2/0#1 32", "1/0#1 0", "3/0#1 0"]);
});

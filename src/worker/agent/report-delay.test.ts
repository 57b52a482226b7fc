import { expect, test } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import { endsIn, jobOf, rangeOf, startOf, World } from "./agent.fixture.ts";

/** A worker with one slot, and a job of commands. */
class Commands extends World {
  constructor(count: number, { attempt = 1 } = {}) {
    super();
    const code = { kind: "command", argv: ["true"], env: {}, stdin: "none" } as const;
    this.deliver(1, { kind: "lead", term: 1 });
    this.deliver(1, startOf(1, [{ ...jobOf(1), code }], rangeOf(1, 0, count, attempt)));
    this.turn();
  }

  finish({ code = 0, ms = 6 } = {}): void {
    this.slots[0]?.finish(1, code, ms * 1_000);
    this.clock.pass(1);
  }

  get reportSizes(): number[] {
    return this.reports().map((report) => endsIn([report]).length);
  }
}

test("short commands share a report, which does not wait for a long one behind them", () => {
  const world = new Commands(10);
  for (let n = 0; n < 3; n++) world.finish();
  expect(world.reportSizes).toEqual([]);
  world.clock.pass(23);
  expect(world.reportSizes).toEqual([3]);
});

test("nothing waits once the job has no more commands queued", () => {
  const world = new Commands(3);
  for (let n = 0; n < 3; n++) world.finish();
  expect(world.reportSizes).toEqual([2, 1]);
});

test.each([
  ["a failure", { code: endReasons.exit.code }],
  ["a long command", { ms: 1_000 }],
])("%s is reported immediately, with the successes before it", (_, end) => {
  const world = new Commands(10);
  world.finish();
  world.finish(end);
  expect(world.reportSizes).toEqual([2]);
});

test("a later attempt does not wait, so the next command cannot make it poison (W9)", () => {
  const world = new Commands(10, { attempt: 2 });
  world.finish();
  expect(world.reportSizes).toEqual([1]);
});

test("recalled commands are returned immediately", () => {
  const world = new Commands(10);
  world.finish();
  world.deliver(1, { kind: "recall", term: 1, job: 1, count: 2 });
  world.clock.pass(1);
  expect(world.reports()).toMatchObject([{ returned: [{ first: 8, count: 2 }] }]);
});

test("a waiting success is in the registration with a new leader", () => {
  const world = new Commands(10);
  world.finish();
  world.deliver(2, { kind: "lead", term: 2 });
  expect(endsIn(world.registrations().at(-1)?.reports ?? [])).toEqual(["1/0#1 0"]);
});

test("a waiting success is spooled if the worker stops", () => {
  const world = new Commands(10);
  world.finish();
  world.agent.end();
  expect(endsIn(world.spooled)).toEqual(["1/0#1 0"]);
});

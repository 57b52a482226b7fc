import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import type { JobDescriptor, MasterMessage } from "../../protocol/messages.ts";
import { type Amounts, endReasons } from "../../protocol/model.ts";
import { decodeOutcomes, outcomeItem } from "../../protocol/outcome-block.ts";
import { replicaJob } from "../replicas/replica-job.fixture.ts";
import {
  endsIn,
  jobOf,
  namesIn,
  rangeOf,
  startOf,
  World,
  type WorldOptions,
} from "./agent.fixture.ts";

const { unwanted, notReady, drained, crashed } = endReasons;
const web = (amounts: Amounts = {}): JobDescriptor => ({
  ...replicaJob(9),
  needs: jobOf(9, amounts).needs,
});
const cancel = {
  kind: "cancel",
  term: 1,
  ranges: [rangeOf(9, 0, 1)],
  reason: unwanted.code,
} as const;
const drain = (deadlineMs: number) =>
  ({ kind: "drain", term: 1, on: true, exit: false, deadlineMs }) as const;

function deliver(world: World, ...messages: MasterMessage[]): World {
  world.deliver(1, ...messages);
  world.turn();
  return world;
}

const led = (options?: WorldOptions) => deliver(new World(options), { kind: "lead", term: 1 });

/** A world with one replica that is ready. */
function serving(): World {
  const world = deliver(led(), startOf(1, [web()], rangeOf(9, 0, 1)));
  world.slots[0]?.serves("ready");
  return deliver(world);
}

/** The lists that a session got, as "task state". */
function lists(world: World, of = 1): string[] {
  return world.sent.flatMap(({ session, message }) =>
    session === of && message.kind === "serving"
      ? message.replicas.map(({ task, state }) => `${task} ${state}`).join()
      : [],
  );
}

describe("a replica", () => {
  test("is in the list from the moment it is ready until it ends", () => {
    const world = serving();
    world.slots[0]?.serves("sick");
    deliver(world).slots[0]?.die("killed");
    expect(lists(deliver(world))).toEqual(["", "0 ready", "0 sick", ""]);
    expect(endsIn(world.reports())).toEqual([`9/0#1 ${crashed.code}`]);
  });

  test("is named to a new leader after the registration, and does not start twice", () => {
    const world = serving();
    world.deliver(2, { kind: "lead", term: 2 }, startOf(2, [web()], rangeOf(9, 0, 1)));
    world.turn();
    const kinds = world.sent
      .filter(({ session }) => session === 2)
      .map(({ message }) => message.kind);
    expect(kinds.slice(0, 2)).toEqual(["register", "serving"]);
    expect(namesIn(world.registrations()[1]?.started ?? [])).toEqual(["9/0#1"]);
    expect([lists(world, 2), world.slots.length]).toEqual([["0 ready"], 1]);
  });

  test("is never mentioned by a worker that has none", () => {
    const world = deliver(led(), startOf(1, [jobOf(1)], rangeOf(1, 0, 1)));
    world.agent.portChanged();
    expect(lists(world)).toEqual([]);
  });

  test("has its load sent soon", () => {
    const world = serving();
    world.slots[0]?.serves("ready", 750);
    world.clock.pass(200);
    const replicas = [{ job: 9, task: 0, attempt: 1, cpu: 750 }];
    expect(world.sent.at(-1)?.message).toMatchObject({ kind: "progress", load: { replicas } });
  });

  test("goes before the tasks that were sent earlier, and gets the room that the next one frees", () => {
    const world = deliver(led(), startOf(1, [jobOf(1)], rangeOf(1, 0, 3)));
    deliver(world, startOf(1, [web({ cpu: 1_000 })], rangeOf(9, 0, 1)));
    expect(world.slots).toHaveLength(1);
    deliver(world, { kind: "recall", term: 1, job: 9, count: 1 }).slots[0]?.finish();
    expect(deliver(world).alive.map(({ job }) => job.number)).toEqual([9]);
    expect(world.reports().flatMap(({ returned }) => returned)).toEqual([]);
  });

  test("does not count against the limit of slots", () => {
    const world = deliver(
      led({ slotsMax: 1 }),
      startOf(1, [web(), jobOf(1)], rangeOf(9, 0, 3), rangeOf(1, 0, 1)),
    );
    expect(world.alive).toHaveLength(4);
  });

  test("holds its amounts, and has no outcome, until its slot has exited", () => {
    const world = deliver(led(), startOf(1, [web({ cpu: 600 })], rangeOf(9, 0, 2)));
    const [slot] = world.slots;
    if (slot) slot.stop = () => {};
    slot?.finish(1, crashed.code);
    expect([deliver(world).slots.length, world.reports()]).toEqual([1, []]);
    slot?.die("gone");
    expect([deliver(world).slots.length, endsIn(world.reports())]).toEqual([
      2,
      [`9/0#1 ${crashed.code}`],
    ]);
  });

  test("is cancelled if it is not ready in time, and only then", () => {
    const world = deliver(led(), startOf(1, [web()], rangeOf(9, 0, 2)));
    world.slots[0]?.serves("ready");
    world.clock.pass(60_000);
    expect(world.cancels).toEqual([{ task: 1, attempt: 1, code: notReady.code, graceMs: 5_000 }]);
  });

  test("has its whole time to start after the build of its environment", () => {
    const world = deliver(led(), startOf(1, [web()], rangeOf(9, 0, 1)));
    world.slots[0]?.prepares(true);
    world.clock.pass(600_000);
    world.slots[0]?.prepares(false);
    world.clock.pass(59_000);
    expect(world.cancels).toEqual([]);
    world.clock.pass(1_000);
    expect(world.cancels).toMatchObject([{ code: notReady.code }]);
  });

  test("that is cancelled before its slot is ready never starts", () => {
    const world = deliver(led(), startOf(1, [web()], rangeOf(9, 0, 1)), {
      kind: "recorded",
      term: 1,
      n: 0,
    });
    world.deliver(1, startOf(1, [web()], rangeOf(9, 1, 1)));
    deliver(world, { ...cancel, ranges: [rangeOf(9, 1, 1)] });
    expect(endsIn(world.reports())).toEqual([`9/1#1 ${unwanted.code}`]);
    expect(world.starts).toEqual([]);
  });

  test("does not start without a variable that could not be opened, and names it", () => {
    const world = deliver(led(), startOf(1, [{ ...web(), unopened: ["DB"] }], rangeOf(9, 0, 1)));
    const { value } = outcomeItem(
      decodeOutcomes(world.reports()[0]?.blocks[0]?.bytes ?? Buffer.alloc(0)),
      0,
    );
    expect(Buffer.from(value).toString()).toContain("skein service set web --env DB");
    expect(world.slots).toEqual([]);
  });
});

describe("a worker with replicas", () => {
  test("gives one that leaves its drain time after SIGTERM, but only until its own deadline", () => {
    const world = deliver(serving(), drain(10_000), cancel);
    world.clock.pass(10_000);
    expect(world.cancels.map(({ graceMs }) => graceMs)).toEqual([web().serves?.drainMs, 5_000]);
  });

  test("shortens that time when the leader ends the attempt for another reason", () => {
    const world = deliver(serving(), cancel, { ...cancel, reason: endReasons.cancelled.code });
    expect(world.cancels.map(({ graceMs }) => graceMs)).toEqual([web().serves?.drainMs, 5_000]);
  });

  test("keeps them when it is cordoned, and gives back those that wait", () => {
    const world = deliver(led(), startOf(1, [web({ cpu: 600 })], rangeOf(9, 0, 2)));
    world.slots[0]?.serves("ready");
    deliver(world, drain(0)).clock.pass(3_600_000);
    expect(world.cancels).toEqual([]);
    expect(namesIn(world.reports().flatMap(({ returned }) => returned))).toEqual(["9/1#1"]);
  });

  test("stops them at the deadline of a drain, and not before", () => {
    const world = deliver(serving(), drain(10_000));
    world.clock.pass(9_000);
    expect(world.cancels).toEqual([]);
    world.clock.pass(1_000);
    expect(world.cancels).toMatchObject([{ code: drained.code }]);
  });

  test("that a signal ends waits for the leader's cancel, and then exits", () => {
    const world = serving();
    world.agent.leave("signal", 0);
    world.clock.pass(600_000);
    expect(world.cancels).toEqual([]);
    deliver(world, cancel).slots[0]?.finish();
    deliver(deliver(world), { kind: "recorded", term: 1, n: 1 });
    expect(world.exit).toBe("signal");
  });

  test("that a signal ends stops them itself once it has been without a leader for a moment", () => {
    const world = serving();
    world.agent.closed(1);
    world.clock.pass(600_000);
    world.agent.leave("signal", 0);
    world.clock.pass(limits.replicasAloneMs / 2);
    world.deliver(2, { kind: "lead", term: 2 });
    world.clock.pass(600_000);
    expect(world.cancels).toEqual([]);
    world.agent.closed(2);
    world.clock.pass(limits.replicasAloneMs);
    expect(world.cancels).toMatchObject([{ code: drained.code, graceMs: 5_000 }]);
  });
});

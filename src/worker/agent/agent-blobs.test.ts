import { expect, test } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import { blob, BlobWorld } from "../data/blobs.fixture.ts";
import { uploadsMax } from "../slots/executor.ts";
import { endsIn, jobOf, namesIn, rangeOf, startOf, World } from "./agent.fixture.ts";

/** The worker has one blob, which a result names. No input can be fetched. */
function keeping(): World {
  const world = new World({
    blobs: ({ send }) => {
      const { blobs } = new BlobWorld({}, { send });
      blobs.claim(blob(1), false);
      return blobs;
    },
    resolveInput: (_job, _line, done) => {
      done({ kind: "away", hash: blob(7).hash, message: "no peer could send it" });
      return () => {};
    },
  });
  world.deliver(1, { kind: "lead", term: 1 });
  world.deliver(1, {
    kind: "verdict",
    term: 1,
    kill: [],
    recorded: 0,
    data: true,
    guardsLastCopies: true,
  });
  return world;
}

test("a leader hears of claims before the registration, and gets the list after it", () => {
  const kinds = keeping().sent.map(({ message }) => message.kind);
  expect(kinds).toEqual(["made", "register", "stock", "have", "have"]);
});

test.for([1, 2])("while a result is copied, a task of job %i runs and is reported (N2)", (job) => {
  const world = keeping();
  world.deliver(1, startOf(1, [jobOf(1), jobOf(2)], rangeOf(1, 0, 1), rangeOf(job, 1, 1)));
  world.turn();
  const secured = world.slots[0]?.runUntilCopy();
  // A real slot does not exit before its outcomes.
  if (world.slots[0]) world.slots[0].stop = () => {};
  world.turn();
  world.slots.at(-1)?.finish();
  world.turn();
  expect(endsIn(world.reports())).toEqual([`${job}/1#1 0`]);
  world.deliver(2, { kind: "lead", term: 2 });
  expect(namesIn(world.registrations()[1]?.held ?? [])).toEqual(["1/0#1"]);
  const reason = endReasons.superseded.code;
  world.deliver(2, { kind: "cancel", term: 2, ranges: [rangeOf(1, 0, 1)], reason });
  expect(world.cancels).toMatchObject([{ task: 0 }]);
  secured?.();
  world.turn();
  expect([endsIn(world.reports()).at(-1), world.agent.attempts.held]).toEqual(["1/0#1 0", 0]);
});

test("a job does not wait in a slot that is full of another job's results", () => {
  const world = keeping();
  world.deliver(1, startOf(1, [jobOf(1), jobOf(2)], rangeOf(1, 0, uploadsMax), rangeOf(2, 0, 1)));
  world.turn();
  const [first] = world.slots;
  // A real slot does not exit before its outcomes.
  if (first) first.stop = () => {};
  for (let i = 0; i < uploadsMax; i++) {
    first?.runUntilCopy();
    world.turn();
  }
  expect(world.slots.map(({ queue }) => queue.map(({ job }) => job.number))).toEqual([[], [2]]);
});

test("an input that is away ends the attempt with no_input, and names the blob (B10)", () => {
  const world = keeping();
  world.deliver(1, startOf(1, [jobOf(1)], { ...rangeOf(1, 0, 1), inputs: Buffer.from("@{}\n") }));
  world.turn();
  expect(endsIn(world.reports())).toEqual([`1/0#1 ${endReasons.noInput.code}`]);
  const text = new TextDecoder().decode(world.reports()[0]?.blocks[0]?.bytes);
  expect(text).toContain(`"hash":"${blob(7).hash}"`);
});

const ends = {
  "the leader relieves it": (world: World) => world.deliver(1, { kind: "relieved", term: 1 }),
  "its deadline": (world: World) => world.clock.pass(1_000),
  "a second signal": (world: World) => world.agent.stop(),
};

test.for(Object.entries(ends))("a drained worker with blobs stays until %s (B11)", ([, end]) => {
  const world = keeping();
  // This answered an earlier drain, which was undone.
  world.deliver(1, { kind: "relieved", term: 1 });
  world.deliver(1, { kind: "drain", term: 1, on: true, exit: true, deadlineMs: 60_000 });
  world.clock.pass(59_000);
  expect(world.exit).toBeUndefined();
  end(world);
  world.turn();
  expect(world.exit).toBeDefined();
});

test.for([
  ["its grace period ends", 10_000, 10_000],
  ["the leader has had a moment, even without a grace period", 1, 3_000],
  ["nothing has been sent for a minute", 3_600_000, 63_000],
] as const)("after a signal, a worker waits for copies until %s", ([, graceMs, exitMs]) => {
  const world = keeping();
  world.agent.leave("told to leave", graceMs);
  world.turn();
  world.clock.pass(exitMs - 500);
  expect(world.exit).toBeUndefined();
  world.clock.pass(1_000);
  expect([world.exit, world.agent.awaitsCopies]).toEqual(["told to leave", true]);
});

test("after a signal, a worker exits when a new leader has relieved it", () => {
  const world = keeping();
  world.agent.leave("told to leave", 10_000);
  world.agent.closed(1);
  world.clock.pass(5_000);
  world.deliver(2, { kind: "lead", term: 2 });
  expect(world.registrations()[1]?.leaving).toEqual({ deadlineMs: 5_000, handsOverBlobs: true });
  expect(world.exit).toBeUndefined();
  world.deliver(2, { kind: "relieved", term: 2 });
  expect([world.exit, world.agent.awaitsCopies]).toEqual(["told to leave", false]);
});

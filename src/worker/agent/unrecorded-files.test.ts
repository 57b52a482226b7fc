import { expect, test } from "vitest";
import { jobOf, rangeOf, startOf, World } from "./agent.fixture.ts";

test.each([
  ["recorded", {}, "removed"],
  ["recorded", { retired: [2] }, "removed"],
  ["recorded", { retired: [1] }, "kept"],
  ["verdict", {}, "removed"],
  ["verdict", { retired: [1] }, "kept"],
])("after the message %s with %j, the files of job 1 are %s", (kind, more, wanted) => {
  const world = new World();
  const verdict = { kind: "verdict" as const, term: 1, kill: [], recorded: 0 };
  world.deliver(1, { kind: "lead", term: 1 });
  world.deliver(1, verdict);
  world.deliver(1, startOf(1, [jobOf(1)], rangeOf(1, 0, 1)));
  world.turn();
  const done: string[] = [];
  const files = { remove: () => void done.push("removed"), keep: () => void done.push("kept") };
  const end = { task: 0, attempt: 1, code: 0, micros: 1, logBytes: 0, value: Buffer.from("1") };
  world.slots[0]?.end({ ...end, payloads: ["a".repeat(64)], files });
  world.turn();
  expect(done).toEqual([]);
  if (kind === "recorded") world.deliver(1, { kind, term: 1, n: 1, index: 1, ...more });
  else {
    world.deliver(2, { kind: "lead", term: 2 });
    world.deliver(2, { ...verdict, term: 2, recorded: 1, ...more });
  }
  expect(done).toEqual([wanted]);
});

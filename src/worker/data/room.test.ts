import { expect, test } from "vitest";
import { excessBytes, inputRoom, isTooFullForTasks, roomOf, surplusBytes } from "./room.ts";

test.for([
  [80, false, true, false],
  [81, true, true, false],
  [90, true, false, false],
  [95, true, false, true],
] as const)(
  "a small disk that is %i percent full applies each limit (B7)",
  ([percent, ...limits]) => {
    const usage = {
      disk: { size: 1_000, free: 1_000 - 10 * percent },
      bytes: 0,
      bytesMax: Infinity,
    };
    expect(roomOf(usage).percent).toBe(percent);
    const [spares, takesCopies] = [excessBytes(usage) > 0, roomOf(usage).bytes > 0];
    expect([spares, takesCopies, isTooFullForTasks(usage.disk)]).toEqual(limits);
  },
);

test("a large disk with 4 percent free refuses nothing, but gives up copies that nobody uses", () => {
  const usage = { disk: { size: 1e12, free: 40e9 }, bytes: 1e9, bytesMax: Infinity };
  expect(roomOf(usage)).toEqual({ percent: 0, bytes: 40e9 - 2 * 2 ** 30 });
  expect(isTooFullForTasks(usage.disk)).toBe(false);
  expect(surplusBytes(usage.disk)).toBe(160e9);
});

test("the operator's limit counts like a disk, but an input may fill all of it", () => {
  const usage = { disk: { size: 1e12, free: 1e12 }, bytes: 850, bytesMax: 1_000 };
  expect(roomOf(usage)).toEqual({ percent: 85, bytes: 50 });
  expect([excessBytes(usage), inputRoom(usage)]).toEqual([50, 150]);
});
